package sim

import (
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

// A wait counts as a gap while a majority is healthy, and not while it is gone.
func TestGapNeedsAHealthyMajority(t *testing.T) {
	gap := func(paused int) int64 {
		p := smallPlan(1, 7)
		p.Nodes, p.Replicas, p.Faults = 3, 3, nil
		for node := range paused {
			p.Faults = append(p.Faults, plan.Fault{Number: node, Kind: plan.Pause, At: 1_000, Length: 5_000, Target: plan.Target{Node: node + 1}})
		}
		r := Run(p, Options{})
		report(t, r)
		return r.Counts.GapMillis
	}
	if got := gap(1); got < 400 {
		t.Errorf("a gap of %d ms is shorter than any election timeout", got)
	}
	if got := gap(2); got > 3_000 {
		t.Errorf("a gap of %d ms includes time without a majority", got)
	}
}
