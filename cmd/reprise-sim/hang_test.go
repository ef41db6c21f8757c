package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestHangGoesByCPUTime(t *testing.T) {
	for name, c := range map[string]struct {
		// share is the part of a core that the run gets.
		share  float64
		takes  time.Duration
		killed bool
	}{
		"a long run":                        {1, hang - time.Second, false},
		"an endless loop":                   {1, hang + time.Second, true},
		"a run on a busy machine":           {0.01, 99 * hang, false},
		"an endless loop on a busy machine": {0.01, 101 * hang, true},
		"a blocked run":                     {0.0005, hang + time.Second, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, called := time.Now(), false
			cpuTime := func() time.Duration { return time.Hour + time.Duration(c.share*float64(time.Since(began))) }
			stop := watchForHang(hang, cpuTime, func() { called = true })
			time.Sleep(c.takes)
			if killed := stop(); killed != c.killed || called != c.killed {
				t.Errorf("%s: stop says %v, kill was called: %v; want %v", name, killed, called, c.killed)
			}
		})
	}
}
