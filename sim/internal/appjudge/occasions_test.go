package appjudge

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

func parsed(t *testing.T, text string) []Rule {
	rule, err := ParseRule(text)
	if err != nil {
		t.Fatal(err)
	}
	return []Rule{rule}
}

// Each "idles" takes a minute, and any other step a few milliseconds.
func TestWhichFaultsAreOccasions(t *testing.T) {
	const (
		pairs, source = "in -> out: once", "out: once"
		pauses        = "A idles; A gets 0; A writes a; A commits 1; A idles; A idles"
		holds         = "A idles; A gets 0; A writes a; A idles; A commits 1; A idles"
		copies        = "A writes s status; A idles; A writes a; A idles; A writes b; A idles"
		relays        = "A gets 0; A writes a x; B gets 0 x; B writes a y; C gets 0 y; C writes a; A idles; A commits 1"
	)
	at := func(from, to env.Time, process string) Strike {
		return Strike{From: from * env.Second, To: to * env.Second, Process: process}
	}
	for _, test := range []struct {
		name, rule, steps string
		fault             Strike
		want              int
	}{
		{"before a backlog is read", pairs, pauses, at(10, 59, ""), 0},
		{"amid the work", pairs, pauses, at(59, 61, ""), 1},
		{"after the last commit", pairs, pauses, at(61, 70, "A"), 0},
		{"in another program", pairs, pauses, at(59, 61, "mailer"), 0},
		{"between the result and the commit", pairs, holds, at(90, 90, "A"), 1},
		{"in a middle stage", pairs, relays, at(1, 2, "B"), 1},
		{"after a status record", source, copies, at(1, 3, "A"), 0},
		{"just after a row", source, copies, at(61, 62, "A"), 1},
		{"in a long pause", source, copies, at(90, 93, "A"), 0},
		{"a kill just after the last row", source, copies, at(121, 122, "A"), 1},
		{"a crash just after the last row", source, copies, at(121, 122, ""), 0},
		{"at the first produce", source, copies, Strike{Process: "A", HeldProduce: true}, 1},
	} {
		got := CountOccasions(play("a", test.steps), parsed(t, test.rule), []Strike{test.fault})
		if got.Occasions[0] != test.want || got.Idle != 1-test.want {
			t.Errorf("%s: %+v", test.name, got)
		}
	}
}

func TestDuplicatesThatDiffer(t *testing.T) {
	const again = "A gets 0; A writes a; A dies; B gets 0; B writes a; B commits 1"
	const twiceEach = "A gets 0; A writes aa; A dies; B gets 0; B writes aa; B commits 1"
	withID := func(r *record, i int) { r.Value = fmt.Appendf(nil, `{"order": "a", "id": "try-%d"}`, i) }
	withHeader := func(name string) func(*record, int) {
		return func(r *record, i int) { r.Headers = []batch.Header{{Key: name, Value: fmt.Append(nil, i)}} }
	}
	for _, test := range []struct {
		steps string
		edit  func(*record, int)
		want  string
	}{
		{again, func(*record, int) {}, ""},
		{again, withID, `the field "value.id" is "try-0" at out/0 offset 0, and "try-1" at out/0 offset 1`},
		{again, withHeader("idempotency-key"), `the header "idempotency-key"`},
		{again, withHeader("traceparent"), ""},
		{twiceEach, func(r *record, i int) { withID(r, i%2) }, ""},
		{twiceEach, withID, `"try-2"`},
		{"A gets 0; A writes aa; A commits 1", withID, ""},
	} {
		log := play("a", test.steps)
		for i, r := range log.Stored[outTopic] {
			test.edit(r, i)
		}
		got := messageOf(Notes(log, parsed(t, "in -> out: at least once")), DifferingDuplicates)
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: got %q, want %q", test.steps, got, test.want)
		}
	}
}

func TestDuplicatesThatDifferInAFieldThatIsLeftOut(t *testing.T) {
	calm := play("ab", "A gets 01; A writes ab")
	rules, err := learned(t, ", at least once, ignoring value", calm, calm)
	log := play("ab", "A gets 01; A writes a; A dies; B gets 01; B writes ab")
	if got := messageOf(Judge(log, rules), DifferingDuplicates); err != nil || got != "" {
		t.Errorf("equal duplicates: %q, %v", got, err)
	}
	log.Stored[outTopic][1].Value = []byte("other")
	got := Judge(log, rules)
	if verdict(got) != "" || !strings.Contains(messageOf(got, DifferingDuplicates), `"other"`) {
		t.Errorf("duplicates that differ: %v", got)
	}
}

func messageOf(findings []Finding, name string) string {
	if i := slices.IndexFunc(findings, func(f Finding) bool { return f.Name == name }); i >= 0 {
		return findings[i].Message
	}
	return ""
}

func TestARunWithoutFaultsWaitsOnlyIfAResultMayCome(t *testing.T) {
	for steps, want := range map[string]int{
		"A gets 01; A writes ab; A commits 2":                         0,
		"A gets 01; A writes ab":                                      1,
		"A gets 01; A writes a; A commits 1":                          1,
		"A gets 01; A commits 2":                                      1,
		"A gets 01; A commits 2; A writes a":                          1,
		"A gets 0; A writes a; A gets 1; A commits 2":                 1,
		"A gets 01; A writes a; A commits 2; A writes b; A commits 2": 1,
	} {
		if got := MissingResults(play("ab", steps), parsed(t, "out: as without faults")); got != want {
			t.Errorf("%s: waits for %d results, want %d", steps, got, want)
		}
	}
}
