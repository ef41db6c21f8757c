package sim

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/plan"
)

// A scenario that isolates the leader passes. With its faults removed, the same plan gets the
// verdict weak (inconclusive), and the reason names the fault that never fired.
func TestScenarioThatNeverCame(t *testing.T) {
	p := plainScenario(t, "isolated-leader", 1)
	if result := Run(p, Options{}); result.Verdict != checker.Pass {
		t.Fatalf("verdict %s: %v", result.Verdict, result.Reasons)
	}
	p.Faults = nil
	result := Run(p, Options{})
	if result.Verdict != checker.Weak {
		t.Fatalf("verdict %s, want weak", result.Verdict)
	}
	if want := "no fault isolate fired"; !strings.Contains(strings.Join(result.Reasons, "\n"), want) {
		t.Errorf("the reasons are %q, want %q in them", result.Reasons, want)
	}
}

// Some scenarios (scripted fault plans) exist to exercise rare code: repairing a truncated segment,
// resuming a snapshot copy from another node, and recovering a partition. Each run must pass, and the broker must emit the
// trace event (mark) that shows that this code ran.
func TestScenariosOfRarePaths(t *testing.T) {
	for name, mark := range map[string]string{
		"cut-segment": "damaged segment restored", "lost-source": "snapshot copy goes on",
		"lost-partitions": "replica took over without a majority", "recovery-under-load": "replica took over without a majority",
		"recovery-behind-a-cut": "offsets leap",
	} {
		p := plainScenario(t, name, 1)
		if r := Run(p, Options{}); r.Verdict != checker.Pass || r.Counts.Marks[mark] == 0 {
			t.Errorf("%s: %s, %+v, %d times %q", name, r.Verdict, r.Violation, r.Counts.Marks[mark], mark)
		}
	}
}

// Just before the heal, old segments of a node with 40 partitions are damaged. Nobody reads most of
// them, so the scrub must reach them within the time for recovery.
func TestIdleWorkload(t *testing.T) {
	p, err := plan.GenerateWorkload("idle", 133)
	if err != nil {
		t.Fatal(err)
	}
	p.Faults = []plan.Fault{{Kind: plan.BitFlip, At: p.Safety - 100, Target: plan.Target{Node: 1}, Strength: 40}}
	p.Scenario = &plan.Staged{Name: "late damage", Kinds: []plan.Kind{plan.BitFlip}}
	r := Run(p, Options{})
	if r.Verdict != checker.Pass || r.Counts.Marks["group quiesced"] < p.Workload.Partitions {
		t.Errorf("%s, %+v; faults %v, marks %v", r.Verdict, r.Violation, r.Counts.Faults, r.Counts.Marks)
	}
}

// plainScenario returns the plan of a scenario with the standard workload, our own clients and the usual limits.
func plainScenario(t *testing.T, name string, seed uint64) *plan.Plan {
	t.Helper()
	p, err := plan.Recipe{Workload: "log", Scenario: name}.Plan(seed)
	if err != nil {
		t.Fatal(err)
	}
	p.Thresholds, p.Kafka, p.Habits = nil, plan.Kafka{}, plan.Habits{}
	p.Faults = slices.DeleteFunc(p.Faults, func(f plan.Fault) bool { return !slices.Contains(p.Scenario.Kinds, f.Kind) })
	return p
}
