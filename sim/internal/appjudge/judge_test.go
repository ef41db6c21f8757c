package appjudge

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

const (
	once    = "in -> out: once, in order"
	atLeast = "in -> out: at least once, in order"
	atMost  = "in -> out: at most once"
	outbox  = "in -> out: at least once, via outbox"
	alone   = "out: once, in order"
)

func rulesOf(text string) []Rule {
	if text == "" {
		return nil
	}
	rule, err := ParseRule(text)
	if err != nil {
		panic(err)
	}
	return []Rule{rule}
}

func TestRightPrograms(t *testing.T) {
	for _, test := range [][3]string{
		{once, "aba", "A gets 012; A writes aba; A commits 3"},
		{once, "ab", "A gets 01; A begins; A writes ab; A dies; A aborts; B gets 01; B begins; B writes ab; B ends 2"},
		{once, "Aa", "A gets 1; A writes a; A commits 2"},
		{once, "a", "Z gets 0; Z commits 1; A gets 0; A writes a; A commits 1"},
		{once, "a", "A gets 0; A writes xa"},
		{once, "aa", "A gets 0; A rejoins; B gets 0; A gets 1; A writes a; B writes a"},
		{atLeast, "aba", "A gets 012; A writes a; A dies; B gets 012; B writes aba; B commits 3"},
		{atLeast, "ab", "A gets 01; A is-expelled; B gets 01; B writes ab; B commits 2; A writes a; A retries a"},
		{atLeast, "a", "A gets 0; A writes a; A dies; B gets 0; B commits 1; B writes a"},
		{outbox, "ab", "A gets 01; A commits 2; A writes a; A dies; B writes ab"},
		{atMost, "ab", "A gets 01; A commits 2; A writes a; A dies"},
		{alone, "", "A fails a; A retries a; A fails b; A dies"},
	} {
		log, rules := play(test[1], test[2]), rulesOf(test[0])
		if findings := Judge(log, rules); len(findings) > 0 || MissingResults(log, rules) > 0 {
			t.Errorf("%q: results are missed, or there are findings: %v", test, findings)
		}
	}
}

var wrongPrograms = []struct{ rule, input, steps, name, says string }{
	{atLeast, "ab", "A gets 01; A commits 1; A writes a; A commits 2; A dies", LostResult, "commit before the work: A"},
	{atLeast, "a", "A gets 0; A commits 1; A dies", LostResult, `"a" (in/0 offset 0, value "in") has no result in out`},
	{atLeast, "aaa", "A gets 012; A writes a; A commits 2; A dies; B gets 2; B writes a", LostResult, "in/0 offset 1"},
	{atLeast, "aa", "A gets 0; A writes aa; A gets 1; A commits 2; A dies", LostResult, "in/0 offset 1"},
	{atLeast, "ab", "A gets 01; A writes b; A commits 2; A dies", LostResult, "past unfinished work"},
	{atLeast, "ab", "A gets 01; A writes a; A stops; A commits 2; A exits", LostResult, "no flush at shutdown"},
	{atLeast, "ab", "A gets 01; A writes a; A stops; A commits 2; A dies", LostResult, "no flush at shutdown"},
	{atLeast, "ab", "A gets 01; A fails a; A writes b; A commits 2", LostResult, "ignored produce error"},
	{atLeast, "ab", "B gets 0; A gets 01; A is-denied ab; A commits 2; A dies; B writes a", LostResult, "ignored produce error"},
	{atLeast, "a", "B gets 0; A gets 0; A is-denied a; A commits 1; B writes a", EarlyCommit, "ignored produce error"},
	// The client fails the queued result of a together with b, so only the denial of b reaches a node.
	{atLeast, "ab", "A gets 01; A is-denied b; A commits 1; A idles", LostResult, "ignored produce error"},
	{atLeast, "ab", "A gets 01; A is-denied b; A commits 1; A dies", LostResult, "ignored produce error"},
	{atLeast, "ab", "A gets 01; A is-denied b; A writes b; A commits 2; A idles", LostResult, "dropped record"},
	{atLeast, "ab", "A gets 01; A commits 1; A is-denied b; A idles", LostResult, "dropped record"},
	{atLeast, "ab", "A gets 1; A is-denied b; A gets 0; A commits 1; A idles", LostResult, "dropped record"},
	{atLeast, "a", "B gets 0; A gets 0; A commits 1; A is-denied a; B writes a", EarlyCommit, "commit before the work"},
	{atLeast, "a", "B gets 0; A gets 0; A is-redirected a; A commits 1; B writes a", EarlyCommit, "commit before the work"},
	{atLeast, "ab", "A gets 0; A commits 1; A is-denied a; A gets 1; A writes b; A commits 2", LostResult, "commit before the work"},
	{atLeast, "ab", "A gets 01; A writes b; A commits 2; A idles; A dies", LostResult, "dropped record"},
	{atLeast, "ab", "A forgoes-acks; A gets 01; A writes b; A commits 2", LostResult, "acks=0"},
	{atLeast, "ab", "A gets 0; A dies; B jumps 1; B gets 1; B writes b; B commits 2", LostResult, "latest offset: B"},
	{outbox, "ab", "A gets 01; A commits 2; A writes a; A dies", LostResult, "lost in the outbox"},
	{atLeast, "a", "A gets 0; A commits 1; A writes a", EarlyCommit, "', via outbox'"},
	{atLeast, "a", "A jumps 1", LostResult, "latest offset"},
	{once, "ab", "A gets 01; A begins; A writes a; A aborts; A begins; A writes b; A ends 2", LostResult, "no rewind"},
	{once, "ab", "A gets 01; A commits 2; A writes ab", EarlyCommit, "(and 1 more)\ncause: commit before the work"},
	{"in -> out: once", "ab", "A gets 01; A writes b; A commits 2; A writes a", EarlyCommit, "past unfinished work"},
	{once, "a", "A gets 0; A begins; A writes a; A commits 1; A ends", EarlyCommit, "outside the transaction"},
	{once, "a", "A gets 0; A writes a; A retries a", DoubleResult, "without idempotence"},
	{once, "a", "A gets 0; A writes aa", DoubleResult, "repeated send"},
	{once, "a", "A gets 0; A writes a; A dies; A is-expelled; B gets 0; B writes a", DoubleResult, "after a crash: A"},
	{once, "a", "A gets 0; A writes a; A stops; A exits; B gets 0; B writes a", DoubleResult, "after a shutdown"},
	{once, "a", "A gets 0; A writes a; A rejoins; A gets 0; A writes a", DoubleResult, "redelivery after a rebalance"},
	{once, "a", "A gets 0; A writes a; A commits 1; B gets 0; B writes a", DoubleResult, "of a committed record"},
	{once, "a", "A gets 0; A writes a; Z gets 0; Z writes a", DoubleResult, "no common group"},
	{once, "a", "A gets 0; A is-expelled; B gets 0; B writes a; A writes a", DoubleResult, "zombie writer: A"},
	{once, "a", "A gets 0; A begins; A writes a; A is-expelled; B gets 0; B writes a; A ends 1", DoubleResult, "zombie writer: A"},
	{once, "a", "A gets 0; A is-expelled; B gets 0; B writes a; A rejoins; A writes a", DoubleResult, "state kept"},
	{once, "a", "A names-member; A gets 0; A is-expelled; B gets 0; B writes a; A begins; A writes a; A ends 1", DoubleResult, "state kept across a rebalance: A"},
	{once, "a", "A names-member; A gets 0; A is-expelled; B gets 0; B writes a; A writes a", DoubleResult, "zombie writer: A"},
	{once, "a", "A names-member; A gets 0; A begins; A writes a; A stages 1; A is-expelled; B gets 0; A ends; B writes a", DoubleResult, "read during a transaction"},
	{once, "a", "A is-expelled; A gets 0; B gets 0; B begins; B writes a; B ends 1; A owns; A writes a", DoubleResult, "state kept across a rebalance: A"},
	{once, "a", "A gets 0; A rejoins; A gets 0; A writes aa", DoubleResult, "state kept"},
	{once, "abc", "A gets 0; A is-expelled; B gets 012; B writes abc; B commits 3; A writes a; A commits 1; B gets 12; B writes bc", DoubleResult, "zombie"},
	{atLeast, "Aa", "A gets 01; A writes aa", AbortedResult, "read_committed"},
	{atMost, "A", "A gets 0; A writes a", AbortedResult, "in/0 offset 0"},
	{atLeast, "ab", "A gets 01; A writes ba", ReorderedResult, "out of order"},
	{atLeast, "ab", "A gets 01; A fails a; A writes b; A retries a", ReorderedResult, "overtook"},
	{atLeast, "ab", "A gets 01; A writes a; A commits 1", NotProcessed, "A fetched the record"},
	{atLeast, "ab", "A gets 0; A writes a", NotProcessed, "A has the partition"},
	{atLeast, "a", "A gets 0; A begins; A writes a", NotProcessed, "open transaction"},
	{once, "a", "A gets 0; A writes x; A commits 1", NothingMatches, `has key "a"; "x" (out/0 offset 0`},
	{"in -> typo: once", "a", "A gets 0; A writes a", NothingMatches, "to typo; topics with records: in, out"},
	{"in -> out: once by header id", "a", "A gets 0; A writes a", NothingMatches, "has no header id"},
	{alone, "", "A writes a; A retries a", DoubleResult, "without idempotence"},
	{alone, "", "A writes a; A dies; B writes a", DoubleResult, "after a restart"},
	{alone, "", "A fails a; A exits", LostResult, "ignored produce error"},
	{alone, "", "A fails a; A writes b; A retries a", ReorderedResult, "overtook"},
	{once, "a_", "A gets 01; A writes a", Unjudged, "has no key"},
	{"", "", "A writes a; A retries a", StoredTwice, "again at out/0 offset 1"},
	{"", "A", "A gets 0", AbortedRead, "read_committed"},
	{"", "ab", "A gets 0; A commits 2", OffsetsSkipped, "in/0 offset 1"},
	{"", "", "A is-expelled; A writes a", ZombieWrite, `group "g"`},
	{"", "ab", "A gets 0; A idles", StalledGroup, "in/0 offset 1"},
	{"", "", "A begins; A exits; A aborts", OpenTransaction, "A neither"},
}

func TestWrongPrograms(t *testing.T) {
	for _, test := range wrongPrograms {
		findings := Judge(play(test.input, test.steps), rulesOf(test.rule))
		warning := test.rule == "" || test.name == Unjudged
		if len(findings) == 0 || findings[0].Name != test.name || findings[0].Warning != warning || !strings.Contains(findings[0].String(), test.says) {
			t.Errorf("%+v: got %v", test, findings)
		}
	}
}

func TestSkippedTombstoneIsNamed(t *testing.T) {
	log := play("aa", "A gets 01; A writes a; A commits 2; A dies")
	log.Stored[inTopic][1].Value = nil
	if f := Judge(log, rulesOf(atLeast)); len(f) != 1 || f[0].Fix != skippedTombstone.fix {
		t.Errorf("got %v", f)
	}
}

func TestUpstream(t *testing.T) {
	log := play("a", "A gets 0; A writes a; B writes a")
	*log.Events[0].By = applog.Instance{Process: "source"}
	for other, want := range map[string]string{alone: "[[source]]", "out -> last: once": "[[source] [A B]]", "out -> in: once": "[]"} {
		if got := fmt.Sprint(Upstream(log, append(rulesOf(other), rulesOf(once)...))); got != want {
			t.Errorf("with %q: %s, want %s", other, got, want)
		}
	}
}

func TestNoWarningRepeatsTheFailure(t *testing.T) {
	if f := Judge(play("", "A writes a; A retries a"), rulesOf(alone)); len(f) != 1 {
		t.Errorf("got %v", f)
	}
}

func TestTruncatedAccountPassesNoRule(t *testing.T) {
	log := play("a", "A gets 0; A writes a")
	log.Truncated = true
	if f := Judge(log, rulesOf(once)); len(f) != 1 || f[0].Name != TooLarge || f[0].Warning {
		t.Errorf("got %v", f)
	}
}

// A worker that commits after its writes is right, however keys repeat and wherever it dies.
func TestCrashesOfARightWorker(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		input, steps := rapid.StringMatching("[abc]{9}").Draw(t, "input"), ""
		for nth, committed := 0, 0; committed < len(input); nth++ {
			from, least := committed, min(max(committed, nth-3), len(input))
			fetched := rapid.IntRange(max(least, from+1), len(input)).Draw(t, "fetched")
			written := rapid.IntRange(max(least, from+1), fetched).Draw(t, "written")
			committed = rapid.IntRange(least, written).Draw(t, "committed")
			life := fmt.Sprintf(";P gets %s;P writes %s;P commits %d;P dies", "012345678"[from:fetched], input[from:written], committed)
			steps += strings.ReplaceAll(life, "P", fmt.Sprint("P", nth))
		}
		if findings := Judge(play(input, steps[1:]), rulesOf(atLeast)); len(findings) > 0 {
			t.Fatalf("%s: %v", steps, findings)
		}
	})
}

// Whatever a program does, each finding is complete.
func TestArbitraryPrograms(t *testing.T) {
	const step = `[ABZ] (gets [0-3]{1,4}|(writes|fails|retries) [ab]{1,3}|(commits|jumps) [1-4]|begins|stops|exits|dies|idles|is-expelled|rejoins)`
	rapid.Check(t, func(t *rapid.T) {
		steps := rapid.SliceOfN(rapid.StringMatching(step), 12, 30).Draw(t, "steps")
		log := play(rapid.StringMatching("[abA_]{4}").Draw(t, "input"), strings.Join(steps, ";"))
		for _, f := range Judge(log, append(rulesOf(once), rulesOf(alone)...)) {
			if f.Message == "" || f.Cause == "" || f.Fix == "" || strings.Contains(f.Cause, "{}") {
				t.Fatalf("%#v", f)
			}
		}
	})
}

// One key for all records is the worst case of the pairing.
func BenchmarkJudge(b *testing.B) {
	keys := strings.Repeat("a", 100_000)
	log := play(keys, "A writes "+keys)
	for b.Loop() {
		Judge(log, rulesOf(once))
	}
}
