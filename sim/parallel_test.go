package sim_test

import (
	"sync"
	"testing"

	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Runs in one process do not disturb each other: each has the trace that it has alone.
func TestRunsSideBySide(t *testing.T) {
	p := plan.Generate(16)
	alone := sim.Run(p, sim.Options{}).Trace
	var all sync.WaitGroup
	for range 3 {
		all.Go(func() {
			if got := sim.Run(p, sim.Options{}).Trace; got != alone {
				t.Errorf("trace %v, alone %v", got, alone)
			}
		})
	}
	all.Wait()
}
