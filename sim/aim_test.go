package sim

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// scripted returns a short plan of three nodes that has only the given faults.
func scripted(faults ...plan.Fault) *plan.Plan {
	p := plan.New(1)
	p.Nodes, p.Replicas, p.Safety, p.Small, p.Blackout = 3, 3, 6_000, true, false
	p.Config.Older, p.Faults, p.Operations = false, faults, nil
	return p
}

// firstBegin returns the note with which a kind of fault first begins, and its time.
func firstBegin(r *Result, kind plan.Kind) (*histories.Note, env.Time) {
	for _, e := range r.History.Events {
		if n := e.Note; n != nil && n.Op == histories.Fault && n.Name == string(kind) && n.Phase == histories.Begin {
			return n, env.Time(e.Time)
		}
	}
	return nil, 0
}

// A fault strikes the node of the n-th occurrence of its event, after its delay.
func TestFaultAimedAtTracedEvent(t *testing.T) {
	t.Parallel()
	p := scripted(
		plan.Fault{Kind: plan.Kill, At: 1_000, Length: 100, Target: plan.Target{Node: 1}},
		plan.Fault{Kind: plan.Kill, At: 3_000, Length: 100, Target: plan.Target{Node: 3}},
		plan.Fault{Kind: plan.Pause, Length: 10, Moment: plan.Tracing, Event: testbed.NodeServes, Nth: 2, Delay: 7_000},
	)
	var third env.Time
	r := Run(p, Options{Traced: func(at env.Time, host string, e trace.Event) {
		if e.Name == testbed.NodeServes && host == "n3" && at < 6*env.Second {
			third = at
		}
	}})
	note, at := firstBegin(r, plan.Pause)
	if note == nil || r.Verdict == checker.Fail {
		t.Fatalf("%v: %v, faults %v", r.Verdict, r.Violation, r.Counts.Faults)
	}
	// ReadyMillis is rounded down.
	delay := at + env.Time(r.Counts.ReadyMillis)*env.Millisecond - third
	if note.Target != "n3:9092" || delay <= 6*env.Millisecond || delay > 7*env.Millisecond {
		t.Errorf("%s is paused %d ns after n3 serves again", note.Target, delay)
	}
}

// A fault strikes in the middle of a recovery. One whose event never comes does not strike.
func TestFaultAimedAtRecovery(t *testing.T) {
	t.Parallel()
	p := scripted(
		plan.Fault{Kind: plan.Kill, At: 1_000, Length: 100, Target: plan.Target{Node: 2}},
		plan.Fault{Kind: plan.Crash, Length: 3_000, Moment: plan.Starting, Nth: 2, Lose: 100},
		plan.Fault{Kind: plan.Pause, Length: 10, Moment: plan.Sending, Event: "remove_node"},
	)
	r := Run(p, Options{Traced: func(at env.Time, host string, e trace.Event) {
		if e.Name == testbed.NodeServes && host == "n2" && at > env.Second && at < 4*env.Second {
			t.Errorf("n2 has recovered at %d ns", at)
		}
	}})
	note, at := firstBegin(r, plan.Crash)
	if note == nil || note.Target != "n2:9092" || at < 1_100*env.Millisecond || at > 1_150*env.Millisecond {
		t.Errorf("the crash is %+v at %d ns", note, at)
	}
	if r.Counts.Faults[string(plan.Pause)] > 0 || r.Verdict == checker.Fail {
		t.Errorf("%v: %v, faults %v", r.Verdict, r.Violation, r.Counts.Faults)
	}
}

// A fault for clients that waits for a request hits the client that sends it.
func TestFaultAimedAtRequestOfClient(t *testing.T) {
	t.Parallel()
	p := plan.New(1)
	p.Safety = 2_000
	p.Faults = []plan.Fault{{Kind: plan.CrashClient, Length: 10, Moment: plan.Sending, Event: "produce"}}
	p.Operations = []workloads.Op{{Client: 2, At: 1e9, Action: workloads.Produce, Topic: p.Workload.Topic, Count: 1, Size: 100}}
	if note, _ := firstBegin(Run(p, Options{}), plan.CrashClient); note == nil || note.Target != "c3" {
		t.Errorf("the crash is %+v, want one of c3", note)
	}
}
