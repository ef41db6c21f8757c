package osenv

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// synctest also fails the test if a goroutine outlives the crew.
func TestCrewRunsAllAtOnceAndKeepsFew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan struct{})
		defer close(ended)
		c := newCrew(ended)
		for range 2 {
			var begun atomic.Int32
			release := make(chan struct{})
			for range 3 * maxIdle {
				c.run(func() { begun.Add(1); <-release })
			}
			if synctest.Wait(); begun.Load() != 3*maxIdle || c.idle.Load() != 0 {
				t.Errorf("%d functions have begun, and %d goroutines are idle", begun.Load(), c.idle.Load())
			}
			close(release)
			if synctest.Wait(); c.idle.Load() != maxIdle {
				t.Errorf("%d goroutines are kept, want %d", c.idle.Load(), maxIdle)
			}
		}
	})
}
