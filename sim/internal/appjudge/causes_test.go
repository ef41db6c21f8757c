package appjudge

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

const (
	anyOrder = "in -> out: at least once"
	// retried hands a to a retry topic, and finishes b.
	retried = "A owns - retry; A gets 01; A writes a retry; A writes b; A commits 2; A gets 0 retry; "
)

func TestNotesOfRightPrograms(t *testing.T) {
	for _, test := range []struct{ rule, input, steps, says string }{
		{once, "ab", "A gets 01; A writes ab; A commits 2", "[]"},
		{once, "a", "A owns - state; A gets 0; A writes a state; A writes a; A commits 1; A idles", "[]"},
		{once, "a", "A owns - changelog; A gets 0; A writes aa changelog; A commits 1 changelog; A writes a; A commits 1; A idles", "[]"},
		{atLeast, "a", "A gets 0; A is-expelled; A writes a changelog; A writes a; A commits 1", "[]"},
		{"", "", "A owns - retry; A is-expelled - retry; A writes a", "[]"},
		{"", "", "A owns - retry; A writes ab retry; A gets 0 retry; A idles", "[]"},
		{anyOrder, "ab", retried + "A writes a", "1 of 2 records of in counted as safe in retry"},
		{once, "a", "A gets 0; A begins; A writes a state; A ends 1; A begins; A writes a; A ends", "safe in state"},
		{once, "ab", "A gets 01; A writes x changelog; A commits 2; A writes ab", "2 of 2 records"},
		{once, "a", "A gets 0; A writes x asks; A commits 1; B gets 0 asks; B writes x answers; A gets 0 answers; A writes a", "safe in asks"},
		{once, "ab", "A gets 01; A writes ab; A commits 1", "1 of 2 records of in were never committed"},
		{outbox, "a", "A gets 0; A commits 1; A writes a", "through an outbox"},
		{"", "a", "A gets 0; A commits 1", "no rule pairs the records of in"},
		{atLeast, "aa", "A gets 01; A writes a; A dies; B gets 01; B writes aa", `2 records have the key "a"`},
		{atMost, "ab", "A gets 01; A writes a", "1 of 2 records of in have no result"},
		{"in -> out, other: at least once, in order", "a", "A gets 0; A writes a; A writes a other", "several partitions"},
	} {
		log, rules := play(test.input, test.steps), rulesOf(test.rule)
		if findings, notes := Judge(log, rules), Notes(log, rules); len(findings) > 0 || !strings.Contains(fmt.Sprint(notes), test.says) {
			t.Errorf("%+v: got %v and the notes %v", test, findings, notes)
		}
	}
}

func TestCausesFollowTheWire(t *testing.T) {
	for _, test := range []struct{ rule, input, steps, name, says string }{
		{anyOrder, "ab", "A gets 01; A writes a retry; A commits 2; A gets 0 retry; A writes ab", EarlyCommit, `"b" (in/0`},
		{once, "a", "A gets 0; A commits 1; A writes a retry; A gets 0 retry; A writes a", EarlyCommit, "before the work"},
		{once, "a", "A gets 0; A commits 1; A writes a changelog; A writes a", EarlyCommit, "before the work"},
		{once, "a", "A gets 0; A writes a audit; Z gets 0 audit; A commits 1; A writes a", EarlyCommit, "before the work"},
		{once, "a", "A gets 0; A begins; A ends 1; A begins; A writes a; A ends", EarlyCommit, "result outside"},
		{once, "ab", "A gets 01; A begins; A writes a; A ends 2; A dies", LostResult, "result outside"},
		{once, "ab", "A gets 01; A writes ab audit; A writes a; A commits 2; A dies", LostResult, "before the work"},
		{anyOrder, "ab", retried + "A idles", NotProcessed, "A fetched the record"},
		{anyOrder, "ab", retried + "A commits 1 retry; A dies", LostResult, "passed through retry"},
		{anyOrder, "ab", retried + "A fails a; A writes a in-dlt; A gets 0 in-dlt", LostResult, "add in-dlt to the rule"},
		{once, "ab", retried + "A writes a; A dies; B gets 0 retry; B writes a", DoubleResult, "after a crash: A"},
		{once, "a", "A gets 0; A writes a retry; A dies; B gets 0; B writes a retry; B gets 01 retry; B writes aa", DoubleResult, "after a crash: A"},
		{once, "a", "A gets 00; A writes aa", DoubleResult, "fetched twice"},
		{once, "a", "A gets 0; A writes a; A commits 1; A gets 0; A writes a", DoubleResult, "fetched twice"},
		{once, "a", "A gets 0; A begins; A writes a; A ends; A dies; B gets 0; B writes a", DoubleResult, "without any offsets"},
		{once, "ab", "A gets 01; A begins; A writes ab; A ends 1; A dies; B gets 1; B writes b", DoubleResult, "wrong offsets"},
		{alone, "", "A writes a; B writes a", DoubleResult, "two writers"},
		{once, "ab", "A gets 01; A writes a; A dies; B idles", NotProcessed, "B has the partition"},
		{once, "ab", "A gets 0; A writes a; A is-expelled", NotProcessed, "A lost the partition"},
		{once, "a", "B idles; A is-expelled; A waits-for AB", NotProcessed, "B does not join"},
		{once, "a", "C idles; B waits-for BC; A is-expelled; A waits-for BC", NotProcessed, "C does not join"},
		{once, "a", "B dies; A is-expelled; A waits-for B", NotProcessed, "A lost the partition"},
		{once, "a", "A gets 0; A idles", NotProcessed, "A fetched the record"},
		{once, "ab", "A gets 0; A writes a; A exits", NotProcessed, "early exit: A"},
		{"", "", "A owns - retry; A writes ab retry; A gets 0 retry; A commits 1 retry; A idles", StalledGroup, "retry/0 offset 1"},
		{atLeast, "aaa", "A gets 012; A writes aaaa; A commits 3", SurplusResults, "4 results for 3 inputs"},
	} {
		f := Judge(play(test.input, test.steps), rulesOf(test.rule))
		if len(f) == 0 || f[0].Name != test.name || !strings.Contains(f[0].String(), test.says) {
			t.Errorf("%+v: got %v", test, f)
		}
	}
}

func TestOvertakenCommitIsBlamedByItsRequest(t *testing.T) {
	log := play("a", "A gets 0; A begins; A writes a; A ends; A commits 1")
	request := log.Transactions[0].Begin
	last(log.Events).Request = request
	if f := Judge(log, rulesOf(once)); len(f) != 1 || f[0].Culprit != request || request.Kind != applog.CommitSent {
		t.Errorf("got %v", f)
	}
}
