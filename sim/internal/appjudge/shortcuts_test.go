package appjudge

import (
	"testing"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

func TestExcusedByAnAbort(t *testing.T) {
	for steps, want := range map[string]bool{
		"A gets 01; A begins; A writes ab; A aborts; A gets 2; A writes c":  true,
		"A gets 01; A begins; A writes a; A aborts; A gets 2; A writes c":   false, // b is lost anyway
		"A gets 01; A begins; A writes ab; A aborts; A gets 2; A writes cc": false,
	} {
		log, rules := play("abc", steps), rulesOf("in -> out: once")
		if got := Excused(log, rules, log.Transactions); got != want || verdict(Judge(log, rules)) == "" {
			t.Errorf("%s: excused: %t; the findings afterwards: %v", steps, got, Judge(log, rules))
		}
	}
}

func TestMovedOffsets(t *testing.T) {
	// withValues gives the results of a script these values.
	withValues := func(input, steps string, values ...string) *applog.Log {
		log := play(input, steps)
		for i, r := range log.Stored[outTopic] {
			r.Value = []byte(values[i])
		}
		return log
	}
	calm := withValues("ab", "A gets 01; A writes ab; A commits 2", "2 pears at 0", "2 pears at 1")
	rules, err := learned(t, "", calm, calm)
	if err != nil {
		t.Fatal(err)
	}
	const skips = "A gets 02; A writes ab; A commits 3"
	for _, c := range []struct {
		input, steps string
		values       []string
		want         OffsetsRole
	}{
		{"aXb", skips, []string{"2 pears at 0", "2 pears at 2"}, OnlyOffsets},
		{"aXb", skips, []string{"2 pears at 0", "3 pears at 2"}, MaybeOffsets},
		{"aXb", skips, []string{"4 pears at 0", "2 pears at 2"}, MaybeOffsets},
		{"aXb", "A gets 02; A writes a; A commits 3", []string{"2 pears at 0"}, NotOffsets},
		{"aXb", "A gets 02; A writes aab; A commits 3", []string{"2 pears at 0", "2 pears at 0", "2 pears at 2"}, NotOffsets},
		{"aXb", "A gets 02; A writes abb; A commits 3", []string{"2 pears at 0", "2 pears at 2", "2 pears at 2"}, MaybeOffsets},
		{"aXb", "A gets 012; A writes ab; A commits 3", []string{"2 pears at 0", "2 pears at 2"}, NotOffsets},
		{"ab", "A gets 01; A writes ab; A commits 2", []string{"2 pears at 0", "2 pears at 2"}, NotOffsets},
	} {
		log := withValues(c.input, c.steps, c.values...)
		findings := Judge(log, rules)
		if verdict(findings) == "" || findings[0].Offsets != c.want || Excused(log, rules, nil) != (c.want == OnlyOffsets) {
			t.Errorf("%+v: got %+v", c, findings)
		}
	}
}
