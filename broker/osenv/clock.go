package osenv

import (
	"time"

	"github.com/reprise-mq/reprise/broker/env"
)

// clock is the real clock of one process. Any goroutine may call Now and Wall. Only the driver's
// goroutine may call the other methods.
type clock struct {
	origin time.Time
	slept  suspension
	asked  bool // the process has asked for a wake-up; the field at says when
	at     env.Time
}

// Now is the time since the driver was made; see env.Clock. It also counts the time for which the
// machine was suspended, if the operating system reports that time. For example, a member of a
// consumer group must notice that it has slept longer than its session lasts.
func (c *clock) Now() env.Time {
	now := time.Now()
	awake := now.Sub(c.origin)
	return env.Time(awake + c.slept.total(time.Duration(now.UnixNano())-awake))
}

// Wall is the time of day; see env.Clock.
func (c *clock) Wall() int64 { return time.Now().UnixMilli() }

// WakeAt asks for a call of Process.Wake at the time t; see env.Clock.
func (c *clock) WakeAt(t env.Time) { c.asked, c.at = true, t }

// takeDueWake reports whether the wake-up is due. If it is, takeDueWake clears the request for it.
func (c *clock) takeDueWake() bool {
	if !c.asked || c.Now() < c.at {
		return false
	}
	c.asked = false
	return true
}

// arm sets the timer to the time of the next wake-up, if the process has asked for one.
func (c *clock) arm(timer *time.Timer) {
	if c.asked {
		timer.Reset(time.Duration(c.at - c.Now()))
	} else {
		timer.Stop()
	}
}
