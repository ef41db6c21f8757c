package partition

import (
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// maxGaps limits the length of Gaps.
	maxGaps = 128
	// minGap is the fewest offsets for which a marker notes a gap. Shorter ones are quickly read.
	minGap = 16
)

// Gaps are ranges of offsets that will never have a record for a reader of committed records. They
// ascend, and do not touch. The list only saves reading, so it need not be complete.
type Gaps []Gap

// Gap has the offsets from From up to, but not including, To.
type Gap struct{ From, To api.Offset }

// Skip returns the first offset from the given one on that is in no gap.
func (g Gaps) Skip(offset api.Offset) api.Offset {
	if rest := g.reaching(offset); len(rest) > 0 && rest[0].From <= offset {
		return rest[0].To
	}
	return offset
}

// Add adds a gap, and merges it with those that it touches. A full list loses its shortest other
// gap, because the new one may still grow.
func (g Gaps) Add(n Gap) Gaps {
	first := len(g) - len(g.reaching(n.From))
	end := first
	for ; end < len(g) && g[end].From <= n.To; end++ {
		n = Gap{min(n.From, g[end].From), max(n.To, g[end].To)}
	}
	if end == first && len(g) >= maxGaps {
		return g.withoutShortest().Add(n)
	}
	return slices.Replace(g, first, end, n)
}

// Within counts the offsets from one up to another that are in a gap.
func (g Gaps) Within(from, to api.Offset) (count api.Offset) {
	for _, gap := range g {
		count += max(min(gap.To, to)-max(gap.From, from), 0)
	}
	return count
}

// reaching returns the gaps that end at or after an offset.
func (g Gaps) reaching(offset api.Offset) Gaps {
	return g[sort.Search(len(g), func(i int) bool { return g[i].To >= offset }):]
}

func (g Gaps) withoutShortest() Gaps {
	shortest := 0
	for i := range g {
		if g[i].To-g[i].From < g[shortest].To-g[shortest].From {
			shortest = i
		}
	}
	return slices.Delete(g, shortest, shortest+1)
}
