package sim_test

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// A property test needs no more than sim.Run: whatever faults rapid draws, no acknowledged record is
// lost and the cluster recovers. A plan always gives the same run, so rapid can shrink a failure.
func TestBrokerSurvivesAnyFaults(t *testing.T) {
	t.Parallel()
	fault := rapid.Custom(func(t *rapid.T) plan.Fault {
		return plan.Fault{
			Kind:   rapid.SampledFrom([]plan.Kind{plan.Crash, plan.Kill, plan.Pause, plan.Isolate}).Draw(t, "kind"),
			At:     plan.Milliseconds(rapid.IntRange(0, 1_500).Draw(t, "at")),
			Length: plan.Milliseconds(rapid.IntRange(1, 1_500).Draw(t, "length")),
			Target: plan.Target{Node: rapid.IntRange(1, 3).Draw(t, "node")},
			Lose:   100,
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		p := plan.New(rapid.Uint64().Draw(t, "seed"))
		p.Faults = rapid.SliceOfN(fault, 1, 4).Draw(t, "faults")
		// Two seconds of a light workload keep rapid's 100 runs quick.
		p.Safety, p.Workload = 2_000, workloads.Config{Clients: 2, Ops: 20, Length: 2e9, Topic: "log", Partitions: 1}
		p.Operations = workloads.Generate(p.Seed, p.Workload)

		if r := sim.Run(p, sim.Options{}); r.Verdict != checker.Pass {
			t.Fatalf("%s: %v %v", r.Verdict, r.Findings(), r.Reasons)
		}
	})
}

func TestRunChecksItsPlan(t *testing.T) {
	for want, spoil := range map[string]func(*plan.Plan){
		"0 nodes":     func(p *plan.Plan) { *p = plan.Plan{} },
		`kind "boom"`: func(p *plan.Plan) { p.Faults = []plan.Fault{{Kind: "boom"}} },
		`role "lead"`: func(p *plan.Plan) { p.Faults = []plan.Fault{{Kind: plan.Kill, Target: plan.Target{Role: "lead"}}} },
		"a day":       func(p *plan.Plan) { p.Faults = []plan.Fault{{Kind: plan.Kill, At: 1 << 62, Length: 1 << 62}} },
	} {
		p := plan.New(1)
		spoil(p)
		r := sim.Run(p, sim.Options{})
		if r.Verdict != checker.Fail || r.Violation.Name != sim.InvalidPlan || !strings.Contains(r.Findings()[0].Message, want) {
			t.Errorf("%s: %s, %v", want, r.Verdict, r.Violation)
		}
	}
}
