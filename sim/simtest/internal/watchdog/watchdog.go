// Package watchdog notices, in real time, that the clock of a testing/synctest bubble has stopped for
// good, and names the goroutines that stop it. That clock advances only while every goroutine of the
// bubble is durably blocked, which one that computes, or waits for a mutex or for real I/O, is not.
//
// The package never ends a frozen bubble, because Go cannot end a goroutine.
package watchdog

import (
	"slices"
	"sync/atomic"
	"time"
)

// looks is how many times in a row a bubble must be seen without progress to count as frozen.
// Counting looks, and not time, keeps a suspended process or a breakpoint from raising an alarm.
const looks = 10

// Watchdog watches one bubble.
type Watchdog struct {
	patience time.Duration
	bubble   atomic.Uint64 // the runtime's number; 0 before the first Beat
	beats    atomic.Uint64
}

// New returns a watchdog that allows a bubble to go without a Beat for the given time. On a busy
// machine it allows more.
func New(patience time.Duration) *Watchdog { return &Watchdog{patience: patience} }

// Beat reports progress. Call it inside the bubble. The watch begins with the first call.
func (w *Watchdog) Beat() {
	if w.beats.Add(1) == 1 {
		w.bubble.Store(goroutines(false)[0].bubble)
	}
}

// Wait returns nil when done is closed, or an error that names the culprits if the bubble freezes
// first. Call it outside the bubble.
func (w *Watchdog) Wait(done <-chan struct{}) error {
	var culprits []goroutine
	for stalled := 0; stalled < looks; stalled++ {
		before := w.beats.Load()
		still := func() bool { return w.beats.Load() == before }
		pause := w.patience / looks
		if slices.ContainsFunc(culprits, goroutine.computes) {
			compete(pause, still)
			pause = 0
		}
		select {
		case <-done:
			return nil
		case <-time.After(pause):
		}
		if still() {
			culprits = w.culprits()
		}
		if !still() || len(culprits) == 0 {
			culprits, stalled = nil, -1
		}
	}
	return explain(culprits)
}

// culprits returns the goroutines of the bubble that are not durably blocked.
func (w *Watchdog) culprits() []goroutine {
	bubble := w.bubble.Load()
	if bubble == 0 {
		return nil
	}
	return slices.DeleteFunc(goroutines(true), func(g goroutine) bool { return g.bubble != bubble || g.durable() })
}

// compete spins while a condition holds, until it has had a processor for the given time. Schedulers
// are fair, so any other goroutine that could run has then had about as much, however busy the machine
// is. Go has no way to ask for the CPU time of a goroutine.
func compete(length time.Duration, while func() bool) {
	const preempted = time.Millisecond // a longer gap between two turns of the loop
	for last := time.Now(); length > 0 && while(); {
		now := time.Now()
		if gap := now.Sub(last); gap < preempted {
			length -= gap
		} else {
			length -= preempted / 10 // so that the loop also ends under a coarse clock
		}
		last = now
	}
}
