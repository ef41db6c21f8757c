package story_test

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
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
