package sim

import (
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

// A fault that has an effect (a disk 30 times as slow) changes the digest of what nodes and clients
// received. A fault without an effect (a factor of 1) changes only the trace, because the trace
// also records the fault itself.
func TestReceived(t *testing.T) {
	run := func(f ...plan.Fault) *Result {
		p := smallPlan(3, 6)
		p.Faults = f
		r := Run(p, Options{Received: true})
		report(t, r)
		return r
	}
	fault := plan.Fault{Kind: plan.SlowDisk, At: 2_000, Length: 2_000, Target: plan.Target{Node: 1}, Strength: 1}
	base, nothing := run(), run(fault)
	fault.Strength = 30
	something := run(fault)
	switch {
	case base.Received == "" || nothing.Counts.Faults[string(plan.SlowDisk)] != 1:
		t.Error("nothing was recorded, or the fault has not fired")
	case base.Received != nothing.Received:
		t.Error("a disk as fast as before has an effect")
	case base.Trace == nothing.Trace:
		t.Error("the fault left no record in the trace")
	case base.Received == something.Received:
		t.Error("a slow disk has no effect")
	}
	if r := Run(smallPlan(3, 2), Options{}); r.Received != "" {
		t.Error("nobody asked")
	}
}
