package simtest

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/internal/appjudge"
)

func TestCrossCheck(t *testing.T) {
	// Each word stands for a run. The first is the seed's first run, and the others answer the calls in turn.
	runs := map[string]outcome{
		"passes":    {},
		"idles":     {tally: tally{planned: Kill}},
		"fails":     {name: appjudge.LostResult},
		"doubtful":  {name: appjudge.LostResult, suspicion: suspicion{kinds: earlyAbort}},
		"explained": {name: appjudge.LostResult, suspicion: suspicion{kinds: earlyAbort, proven: true}},
		"moved":     {name: appjudge.WrongResult, suspicion: suspicion{kinds: movedOffsets, proven: true}},
		"warns":     {findings: []appjudge.Finding{{Name: appjudge.LostResult, Warning: true}}, suspicion: suspicion{kinds: earlyAbort, proven: true}},
		"remarks":   {findings: []appjudge.Finding{{Name: appjudge.DoubleResult, Warning: true}}},
		"stopped":   {name: interrupted},
	}
	const with, without, neither = shortcut(0), earlyAbort, earlyAbort | movedOffsets
	for _, c := range []struct {
		runs    string
		avoided []shortcut
		// decides is the index of the run that counts.
		decides int
		says    string
	}{
		{"passes", nil, 0, ""},
		{"fails", nil, 0, ""},
		{"explained passes", []shortcut{without}, 1, "That explains its lost-result"},
		{"warns passes", []shortcut{without}, 1, "That explains its lost-result"},
		{"explained fails", []shortcut{without}, 1, "has a finding too"},
		{"explained moved passes", []shortcut{without, neither}, 2, "That explains its wrong-result"},
		{"explained stopped", []shortcut{without}, 1, ""},
		{"doubtful idles", []shortcut{without}, 0, "did not get as far"},
		{"doubtful passes passes", []shortcut{without, with}, 0, "depends on timing"},
		{"doubtful passes fails", []shortcut{without, with}, 0, "cannot explain it"},
		{"doubtful remarks passes", []shortcut{without, with}, 0, "depends on timing"},
		{"doubtful moved passes passes", []shortcut{without, neither, with}, 0, "depends on timing"},
		{"doubtful passes doubtful passes passes", []shortcut{without, with, without, with}, 0, "--full-timeouts"},
		{"doubtful passes doubtful fails", []shortcut{without, with, without}, 3, "has a finding too"},
		{"doubtful passes doubtful passes doubtful passes", []shortcut{without, with, without, with, without}, 5, "3 of 3 runs"},
	} {
		var made []*outcome
		var avoided []shortcut
		next := func(without shortcut) *outcome {
			word := strings.Fields(c.runs)[len(made)]
			o := runs[word]
			o.avoided = without
			if word != "idles" {
				o.tally.struck = Kill
			}
			made = append(made, &o)
			return &o
		}
		got := crossCheck(next(0), func(without shortcut) *outcome {
			avoided = append(avoided, without)
			return next(without)
		})
		if slices.Index(made, got) != c.decides || !slices.Equal(avoided, c.avoided) || !strings.Contains(got.shortcut, c.says) {
			t.Errorf("%s: run %d decides, after repeats that avoid %v: %q", c.runs, slices.Index(made, got), avoided, got.shortcut)
		}
		if warns := len(got.warnings) > 0; warns != (c.says == "3 of 3 runs") {
			t.Errorf("%s: the warnings are %q", c.runs, got.warnings)
		}
	}
}
