package watchdog

import (
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// watch runs a function in a bubble, and returns the watchdog's verdict. The test waits for the bubble.
func watch(t *testing.T, patience time.Duration, f func(*Watchdog)) error {
	w, done := new(Watchdog), make(chan struct{})
	go func() {
		defer close(done)
		synctest.Test(t, func(*testing.T) { f(w) })
	}()
	t.Cleanup(func() { <-done })
	return w.Wait(done, patience)
}

func culprit(w *Watchdog, freeze func()) {
	w.Beat()
	freeze()
}

// The bubbles freeze side by side, and each report has only the goroutine of its own.
func TestNamesTheCulprit(t *testing.T) {
	var mutex sync.Mutex
	var stop atomic.Bool
	mutex.Lock()
	channel := make(chan int)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	spin := func() {
		for !stop.Load() {
		}
	}
	for _, c := range []struct {
		want         cause
		freeze, thaw func()
	}{
		{locking, mutex.Lock, mutex.Unlock},
		{computing, spin, func() { stop.Store(true) }},
		{outside, func() { <-channel }, func() { close(channel) }},
		{realIO, func() { r.Read(make([]byte, 1)); r.Close() }, func() { w.Close() }},
	} {
		t.Run(c.want.does, func(t *testing.T) {
			t.Parallel()
			defer c.thaw()
			err := watch(t, 100*time.Millisecond, func(w *Watchdog) {
				go culprit(w, c.freeze)
				time.Sleep(time.Second)
			})
			if err == nil {
				t.Fatal("no alarm")
			}
			text := err.Error()
			if !strings.Contains(text, c.want.does) || !strings.Contains(text, "watchdog.culprit") || strings.Count(text, "\ngoroutine ") != 1 {
				t.Error(text)
			}
		})
	}
}

// A bubble that rarely gets a processor is not frozen, although its steps are further apart than the
// watchdog's patience.
func TestStarvedBubbleIsNotFrozen(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var stop atomic.Bool
	defer stop.Store(true)
	for range 12 {
		go compete(time.Hour, func() bool { return !stop.Load() })
	}
	err := watch(t, 100*time.Millisecond, func(w *Watchdog) {
		for range 2 {
			w.Beat()
			runtime.Gosched()
			runtime.Gosched()
		}
	})
	if err != nil {
		t.Error(err)
	}
}
