package sim

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/planfile"
)

// Two share groups drain their topic under faults. Their members do all that the judges are there for.
func TestShareGroups(t *testing.T) {
	file, err := planfile.Read(strings.NewReader(`
length: 10s
workload: {partitions: 2}
kafka:
  shares:
    - {members: 4, poison: 5, unruly: true, configs: {lock: 300ms, session: 1s, deliveries: 3, start: earliest}}
    - {members: 1, resets: true}
faults:
  - {kind: isolate, at: 2s, for: 2s, target: leader}
  - {kind: crash-client, at: 5s, for: 500ms, client: s2}
  - {kind: crash-all, at: 7s, for: 500ms}
`))
	if err != nil {
		t.Fatal(err)
	}
	r := Run(file.Plan(1), Options{})
	if report(t, r); r.Verdict != checker.Pass {
		t.Fatalf("verdict %s: %v", r.Verdict, r.Reasons)
	}
	seen := r.Counts.Marks
	for _, e := range r.History.Events {
		switch e.Kind {
		case histories.Ok, histories.Noted:
			seen[e.Op.String()]++
		case histories.Invoke:
			for _, o := range e.Call.Offsets {
				seen[o.Ack.String()]++
			}
		}
	}
	for _, want := range []string{
		"accept", "release", "reject", "renew", "reset_share", "drained", "share lock expired", "share locks revoked", "share record out of deliveries",
	} {
		if seen[want] == 0 {
			t.Errorf("the run has no %q", want)
		}
	}
}

func TestDeadLetters(t *testing.T) {
	const faults = `
faults:
  - {kind: crash-all, at: 1s, for: 100ms, moment: tracing, event: dead letter sent}
  - {kind: crash, at: 3s, for: 100ms, moment: tracing, event: dead letter written}
`
	for name, c := range map[string]struct {
		shares   string
		untested bool
	}{
		"late topics": {shares: `
    - {members: 3, poison: 5, unruly: true, configs: {lock: 300ms, deliveries: 2, start: earliest},
       dead_letters: {partitions: 2, copy: true, closed: disabled, opens: 1s, unattended: true}}
    - {members: 1, poison: 5, resets: true, dead_letters: {partitions: 1, closed: automatic, opens: 2s}}`},
		"no occasion": {shares: "\n    - {members: 1, dead_letters: {partitions: 1}}", untested: true},
	} {
		text := "length: 5s\nworkload: {partitions: 2}\nkafka:\n  share_size: 2\n  shares:" + c.shares
		if !c.untested {
			text += faults
		}
		file, err := planfile.Read(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		r := Run(file.Plan(1), Options{})
		report(t, r)
		if r.Verdict != checker.Pass || r.Counts.LettersUntested != c.untested || (r.Counts.DeadLetters == 0) != c.untested {
			t.Errorf("%s: verdict %s %v, with %d letters", name, r.Verdict, r.Reasons, r.Counts.DeadLetters)
		}
		if !c.untested && r.Counts.Marks["dead letters taken over"] == 0 {
			t.Errorf("%s: no leader has taken letters over", name)
		}
	}
}
