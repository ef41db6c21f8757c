package sim

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// A fault strikes the node at which its window is open, and does not strike without the window.
func TestFaultWaitsForItsWindow(t *testing.T) {
	t.Parallel()
	r := Run(scripted(
		plan.Fault{Kind: plan.FullDisk, At: 2_000, Length: 1_000, Strength: 700, Target: plan.Target{Node: 2}},
		plan.Fault{Kind: plan.Pause, Length: 10, Moment: plan.Waiting, Event: "full-disk"},
		plan.Fault{Kind: plan.Kill, Length: 10, Moment: plan.Waiting, Event: "full-disk", Delay: 2_000_000},
		plan.Fault{Kind: plan.Kill, Length: 10, Moment: plan.Waiting, Event: "stall"},
		plan.Fault{Kind: plan.Kill, Length: 10, Moment: plan.Tracing, Event: "disk has room again", Until: 2_500},
	), Options{})
	if note, at := firstBegin(r, plan.Pause); note == nil || note.Target != "n2:9092" || at < 2e9 || at > 3e9 {
		t.Errorf("the pause is %+v at %d ns", note, at)
	}
	if r.Counts.Windows["full-disk"][plan.Pause] != 1 || r.Counts.Faults[string(plan.Kill)] > 0 || r.Verdict == checker.Fail {
		t.Errorf("%v: %v, hits %v, faults %v", r.Verdict, r.Violation, r.Counts.Windows, r.Counts.Faults)
	}
}

// A command is a hit only if the window is still open when the command is acknowledged.
func TestLateCommandIsNoHit(t *testing.T) {
	t.Parallel()
	for wait, want := range map[int32]int{10: 0, 500: 1} {
		p := scripted(plan.Fault{Kind: plan.ClusterConfig, Name: "log.roll.hours", Value: "1", Moment: plan.Waiting, Event: "long-poll"})
		p.Config.Network.Latency = 10e6
		p.Operations = []workloads.Op{{Client: 1, At: 1e9, Action: workloads.Poll, Topic: p.Workload.Topic, Wait: wait}}
		c := Run(p, Options{}).Counts
		if c.Faults[string(plan.ClusterConfig)] != 1 || c.Windows["long-poll"][plan.ClusterConfig] != want {
			t.Errorf("a poll of %d ms: faults %v, hits %v, want %d", wait, c.Faults, c.Windows, want)
		}
	}
}

func TestBouncedLeaderLeadsAgainAtOnce(t *testing.T) {
	t.Parallel()
	r := Run(scripted(plan.Fault{Kind: plan.BounceLeader, At: 1_000, Length: 20, Target: plan.Target{Topic: workloads.Standard.Topic}}), Options{})
	elections := slices.DeleteFunc(slices.Clone(r.History.Events), func(e histories.Event) bool {
		return e.Note == nil || e.Note.Op != histories.Leader || e.Time < 1e9 || e.Time > 1.1e9
	})
	bounce := slices.IndexFunc(r.History.Events, func(e histories.Event) bool { return e.Note != nil && e.Note.Op == histories.Fault })
	if len(elections) != 2 || fmt.Sprintf("n%d:9092", elections[1].Note.Node) != r.History.Events[bounce].Note.Target {
		t.Errorf("within 100 ms, the former leader has not won the second of two elections: %v", r.Events)
	}
}
