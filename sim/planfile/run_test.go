package planfile

import (
	"cmp"
	"fmt"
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
		plan.AbortTransactions: piped, plan.DeleteGroup: piped, plan.LateRequests: piped, plan.PauseCommits: piped,
		plan.Leave:      "faults:\n- {kind: join, at: 1s}",
		plan.OldImage:   "nodes: 4\nfaults:\n- {kind: lost-disk, at: 100ms, for: 1ms}",
		plan.CancelMove: "nodes: 4\nfaults:\n- {kind: weather, at: 4s, worse: {latency: 50ms}}\n- {kind: move, at: 4500ms}",
	}
	for _, kind := range plan.Kinds {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			fault := string(kind)
			if kind == plan.ClusterConfig {
				fault = "{kind: cluster-config, name: log.retention.ms, value: 1}"
			}
			if kind == plan.OldDisk {
				fault = "{kind: old-disk, at: 1s}" // the node starts from the snapshot only after the fault's length
			}
			if kind == plan.SetConfig {
				fault = "{kind: set-config, name: segment.ms}"
			}
			mustPass(t, "length: 6s\n"+early+cmp.Or(needs[kind], "faults:")+"\n- "+fault)
		})
	}
}

// A moment waits for the client that the plan names, also after the plan was saved.
func TestNamedClientIsHit(t *testing.T) {
	const beginning, commit, fetch = "beginning", "sending, event: commit_offsets", "sending, event: fetch"
	text, want := "length: 8s\nworkload: {kind: group, members: 2}\nkafka: {members: 2}\nfaults:\n", []string{}
	for i, c := range [][2]string{{"c1", "sending, event: produce"}, {"c2", fetch}, {"k1", commit}, {"k2", commit}, {"m1", beginning}, {"m2", beginning}} {
		text += fmt.Sprintf("- {kind: pause-client, for: %dms, client: %s, moment: %s}\n", i+1, c[0], c[1])
		want = append(want, fmt.Sprintf("%s fault: pause-client for %d ms", c[0], i+1))
	}
	log := fmt.Sprint(sim.Run(mustRead(t, string(plan.Encode(mustRead(t, text).Plan(1)))).Plan(1), sim.Options{}).Events)
	for _, line := range want {
		if !strings.Contains(log, line) {
			t.Errorf("the log lacks %q", line)
		}
	}
}

// Nodes and clients receive the same messages, whether a plan has set-config or its aliases.
func TestAliasesOfSetConfig(t *testing.T) {
	aliases := "length: 3s\nworkload: compaction\nfaults:\n"
	named := aliases
	for _, c := range [][3]string{
		{"retain-time, strength: 2s", "retention.ms", "2000"}, {"retain-bytes", "retention.bytes", "32768"},
		{"segment-bytes", "segment.bytes", "8192"}, {"message-bytes, strength: 1024", "max.message.bytes", "1024"},
		{"set-replicas", "replication.factor", "2"}, {"cleanup-policy, strength: 2", "cleanup.policy", "compact,delete"},
		{"delete-retention", "delete.retention.ms", "1000"}, {"min-lag, strength: 0s", "min.compaction.lag.ms", ""},
		{"max-lag", "max.compaction.lag.ms", "1000"}, {"dirty-ratio", "min.cleanable.dirty.ratio", "0.10"},
	} {
		aliases += fmt.Sprintf("- {at: 1s, kind: %s}\n", c[0])
		named += fmt.Sprintf("- {at: 1s, kind: set-config, name: %s, value: %q}\n", c[1], c[2])
	}
	one, two := sim.Run(mustRead(t, aliases).Plan(1), sim.Options{Received: true}), sim.Run(mustRead(t, named).Plan(1), sim.Options{Received: true})
	if two.Verdict != checker.Pass || one.Received != two.Received {
		t.Errorf("%s: %v %v; received %v and %v", two.Verdict, two.Findings(), two.Reasons, one.Received, two.Received)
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
