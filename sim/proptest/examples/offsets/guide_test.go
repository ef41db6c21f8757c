// Package offsets has the code of docs/guides/property-tests.md.
package offsets

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/proptest"
)

func TestOwnSituation(t *testing.T) {
	t.Parallel()
	plans := proptest.Plans(proptest.Workloads(), rapid.SliceOfN(proptest.Faults(plan.Crash), 1, 3))
	manyWrites := proptest.Situation{
		Name:  "clients wrote more than 50 times",
		Arose: func(run *proptest.Run) bool { return len(run.Operations(histories.Produce)) > 50 },
	}
	proptest.Check(t, plans, offsetsAreUnique, manyWrites, proptest.UnsyncedDataLost.AtLeast(10))
}

func TestOwnGenerators(t *testing.T) {
	t.Parallel()
	workloads := rapid.Custom(func(t *rapid.T) proptest.Workload {
		return proptest.Workload{Kind: "group", Clients: rapid.IntRange(2, 8).Draw(t, "clients"), Partitions: 4}
	})
	pause := rapid.Custom(func(t *rapid.T) plan.Fault {
		return plan.Fault{
			Kind:   plan.Pause,
			At:     1000, // milliseconds
			Length: plan.Milliseconds(rapid.IntRange(1000, 8000).Draw(t, "length")),
			Target: plan.Target{Role: plan.Leader, Topic: proptest.Topic},
		}
	})
	plans := rapid.Map(proptest.Plans(workloads, rapid.SliceOfN(pause, 1, 1)), func(p *plan.Plan) *plan.Plan {
		p.Nodes = 5
		return p
	})

	// A hundred runs of this size would take half a minute.
	r := sim.Run(plans.Example(1), sim.Options{})
	if r.Verdict != checker.Pass || r.Counts.Faults[string(plan.Pause)] != 1 {
		t.Errorf("%s with the faults %v: %v %v", r.Verdict, r.Counts.Faults, r.Findings(), r.Reasons)
	}
}

func TestGuideHasThisCode(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(string(text), "\t", "")
	}
	code := read("offsets_test.go") + read("guide_test.go")
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read("../../../../docs/guides/property-tests.md"), -1)
	if len(blocks) == 0 {
		t.Error("the guide has no Go code")
	}
	for _, block := range blocks {
		if !strings.Contains(code, block[1]) {
			t.Errorf("the guide has code that is not tested:\n%s", block[1])
		}
	}
}
