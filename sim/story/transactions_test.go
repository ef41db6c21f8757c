package story_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// The test pretends that the client had aborted a transaction which it committed.
func TestStoryOfATransaction(t *testing.T) {
	p, err := plan.GenerateWorkload("transactions", 1)
	if err != nil {
		t.Fatal(err)
	}
	p.Faults, p.Blackout, p.Small = nil, false, true
	p.Pipeline = plan.Pipeline{Steps: []plan.Step{{Workers: 1}}, Partitions: 2, Readers: 1}
	r := sim.Run(p, sim.Options{Record: true})
	operations, err := r.History.Operations()
	if err != nil || r.Verdict == checker.Fail {
		t.Fatalf("%v, %+v", err, r.Findings())
	}
	for _, o := range slices.Backward(operations) {
		if o.Call.Commit && o.Outcome == histories.Ok && r.Verdict != checker.Fail {
			o.Call.Commit = false
			report := checker.Check(r.History, nil, checker.Options{})
			r.Verdict, r.Report.Anomalies = report.Verdict, report.Anomalies
		}
	}
	s, text := story.Tell(p, r), ""
	for _, line := range s.Lines {
		text += line.Text + "\n"
	}
	want := fmt.Sprintf(`(?s)writes records of transaction %[1]d .*asks to abort transaction %[1]d\n.*commit marker .* %[1]d has not asked for that`, r.Report.Anomalies[0].Txn)
	if !regexp.MustCompile(want).MatchString(text) {
		t.Errorf("%s: %s\n%s", s.Name, s.Detail, text)
	}
}

// The test pretends that an oracle has blamed a record, by its offset or by its value.
func TestLegendOfARecord(t *testing.T) {
	for _, c := range []struct {
		step plan.Step
		want string
	}{
		{plan.Step{Workers: 1}, `was committed; its first commit marker is written at .*w1 speaks? Reprise's protocol`},
		{plan.Step{Workers: 1, Kafka: 2, Aborts: 100}, `was aborted; its first abort marker .* w1 speaks Kafka's protocol \(transactions v2\)`},
	} {
		p := plan.New(1)
		p.Safety, p.Operations, p.Pipeline = 3_000, nil, plan.Pipeline{Steps: []plan.Step{c.step}}
		r := sim.Run(p, sim.Options{Record: true})
		if slices.Contains(r.Recording.KafkaClients, "w1") != (c.step.Kafka > 0) {
			t.Errorf("%+v: the Kafka clients are %v", c.step, r.Recording.KafkaClients)
		}
		o := endedProduce(t, r.History, c.step.Aborts == 0)
		about := oracle.Subject{Offset: &o.Answer.Offset}
		for _, group := range slices.Sorted(maps.Keys(r.Recording.Names)) {
			if r.Recording.Names[group] == "step-0/0" {
				about = about.In(group)
			}
		}
		r.Verdict, r.Violation = checker.Fail, about.Violation(oracle.WrongPiece, r.Recording.Ready, "wrong")
		want := fmt.Sprintf(`Record %s belongs to transaction %d\. Transaction %[2]d of w1 %s`, recording.RecordName(o.Call.Values[0]), o.Call.Txn, c.want)
		for _, r.Concerned = range []*sim.Concerned{nil, {Value: o.Call.Values[0]}} {
			if legend := story.Tell(p, r).Legend; !regexp.MustCompile(want).MatchString(legend) {
				t.Errorf("%q does not match %q", legend, want)
			}
		}
	}
}

// endedProduce returns an acknowledged produce of a transaction that has committed, or aborted.
func endedProduce(t *testing.T, h *histories.History, commit bool) histories.Operation {
	t.Helper()
	operations, err := h.Operations()
	ended := make(map[histories.Txn]bool)
	for _, o := range slices.Backward(operations) {
		switch {
		case o.Outcome != histories.Ok:
		case o.Call.Op == histories.EndTxn:
			ended[o.Call.Txn] = o.Call.Commit == commit
		case o.Call.Op == histories.Produce && ended[o.Call.Txn]:
			return o
		}
	}
	t.Fatalf("no such transaction: %v", err)
	return histories.Operation{}
}
