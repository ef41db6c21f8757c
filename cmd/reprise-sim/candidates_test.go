package main

import (
	"math"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

func TestCandidatesGiveEachSeedOnce(t *testing.T) {
	const first, last = math.MaxUint64 - 9, math.MaxUint64
	c, l := candidates{next: first, last: last}, newLedger()
	got := slices.Concat(c.take(4, l), c.take(4, l), c.take(4, l), c.take(4, l))
	slices.Sort(got)
	if want := slices.Collect(seedRange(first, last)); len(got) != 10 || !slices.Equal(got, want) {
		t.Errorf("got the seeds %v, want %v", got, want)
	}
}

func TestCandidatesWithWhatIsMissingComeFirst(t *testing.T) {
	l, c := audited(), candidates{next: 1, last: 600}
	delete(l.windows, "probation")
	l.entries[slices.IndexFunc(l.entries, func(e *entry) bool { return e.name == string(plan.SecondCluster) })].seeds = nil
	var window, kind bool
	for _, seed := range c.take(2, l) {
		for _, f := range plan.Generate(seed).Faults {
			window, kind = window || f.Event == "probation", kind || f.Kind == plan.SecondCluster
		}
	}
	if !window || !kind {
		t.Errorf("the first two plans have the missing window: %t, the missing fault: %t", window, kind)
	}
}
