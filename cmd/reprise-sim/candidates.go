package main

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/sim/plan"
)

// maxCandidates is how many seeds a quick audit chooses from at a time.
const maxCandidates = 2000

// candidates orders the seeds of a quick audit. Drawing a plan is far cheaper than running it, so plans with
// faults and windows that few runs have had come first. Rare marks tend to follow from those.
type candidates struct {
	// next to last are the seeds whose plans are not drawn yet, unless exhausted is set.
	next, last uint64
	exhausted  bool
	waiting    []candidate
}

type candidate struct {
	seed uint64
	aims []aim
}

// aim is a knob or a window.
type aim struct{ knob, window string }

// take removes and returns the n most promising seeds, or all that are left.
func (c *candidates) take(n int, l *ledger) (seeds []uint64) {
	for ; len(c.waiting) < maxCandidates && !c.exhausted; c.next++ {
		c.waiting = append(c.waiting, candidate{c.next, l.aimsOf(plan.Generate(c.next))})
		c.exhausted = c.next == c.last
	}
	runs := l.runsByAim()
	for len(seeds) < n && len(c.waiting) > 0 {
		best := slices.MaxFunc(c.waiting, func(a, b candidate) int { return cmp.Compare(a.novelty(runs), b.novelty(runs)) })
		c.waiting = slices.DeleteFunc(c.waiting, func(other candidate) bool { return other.seed == best.seed })
		seeds = append(seeds, best.seed)
		for _, a := range best.aims {
			runs[a]++
		}
	}
	return seeds
}

// novelty falls steeply with the runs of each aim, so that one rare aim outweighs many common ones.
func (c candidate) novelty(runs map[aim]int) (sum float64) {
	for _, a := range c.aims {
		n := float64(1 + runs[a])
		sum += 1 / (n * n * n * n)
	}
	return sum
}

func (l *ledger) aimsOf(p *plan.Plan) (aims []aim) {
	for _, e := range l.entries {
		if e.count(p) > 0 {
			aims = append(aims, aim{knob: e.name})
		}
	}
	for _, f := range p.Faults {
		if a := (aim{window: f.Event}); f.Moment == plan.Waiting && !slices.Contains(aims, a) {
			aims = append(aims, a)
		}
	}
	if p.RecoverySetbacks {
		for _, window := range plan.RecoveryWindows() {
			aims = append(aims, aim{window: window})
		}
	}
	return aims
}

// runsByAim counts the seeds in which each knob has fired, and each window was hit.
func (l *ledger) runsByAim() map[aim]int {
	runs := make(map[aim]int)
	for _, e := range l.entries {
		runs[aim{knob: e.name}] = len(e.seeds)
	}
	for window, hits := range l.windows {
		runs[aim{window: window}] = len(hits)
	}
	return runs
}
