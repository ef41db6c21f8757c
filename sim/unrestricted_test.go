package sim

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// faultsOnAllNodes returns faults that damage the segments of all nodes, so that no copy is whole.
func faultsOnAllNodes(at plan.Milliseconds) (faults []plan.Fault) {
	for node := range 3 {
		for i := range 3 {
			faults = append(faults, plan.Fault{
				Number: len(faults), Kind: plan.BitFlip, At: at + plan.Milliseconds(i), Target: plan.Target{Node: node + 1}, Strength: 60,
			})
		}
	}
	return faults
}

// The plan flips bits on all three nodes. Normally the simulator lets the damage hit only a
// minority, so every record stays readable. With Unrestricted it hits all nodes: the final reads
// then stay incomplete, but the run does not fail.
func TestDamageEverywhere(t *testing.T) {
	flips := func(unrestricted bool) *Result {
		p := smallPlan(3, 12)
		p.Nodes, p.Faults, p.Unrestricted = 3, faultsOnAllNodes(8_000), unrestricted
		p.Config.SegmentBytes, p.Config.CheckpointBytes = 4096, 4096 // so most of the log is synced
		r := Run(p, Options{})
		report(t, r)
		return r
	}
	fair, unfair := flips(false), flips(true)
	if n := fair.Counts.Faults[string(plan.BitFlip)]; n != 3 {
		t.Errorf("%d faults fired, on one node there are 3", n)
	}
	if n := unfair.Counts.Faults[string(plan.BitFlip)]; n != 9 {
		t.Errorf("%d faults fired, on all nodes there are 9", n)
	}
	if !fair.Counts.FinalRead || unfair.Counts.FinalRead {
		t.Errorf("everything could be read: with a minority damaged %t, with all %t", fair.Counts.FinalRead, unfair.Counts.FinalRead)
	}
}

// A run that may damage all nodes is still judged. After the test changes one fetched record in the
// run's history, the checker fails the history.
func TestUnrestrictedIsJudged(t *testing.T) {
	p, err := plan.Recipe{Workload: "log", Unrestricted: true}.Plan(2)
	if err != nil {
		t.Fatal(err)
	}
	r := Run(p, Options{})
	report(t, r)
	if r.Report.Verdict == "" || r.Counts.Checked.Acks == 0 || len(r.History.Events) < 1000 {
		t.Fatalf("nothing was judged: %+v", r.Counts.Checked)
	}
	events := r.History.Events
	for i := range events {
		if e := &events[i]; e.Kind == histories.Ok && e.Op == histories.Fetch && len(e.Answer.Records) > 0 {
			e.Answer.Records[0].Value++
			break
		}
	}
	if report := checker.Check(r.History, nil, checker.Options{}); report.Verdict != checker.Fail {
		t.Errorf("a changed record: %s", report.Verdict)
	}
}

// A new node refuses to start without an address to join, so it gets that of a lost node.
func TestJoinAfterAllNodesAreLost(t *testing.T) {
	p := smallPlan(3, 4)
	p.Nodes, p.Unrestricted, p.Faults = 3, true, []plan.Fault{{Kind: plan.Join, At: 3_000}}
	for node := 1; node <= p.Nodes; node++ {
		p.Faults = append(p.Faults, plan.Fault{Number: node, Kind: plan.LostDisk, At: 2_000, Length: 100, Target: plan.Target{Node: node}})
	}
	r := Run(p, Options{})
	if fired := r.Counts.Faults; r.Verdict == checker.Fail || fired[string(plan.LostDisk)] != 3 || fired[string(plan.Join)] != 1 {
		t.Errorf("%s, %+v; faults %v", r.Verdict, r.Violation, fired)
	}
}

// Transactions may stay open only in a cluster that cannot end them.
func TestOpenTransactionsAreNoted(t *testing.T) {
	for _, lost := range []int{0, 2} {
		p := smallPlan(3, 4)
		p.Nodes, p.Unrestricted, p.Faults = 3, true, nil
		p.Pipeline = plan.Pipeline{Partitions: 1, Steps: []plan.Step{{Workers: 1, Quits: 20}}}
		for i := range lost {
			p.Faults = append(p.Faults, plan.Fault{Number: i, Kind: plan.LostDisk, At: 3_000, Length: 100, Target: plan.Target{Node: i + 1}})
		}
		r := Run(p, Options{})
		noted := slices.ContainsFunc(r.History.Events, func(e histories.Event) bool { return e.Op == histories.OpenTransactions })
		if r.Verdict == checker.Fail || noted != (lost > 0) {
			t.Errorf("%d nodes lost: %s, %+v; noted: %t", lost, r.Verdict, r.Violation, noted)
		}
	}
}
