package world

import "github.com/reprise-mq/reprise/broker/env"

// hand is a host's monotonic clock. It is defined by a reference point and a rate: "since" is a
// virtual time, and "shows" is the clock's reading at that time.
type hand struct {
	since, shows env.Time
	rate         int64 // thousandths of true time; 0 until the host first starts
	frozen       bool
	stopped      env.Time // the time shown while frozen
}

// TrueRate is the rate of a correct clock, in thousandths.
const TrueRate = 1000

// horizon caps the timers of a drifting clock at ten days, so that scaling them by the clock's rate
// cannot overflow.
const horizon = 10 * 24 * 3600 * env.Second

// shownTime returns the time that the clock shows at a virtual time, if the clock is not frozen.
func (d *hand) shownTime(now env.Time) env.Time {
	if d.rate == TrueRate {
		return d.shows + now - d.since
	}
	return d.shows + (now-d.since)*env.Time(d.rate)/TrueRate
}

// due is the first virtual time at which the clock shows a given time or a later one.
func (d *hand) due(t env.Time) env.Time {
	if d.rate == TrueRate {
		return d.since + t - d.shows
	}
	ahead := min(max(t-d.shows, 0), horizon)
	rate := env.Time(d.rate)
	return d.since + (ahead*TrueRate+rate-1)/rate
}

// setHand sets the monotonic clock for a new process of the host. A freeze ends, but a drift goes
// on.
func (h *Host) setHand(shows env.Time) {
	if h.hand.rate == 0 {
		h.hand.rate = TrueRate
	}
	h.hand = hand{since: h.world.Agenda.Now(), shows: shows, rate: h.hand.rate}
	h.noteSkew()
}

// Drift sets the rate of the monotonic clock, in thousandths of true time and at least 1. TrueRate
// ends the drift.
func (h *Host) Drift(rate int64) {
	if rate < 1 {
		panic("world: a clock that drifts goes on")
	}
	now := h.world.Agenda.Now()
	h.hand.shows, h.hand.since, h.hand.rate = h.hand.shownTime(now), now, rate
	h.noteSkew()
	h.resetAlarm()
}

// Freeze stops the monotonic clock while the process runs on. Until Thaw is called, no timer fires.
func (h *Host) Freeze() {
	if !h.hand.frozen {
		h.hand.frozen, h.hand.stopped = true, h.hand.shownTime(h.world.Agenda.Now())
		h.noteSkew()
	}
}

// Thaw makes a frozen clock jump to the time that it would show without the freeze.
func (h *Host) Thaw() {
	h.hand.frozen = false
	h.noteSkew()
	h.resetAlarm()
}

// Now returns what the monotonic clock shows.
func (h *Host) Now() env.Time { return clock{h: h}.Now() }

// ShiftWall shifts the wall clock by a number of milliseconds; 0 ends the shift.
func (h *Host) ShiftWall(by int64) { h.shift = by }

// SetClockRight ends all faults of the clock.
func (h *Host) SetClockRight() {
	if h.hand.frozen {
		h.Thaw()
	}
	if h.hand.rate != TrueRate {
		h.Drift(TrueRate)
	}
	h.ShiftWall(0)
}

// alarm is the process's timer. There is only one.
type alarm struct {
	// asked: the timer is set.
	asked bool
	// wanted is the deadline on the process's clock, and at is the same deadline in virtual time.
	// Both are valid only while the timer is set.
	wanted, at env.Time
	// next is the virtual time at which the timer is checked next. If no check is scheduled, next is
	// in the past.
	next env.Time
}

// clock implements env.Clock for one process, from its start until it ends.
type clock struct {
	h    *Host
	life uint64
}

// Epoch is the WallEpoch of a new world.
const Epoch = 1_750_000_000_000

func (c clock) Now() env.Time {
	if c.h.hand.frozen {
		return c.h.hand.stopped
	}
	return c.h.hand.shownTime(c.h.world.Agenda.Now())
}

func (c clock) Wall() int64 {
	return c.h.world.WallEpoch + int64(c.h.world.Agenda.Now()/env.Millisecond) + c.h.shift
}

func (c clock) WakeAt(t env.Time) {
	if c.h.life != c.life {
		return
	}
	c.h.alarm.asked, c.h.alarm.wanted = true, t
	c.h.resetAlarm()
}

// TimerAt returns the virtual time at which the process's timer is due. It returns false if the
// timer is not set, or if the clock is frozen.
func (h *Host) TimerAt() (env.Time, bool) {
	return h.alarm.at, h.Up() && h.alarm.asked && !h.hand.frozen
}

// resetAlarm computes at which virtual time the timer is due, and sets the timer.
func (h *Host) resetAlarm() {
	if h.alarm.asked {
		h.alarm.at = max(h.hand.due(h.alarm.wanted), h.world.Agenda.Now())
		h.setAlarm(h.life)
	}
}

// setAlarm ensures that an event checks the timer when it is due.
func (h *Host) setAlarm(life uint64) {
	a := &h.alarm
	if a.next >= h.world.Agenda.Now() && a.next <= a.at {
		return
	}
	a.next = a.at
	h.world.Agenda.At(a.at, func() { h.ring(life) })
}

func (h *Host) ring(life uint64) {
	if h.life != life {
		return
	}
	a, now := &h.alarm, h.world.Agenda.Now()
	if a.next <= now {
		a.next = -1
	}
	switch {
	case !a.asked, h.hand.frozen: // Thaw sets the timer of a frozen clock again
	case a.at > now:
		h.setAlarm(life)
	default:
		a.asked = false
		h.world.Digest.Note(now, "wake", string(h.Name), h.life, nil)
		h.call(life, env.Process.Wake)
	}
}
