package plan

import (
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/workloads"
)

// FullLength is the length of the fault phase (Plan.Safety) of a generated plan that is not Short.
const FullLength Milliseconds = 60_000

// shortLength is the length of most swarms. Most bugs show within seconds, but some need a long log or
// a long absence.
const shortLength Milliseconds = 15_000

// usualLength is the length of a plan whose schedule names none. A transaction costs as much as ten
// produces, so most plans with a pipeline are short.
func (g *generator) usualLength() Milliseconds {
	if kind := g.plan.Workload.Kind; (kind == workloads.Transactions || kind == workloads.Compaction) && g.seed.Split("length").Chance(9, 10) {
		return shortLength
	}
	return FullLength
}

func (g *generator) setLength(length Milliseconds) {
	g.plan.Safety, g.plan.Short, g.span = length, length < FullLength, length
}

// Scale converts a number that is meant for a plan of FullLength, such as a minimum of operations, to
// the length of a Short plan. It rounds down. For other plans it returns the number as it is.
func (p *Plan) Scale(n int) int {
	if !p.Short {
		return n
	}
	return int(int64(n) * int64(min(p.Safety, FullLength)) / int64(FullLength))
}

// scaled converts a time in a plan of FullLength to this plan.
func (g *generator) scaled(t Milliseconds) Milliseconds {
	return max(t*g.span/FullLength, quiet)
}

// betweenScaled draws a time between two bounds that are meant for a plan of FullLength.
func (g *generator) betweenScaled(s *prng.Stream, low, high Milliseconds) Milliseconds {
	return between(s, int64(g.scaled(low)), int64(g.scaled(high)))
}

// faultCount converts a number of faults in a plan of FullLength to this plan. It rounds up, so that
// no kind of fault is left out, and faults are at least as dense.
func (g *generator) faultCount(n int64) int64 {
	return (n*int64(g.plan.Safety) + int64(FullLength) - 1) / int64(FullLength)
}

// scenarioCount draws how often a scenario is played. A Short plan plays it once at most, and the
// shorter the plan is, the less likely that is. Otherwise its scenarios would disturb each other.
func (g *generator) scenarioCount(s *prng.Stream) int64 {
	switch {
	case !g.plan.Short && s.Chance(1, 2):
		return 0
	case !g.plan.Short:
		return s.Between(1, 2)
	case s.Chance(int64(g.plan.Safety), int64(FullLength)):
		return 1
	}
	return 0
}
