package checker_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// jepsenHistory reads lines of the form "process outcome function value". Each is one operation. It
// completes before the next one begins, unless the line ends with "&".
func jepsenHistory(t *testing.T, script string) *histories.History {
	var text, completions string
	for line := range strings.SplitSeq(script, "\n") {
		line, overlaps := strings.CutSuffix(line, " &")
		f := strings.SplitN(line, " ", 4)
		const op = "{:process %s, :type :%s, :f :%s, :value [%s]}\n"
		text += fmt.Sprintf(op, f[0], "invoke", f[2], f[3])
		if completions += fmt.Sprintf(op, f[0], f[1], f[2], f[3]); !overlaps {
			text, completions = text+completions, ""
		}
	}
	h, err := histories.Read(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestJepsen(t *testing.T) {
	datadriven.RunTest(t, "testdata/jepsen.txt", func(t *testing.T, d *datadriven.TestData) string {
		r := checker.Check(jepsenHistory(t, d.Input), nil, checker.Options{Thresholds: checker.Recorded()})
		lines := []string{string(r.Verdict)}
		for _, a := range r.Anomalies {
			lines = append(lines, fmt.Sprintf("%s: value %d at %d", a.Name, a.Value, a.Offset))
		}
		for _, a := range r.Allowed {
			lines = append(lines, fmt.Sprintf("allowed: %s", a.Name))
		}
		return strings.Join(append(lines, r.Reasons...), "\n")
	})
}

// What WriteEDN makes of a correct run passes by Jepsen's rules, without the fields that Jepsen ignores.
// With them, it converts back.
func TestWrittenForJepsen(t *testing.T) {
	ignored := regexp.MustCompile(`, :(kind|op) ".*`)
	for seed := range uint64(5) {
		plain, _ := generate(seed, shapes[2])
		transactional, _ := (&txnModel{onlyCommitted: true, trims: true}).run(seed, 10)
		for _, h := range []*histories.History{plain, transactional} {
			var text strings.Builder
			if err := h.WriteEDN(&text); err != nil {
				t.Fatal(err)
			}
			back, err := histories.Read(strings.NewReader(text.String()))
			if err != nil || !slices.EqualFunc(h.Events, back.Events, func(a, b histories.Event) bool { return a.Index == b.Index && a.Kind == b.Kind }) {
				t.Fatalf("seed %d does not convert back: %v", seed, err)
			}
			if h, err = histories.Read(strings.NewReader(ignored.ReplaceAllString(text.String(), "}"))); err != nil {
				t.Fatal(err)
			}
			if r := checker.Check(h, nil, checker.Options{}); r.Verdict != checker.Pass {
				t.Fatalf("seed %d: %s", seed, accountOf(t, h, &r))
			}
		}
	}
}
