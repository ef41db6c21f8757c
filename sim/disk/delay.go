package disk

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// Speed holds the delays of a healthy disk.
type Speed struct {
	// A sync takes between SyncMin and SyncMax, and a load or list between LoadMin and LoadMax.
	SyncMin, SyncMax env.Time
	LoadMin, LoadMax env.Time
	// PerKiB is the additional delay for each KiB that a sync makes durable or a load reads.
	PerKiB env.Time
	// One in TailIn operations takes TailTimes times as long. If TailIn is 0, none does.
	TailIn, TailTimes int64
}

// Normal has the delays of a decent SSD.
var Normal = Speed{
	SyncMin: 150 * env.Microsecond, SyncMax: 900 * env.Microsecond,
	LoadMin: 40 * env.Microsecond, LoadMax: 300 * env.Microsecond,
	PerKiB: 2 * env.Microsecond,
	TailIn: 200, TailTimes: 15,
}

// Each random decision of the disk hashes one of these labels with the seed, so that the decisions
// are independent of each other.
const (
	drawDelay = iota + 1
	drawTail
	drawMode
	drawKeep
	drawShape
	drawFrom
	drawTo
	drawSize
	drawNames
	drawElsewhere
	drawMissed
	drawKill
	drawFailure
	drawLag
)

func (d *Disk) syncDelay(f *file) env.Time {
	bytes, fresh := 0, 0
	if f != nil {
		for _, c := range f.pending {
			bytes += len(c.data)
		}
		fresh, f.unsynced = f.unsynced, 0
	}
	usual := d.delay(d.speed.SyncMin, d.speed.SyncMax, bytes) + d.transferTime(fresh)
	return usual + d.lagOf(func(l Lag) env.Time { return l.Syncs })
}

func (d *Disk) loadDelay(bytes int) env.Time {
	d.loaded += int64(bytes)
	usual := d.delay(d.speed.LoadMin, d.speed.LoadMax, bytes) + d.transferTime(bytes)
	return usual + d.lagOf(func(l Lag) env.Time { return l.Reads })
}

func (d *Disk) delay(low, high env.Time, bytes int) env.Time {
	d.operations++
	t := low + env.Time(prng.Scale(prng.Hash(d.seed, d.operations, drawDelay), int64(high-low)+1))
	t += d.speed.PerKiB * env.Time(bytes/1024)
	if d.speed.TailIn > 0 && prng.Scale(prng.Hash(d.seed, d.operations, drawTail), d.speed.TailIn) == 0 {
		t *= env.Time(d.speed.TailTimes)
	}
	return t * env.Time(d.slow)
}

// bandwidth is what all files of a disk share.
type bandwidth struct {
	rate     int64    // in bytes per second; 0 is unlimited
	busyTill env.Time // when the transfers so far are done
	loaded   int64
}

// LimitRate limits what all syncs and loads move together, in bytes per second. 0 ends the limit.
func (d *Disk) LimitRate(rate int64) { d.rate = rate }

// LoadedBytes counts the bytes of all loads so far.
func (d *Disk) LoadedBytes() int64 { return d.loaded }

// transferTime queues a transfer behind the earlier ones, and returns the time until it is done.
func (d *Disk) transferTime(bytes int) env.Time {
	if d.rate == 0 || bytes == 0 {
		return 0
	}
	now := d.agenda.Now()
	d.busyTill = max(d.busyTill, now) + env.Time(bytes)*env.Second/env.Time(d.rate)
	return d.busyTill - now
}

// queue holds the operations of one file or folder. They finish in the order of their calls.
type queue struct {
	waiting []func()
	busy    env.Time // when the last of them finishes
}

// scheduleEnd schedules the end of an operation after a delay, and after all operations before it.
func (h *Handle) scheduleEnd(l *queue, delay env.Time, done func()) {
	d := h.disk
	l.waiting = append(l.waiting, done)
	l.busy = max(l.busy, d.agenda.Now()+delay)
	d.agenda.At(l.busy, func() { h.finish(l) })
}

// finish ends the first operation of a queue, or waits if the disk is stalled.
func (h *Handle) finish(l *queue) {
	d := h.disk
	if h.dead() {
		return
	}
	if d.agenda.Now() < d.stalledTill {
		d.agenda.At(d.stalledTill, func() { h.finish(l) })
		return
	}
	done := l.waiting[0]
	l.waiting = slices.Delete(l.waiting, 0, 1)
	done()
}
