package appjudge

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// playWithRows ends a script with a table "db" that has the given lines.
func playWithRows(input, steps string, lines ...string) *applog.Log {
	log := play(input, steps)
	log.List("db", nil)
	log.List("db", lines)
	return log
}

func TestRulesWithRows(t *testing.T) {
	const sink, source = "in -> db: once", "db -> out: once"
	for _, test := range []struct{ rule, input, steps, rows, name, cause string }{
		{sink, "aba", "A gets 012; A commits 3", "baax", "", ""},
		{"in -> db: at least once", "a", "A gets 0; A dies; B gets 0; B commits 1", "aa", "", ""},
		{"in -> db: at most once", "ab", "A gets 01; A commits 2", "b", "", ""},
		{"in -> db, out: once", "ab", "A gets 01; A writes a; A commits 2", "b", "", ""},
		{source, "", "A writes ab", "ba", "", ""},

		{sink, "ab", "A gets 01; A commits 2; A dies", "a", LostResult, "commit before the work: A"},
		{sink, "ab", "A gets 01; A stops; A commits 2; A exits", "a", LostResult, "no flush at shutdown"},
		{sink, "ab", "A gets 01; A is-cut-off; A reconnects; A commits 2", "b", LostResult, "commit after a failed call"},
		{sink, "ab", "A is-cut-off; A gets 01; A commits 2", "a", LostResult, "commit after a failed call"},
		{sink, "ab", "A is-cut-off; A reconnects; A gets 01; A commits 2", "a", LostResult, "commit without a row"},
		{sink, "ab", "A gets 01; A is-cut-off; A reconnects; A commits 2; A dies", "a", LostResult, "commit without a row"},
		{sink, "abcd", "A gets 0123; A commits 4; A dies", "b", LostResult, "commit without a row"},
		{sink, "ab", "A gets 01; A commits 2; Z gets 01; Z commits 2; Z dies", "a", LostResult, ""},
		{sink, "aa", "A gets 01; A commits 2; A dies", "a", LostResult, ""},
		{sink, "ab", "A jumps 1; A gets 1; A commits 2", "b", LostResult, "start at the latest offset"},
		{sink, "ab", "A gets 01; A commits 1", "a", NotProcessed, "stalled consumer"},
		{sink, "a", "A gets 0; A commits 1", "", NothingMatches, "nothing was written to db"},
		{sink, "a", "A gets 0; A misses-answer; A dies; B gets 0; B commits 1", "aa", DoubleResult, "redelivery: B"},
		{sink, "a", "A gets 0; A misses-answer; A reconnects; A commits 1", "aa", DoubleResult, "retry of a call"},
		{sink, "a", "A gets 0; A misses-answer; A reconnects; A dies; B gets 0", "aa", DoubleResult, ""},
		{sink, "a", "A gets 0; A commits 1", "aa", DoubleResult, "repeated write"},
		{sink, "Aa", "A gets 01; A commits 2", "aa", AbortedResult, "uncommitted read"},
		{sink + ", in order", "ab", "A gets 01; A commits 2", "ba", ReorderedResult, ""},
		{"db: once", "", "A idles", "aa", DoubleResult, ""},
		{source, "", "A writes a; A dies", "ab", LostResult, "accepted but not sent"},
		{source, "", "A writes a; A fails b; A dies", "ab", LostResult, "accepted but not acknowledged"},
		{source, "", "A fails b; A writes a; A dies", "ab", LostResult, "ignored produce error"},
		{source, "", "A fails b; A writes a", "ab", LostResult, "ignored produce error"},
		{source, "", "A writes a; A is-denied b; A idles; A stops", "abc", NotProcessed, "halt at an error: A"},
		{source, "", "A writes a; A is-cut-off; A idles; A stops", "ab", NotProcessed, "halt at an error: A"},
		{source, "", "A writes a; A begins; A writes bc; A aborts; A idles; A stops", "abc", NotProcessed, "halt at an error: A"},
		{source, "", "A begins; A writes b; A aborts; A writes a; A is-denied c; A idles; A stops", "abc", LostResult, ""},
		{source, "", "A is-denied b; A writes a; A idles; A stops", "ab", LostResult, "ignored produce error"},
		{source, "", "A fails b; A writes a; A is-denied c; A idles; A stops", "abc", LostResult, "ignored produce error"},
		{source, "", "A writes a; A dies; B writes a", "a", DoubleResult, "repeat after a restart"},
	} {
		var got Finding
		if all := Judge(playWithRows(test.input, test.steps, strings.Split(test.rows, "")...), rulesOf(test.rule)); len(all) > 0 && !all[0].Note {
			got = all[0]
		}
		if got.Name != test.name || !strings.HasPrefix(got.Cause, test.cause) || test.cause == "" && got.Cause != "" {
			t.Errorf("%+v: got %s: %v", test, got.Name, got)
		}
	}
}

func TestColumnsOfRows(t *testing.T) {
	for line, want := range map[string][2]string{
		" a\r": {"a", "a"}, "a | b|c": {"a", "b|c"}, "a|b\tc": {"a|b", "c"}, `{"id": "a|b"}`: {"", `{"id": "a|b"}`},
	} {
		r := playWithRows("", "A idles", line).Tables["db"].Last.Records[0]
		if got := [2]string{string(r.Key), string(r.Value)}; got != want {
			t.Errorf("%q has the key and value %q, want %q", line, got, want)
		}
	}
}

func TestRowsThatNeverChangeGetANote(t *testing.T) {
	for initial, want := range map[string]int{"0": 0, "200": 1} {
		log := play("", "A idles")
		log.List("count", []string{initial})
		log.List("count", []string{"200"})
		if notes := Notes(log, nil); len(notes) != want {
			t.Errorf("with the initial row %q: %v", initial, notes)
		}
	}
}

func TestRowsOfAnEarlierRunAreRefused(t *testing.T) {
	for initial, refused := range map[string]bool{"a": true, "heading": false} {
		log := play("a", "A gets 0; A commits 1")
		log.List("db", []string{initial})
		log.List("db", []string{"heading", "a"})
		if err := Leftover(log, rulesOf("in -> db: once")); (err != nil) != refused {
			t.Errorf("with the initial row %q: %v", initial, err)
		}
	}
}

func TestUpdatedRowsOfAnEarlierRunAreRefused(t *testing.T) {
	calm := []*applog.Log{playWithRows("", "A idles", "a|paid|1", "b|paid|2"), playWithRows("", "A idles", "a|paid|3", "b|paid|4")}
	rules, _, err := Learn(calm, rulesOf("db: as without faults"))
	if err != nil {
		t.Fatal(err)
	}
	for initial, refused := range map[string]bool{"b|paid|4 a|paid|3": true, "a|open|0 b|open|0": false, "": false} {
		log := play("", "A idles")
		log.List("db", strings.Fields(initial))
		log.List("db", []string{"a|paid|5", "b|paid|4"})
		if err := Leftover(log, rules); (err != nil) != refused {
			t.Errorf("with the initial rows %q: %v", initial, err)
		}
	}
}

func TestLastValuesNeedKeysAndValues(t *testing.T) {
	calm := []*applog.Log{
		playWithRows("", "A idles", `{"id":"a","n":1}`, `{"id":"b","n":5}`),
		playWithRows("", "A idles", `{"id":"a","n":2}`, `{"id":"b","n":5}`),
	}
	for by, want := range map[string]string{"": "have no key", "by field name": "have no field name", "by field $.id": `differ in "value.n"`} {
		if _, _, err := Learn(calm, rulesOf("db: as without faults, last value "+by)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q gives %v, want %q", by, err, want)
		}
	}
}
