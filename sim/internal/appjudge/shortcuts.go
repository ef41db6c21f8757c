package appjudge

import (
	"regexp"
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/internal/baseline"
)

// The names of two warnings that come from the run.
const (
	FailsWithShortcut = "fails-with-shortcut"
	FailedProbe       = "failed-probe"
)

// OffsetsRole says how far a finding is due to the test's own aborted input, which moves the offsets of a feed.
type OffsetsRole int

const (
	// NotOffsets: other offsets cannot explain the finding.
	NotOffsets OffsetsRole = iota
	// MaybeOffsets: the results are complete, but have other contents than without faults.
	MaybeOffsets
	// OnlyOffsets: the results differ only in numbers that are the moved offsets.
	OnlyOffsets
)

var movedOffsets = cause{
	"aborted input has moved the offsets of the feed, and the results contain those offsets",
	"leave the field with the offset out of the comparison, by ending the rule with ', ignoring FIELD'",
}

// Excused reports whether a run would have kept all rules if the given transactions had been committed, and if
// aborted input had moved no offsets.
func Excused(log *applog.Log, rules []Rule, aborted []*applog.Transaction) bool {
	for _, t := range aborted {
		t.Committed = true
	}
	findings := Judge(log, rules)
	for _, t := range aborted {
		t.Committed = false
	}
	return !slices.ContainsFunc(findings, func(f Finding) bool { return f.BreaksRule() && f.Offsets != OnlyOffsets })
}

// BreaksRule reports whether the finding is a broken rule. That rule may be one which only warns.
func (f Finding) BreaksRule() bool { return !f.Note && slices.Contains(gravity, f.Name) }

// blameOffsets completes a comparison's finding with the role of moved offsets.
func (c *comparison) blameOffsets(f *Finding) {
	// A loss or a duplicate is the program's own, even if a gap in the offsets has provoked it.
	if len(c.Missing) == 0 || len(c.Foreign) < len(c.Missing) || len(c.Repeated) > 0 {
		return
	}
	usual := c.usualOffsets()
	if len(usual) == 0 {
		return
	}
	f.Offsets = MaybeOffsets
	if c.differsOnlyIn(usual) {
		f.Offsets, f.Culprit = OnlyOffsets, nil
		f.Cause, f.Fix = movedOffsets.text, movedOffsets.fix
	}
}

// usualOffsets returns, for each offset that aborted input has moved, the offsets that its records have without
// faults. It returns nothing if the program has read aborted records, which is a better explanation.
func (v *evidence) usualOffsets() map[api.Offset][]api.Offset {
	usual := map[api.Offset][]api.Offset{}
	for _, p := range v.partitions {
		next := api.Offset(0)
		for _, r := range v.Stored[p] {
			if !writer(r).Harness {
				break
			}
			if !r.Visible() && len(r.Deliveries) > 0 {
				return nil
			}
			if !r.Visible() {
				continue
			}
			if r.Offset != next && !slices.Contains(usual[r.Offset], next) {
				usual[r.Offset] = append(usual[r.Offset], next)
			}
			next++
		}
	}
	return usual
}

// differsOnlyIn reports whether the results equal those without faults once their moved offsets are moved back.
func (c *comparison) differsOnlyIn(usual map[api.Offset][]api.Offset) bool {
	missing := map[baseline.Content]bool{}
	for _, i := range c.Missing {
		missing[c.base.Content(c.base.Results[i])] = true
	}
	views := c.views(c.results)
	for _, i := range c.Foreign {
		guesses := movedBack(views[i], usual)
		at := slices.IndexFunc(guesses, func(r baseline.Result) bool { return missing[c.base.Content(r)] })
		if at < 0 {
			return false
		}
		views[i] = guesses[at]
	}
	d := c.base.Compare(views)
	return len(d.Missing) == 0 && (!c.AtMostOnce || len(d.Repeated) == 0)
}

var digits = regexp.MustCompile(`\d+`)

// maxGuesses bounds the work for a result with many numbers.
const maxGuesses = 64

// movedBack returns what a result may have been without faults. A number in it may equal an offset by chance, so
// each guess changes one number, or all that equal it.
func movedBack(r baseline.Result, usual map[api.Offset][]api.Offset) (guesses []baseline.Result) {
	numbers := slices.Concat(digits.FindAll(r.Key, -1), digits.FindAll(r.Value, -1))
	for i, number := range numbers {
		offset, err := strconv.ParseInt(string(number), 10, 64)
		if err != nil {
			continue
		}
		for _, former := range usual[api.Offset(offset)] {
			if len(guesses) >= maxGuesses {
				return guesses
			}
			guesses = append(guesses,
				replaceNumbers(r, former, func(at int) bool { return at == i }),
				replaceNumbers(r, former, func(at int) bool { return slices.Equal(numbers[at], number) }))
		}
	}
	return guesses
}

// replaceNumbers puts an offset in the place of the chosen numbers of a result, which it counts from the key on.
func replaceNumbers(r baseline.Result, offset api.Offset, chosen func(at int) bool) baseline.Result {
	at := -1
	replace := func(number []byte) []byte {
		at++
		if chosen(at) {
			return strconv.AppendInt(nil, int64(offset), 10)
		}
		return number
	}
	for _, part := range []*[]byte{&r.Key, &r.Value} {
		if len(*part) > 0 { // an empty part must not become a null one
			*part = digits.ReplaceAllFunc(*part, replace)
		}
	}
	return r
}
