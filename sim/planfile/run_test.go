package planfile

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
)

func mustPass(t *testing.T, text string) {
	t.Helper()
	if r := sim.Run(mustRead(t, text).Plan(1), sim.Options{}); r.Verdict != checker.Pass {
		t.Errorf("%s\n%s: %v %v", text, r.Verdict, r.Findings(), r.Reasons)
	}
}

func TestExamplesPass(t *testing.T) {
	for _, text := range examples(t) {
		mustPass(t, text)
	}
}

func TestEveryKindFiresWithItsDefaults(t *testing.T) {
	const early = "config: {checkpoint_bytes: 4096}\n" // so that segments have data to damage
	const piped = "workload: transactions\nfaults:"
	needs := map[plan.Kind]string{
		plan.Ring: "nodes: 5\nfaults:", plan.Move: "nodes: 4\nfaults:", plan.RogueMember: "workload: group\nfaults:",
		plan.RetainTime: "workload: retention\nfaults:", plan.RetainBytes: "workload: retention\nfaults:",
		plan.AbortTransactions: piped, plan.DeleteGroup: piped, plan.LateRequests: piped,
		plan.Leave:      "faults:\n- {kind: join, at: 1s}",
		plan.OldImage:   "faults:\n- {kind: lost-disk, at: 100ms, for: 1ms}",
		plan.CancelMove: "nodes: 4\nfaults:\n- {kind: weather, at: 4s, worse: {latency: 50ms}}\n- {kind: move, at: 4500ms}",
	}
	for _, kind := range plan.Kinds {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			mustPass(t, "length: 6s\n"+early+cmp.Or(needs[kind], "faults:")+"\n- "+string(kind))
		})
	}
}

// A fault neither hits another node nor fires without its moment. The run says so, and is no pass.
func TestMissedFaultsAreReported(t *testing.T) {
	r := sim.Run(mustRead(t, `
length: 4s
faults:
- {kind: kill, at: 1s, target: n2}
- {kind: pause, at: 2s, target: n2}
- {kind: pause, moment: mending}`).Plan(1), sim.Options{})
	if r.Verdict != checker.Weak || !slices.Equal(r.Missed, []int{1, 2}) || r.Counts.Faults["pause"] > 0 ||
		!strings.Contains(r.Reasons[0], "target was down") || !strings.Contains(r.Reasons[1], "mending") {
		t.Errorf("%s, missed %v: %q", r.Verdict, r.Missed, r.Reasons)
	}
}

// The majority may be lost at any time of a run, and the recovery may be interrupted.
func TestLostMajority(t *testing.T) {
	for _, text := range []string{
		"length: 1s\nnodes: 2\nfaults: [{kind: lost-majority, at: 0s, for: 1ms}]",
		"length: 2s\nworkload: group\nfaults: [{kind: lost-majority, at: 1999ms, inward: true}]",
		`
length: 7s
nodes: 5
workload: transactions
faults:
- {kind: isolate, at: 1s, target: n2}
- {kind: lost-majority, at: 3s, for: 1s, target: n2, strength: 2}
- {kind: crash, moment: recovering, nth: 20}
- {kind: kill, moment: recovering, nth: 60}
- {kind: old-image, at: 4s}
- {kind: old-image, at: 4s}
- {kind: old-image, at: 4s}
- {kind: crash, at: 6s, target: n8}`,
	} {
		mustPass(t, text)
	}
}
