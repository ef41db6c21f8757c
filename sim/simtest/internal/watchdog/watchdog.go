// Package watchdog notices, in real time, that the clock of a testing/synctest bubble has stopped for
// good, and names the goroutines that stop it. That clock advances only while every goroutine of the
// bubble is durably blocked, which one that computes, or waits for a mutex or for real I/O, is not.
//
// The package never ends a frozen bubble, because Go cannot end a goroutine.
package watchdog

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// looks is how many times in a row a bubble must be seen without progress to count as frozen.
// Counting looks, and not time, keeps a suspended process or a breakpoint from raising an alarm.
const looks = 10

// Watchdog watches one bubble. The zero value is ready for use.
type Watchdog struct {
	bubble  atomic.Uint64 // the runtime's number; 0 before the first Beat
	beats   atomic.Uint64
	stopped atomic.Bool
}

// Beat reports progress. Call it inside the bubble. The watch begins with the first call.
func (w *Watchdog) Beat() {
	if w.beats.Add(1) == 1 {
		w.bubble.Store(goroutines(false)[0].bubble)
	}
}

// Stop ends the watch. The bubble may then take as long as it needs.
func (w *Watchdog) Stop() { w.stopped.Store(true) }

// Stacks returns the stack traces of the bubble's goroutines.
func (w *Watchdog) Stacks() (stacks []string) {
	for _, g := range w.members() {
		stacks = append(stacks, fmt.Sprintf("goroutine %s [%s]:\n%s", g.id, g.state, g.stack))
	}
	return stacks
}

// Wait returns nil when done is closed. If the bubble goes without a Beat for longer than patience, it
// returns an error that names the culprits. On a busy machine it waits longer. Call it outside the bubble.
func (w *Watchdog) Wait(done <-chan struct{}, patience time.Duration) error {
	var culprits []goroutine
	for stalled := 0; stalled < looks; stalled++ {
		before := w.beats.Load()
		still := func() bool { return w.beats.Load() == before && !w.stopped.Load() }
		pause := patience / looks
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
			culprits = slices.DeleteFunc(w.members(), goroutine.durable)
		}
		if !still() || len(culprits) == 0 {
			culprits, stalled = nil, -1
		}
	}
	return explain(culprits)
}

func (w *Watchdog) members() []goroutine {
	bubble := w.bubble.Load()
	if bubble == 0 {
		return nil
	}
	return slices.DeleteFunc(goroutines(true), func(g goroutine) bool { return g.bubble != bubble })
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
