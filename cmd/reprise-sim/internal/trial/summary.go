package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/checker"
)

// Summary is the result of a trial.
type Summary struct {
	// Err says why the trial was cut short or proves nothing. A failed seed is no such error.
	Err           error
	command, name string
	asked         int
	judged        bool
	took          time.Duration
	outcomes      []*Outcome
	// suggested has the rules that only warn.
	suggested []string
	// drawsFaults: the seeds choose faults. faultless: they have none, not even given ones.
	drawsFaults, faultless bool
}

// Summarize returns the summary of seeds that another command than exec has run. name says what it has tested.
func Summarize(command, name string, asked int, outcomes []*Outcome) *Summary {
	s := &Summary{command: command, name: name, asked: asked, judged: true, outcomes: outcomes}
	for _, o := range outcomes {
		s.took += time.Duration(o.WallMs) * time.Millisecond
	}
	return s
}

// conclude completes the summary. cause is why the trial has ended early, or nil.
func (s *Summary) conclude(cause error, took time.Duration) {
	slices.SortFunc(s.outcomes, func(a, b *Outcome) int { return cmp.Compare(a.Seed, b.Seed) })
	switch s.Err, s.took = cause, took; {
	case errors.Is(cause, context.Canceled):
		s.Err = fmt.Errorf("interrupted after %d of %s", len(s.outcomes), count(s.asked, "seed"))
	case s.count(checker.Weak) == s.asked:
		s.Err = errors.New("every seed was weak, so nothing is proved; give the program more work, or choose --faults that can hit it")
	case cause == nil:
		s.Err = s.requireOccasions()
	}
}

// Failed reports whether a seed has failed.
func (s *Summary) Failed() bool { return s.count(checker.Fail) > 0 }

func (s *Summary) count(verdict checker.Verdict) (n int) {
	for _, o := range s.outcomes {
		if o.Verdict == verdict {
			n++
		}
	}
	return n
}

// String returns the last lines of the output.
func (s *Summary) String() string {
	if len(s.outcomes) == 0 {
		return ""
	}
	warnings, unshown, missed, struck := notes{}, notes{}, notes{}, 0
	for _, o := range s.outcomes {
		struck += o.Struck
		unshown.add(o.Seed, o.Notes)
		if warnings.add(o.Seed, o.Warnings); o.Verdict == checker.Pass {
			missed.add(o.Seed, o.Missed)
		}
	}
	text := warnings.list("Warnings") + s.listRules()
	text += unshown.list("Not shown by seeds that passed") + missed.list("Planned for seeds that passed")
	text += fmt.Sprintf("\n%d of %s in %v: %d pass, %d weak, %d fail; %s struck\n", len(s.outcomes), count(s.asked, "seed"), s.took.Round(time.Second),
		s.count(checker.Pass), s.count(checker.Weak), s.count(checker.Fail), count(struck, "fault"))
	if !s.judged && !s.Failed() {
		text += unjudged + s.advice()
	}
	return text
}

// notes groups texts by what precedes their first colon.
type notes map[string]*note

// note is the first text of a group, and the seeds that have any.
type note struct {
	text  string
	seeds []uint64
}

func (n notes) add(seed uint64, texts []string) {
	for _, text := range texts {
		name, _, _ := strings.Cut(text, ":")
		if known := n[name]; known == nil {
			n[name] = &note{text, []uint64{seed}}
		} else if known.seeds[len(known.seeds)-1] != seed {
			known.seeds = append(known.seeds, seed)
		}
	}
}

func (n notes) list(heading string) string {
	if len(n) == 0 {
		return ""
	}
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(n)) {
		seeds := fmt.Sprint("seed ", n[name].seeds[0])
		if more := len(n[name].seeds) - 1; more > 0 {
			seeds += fmt.Sprintf(" and %d more", more)
		}
		lines = append(lines, seeds+": "+strings.ReplaceAll(n[name].text, "\n", "\n    "))
	}
	return "\n" + heading + ":\n" + indented(lines...)
}
