package plan

import (
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/workloads"
)

// orExtreme returns one of the extremes one time in four, and else the usual value. Operators ask for the
// ends of a range, too, and sums overflow there.
func orExtreme(s *prng.Stream, usual int64, extremes ...int64) int64 {
	if s.Chance(1, 4) {
		return oneOf(s, extremes...)
	}
	return usual
}

// drawReplicas draws a number of replicas that an operator asks for. It may exceed the nodes.
func (g *generator) drawReplicas(s *prng.Stream) int64 {
	fewest := g.fewestReplicas()
	all := min(max(fewest, int64(g.plan.Nodes)), maxReplicas)
	return oneOf(s, fewest, fewest, all, min(all+1, maxReplicas), s.Between(fewest, maxReplicas))
}

// fewestReplicas keeps operators from making a plan that damages disks fragile, unless it is so already.
func (g *generator) fewestReplicas() int64 {
	if g.plan.Families.Disk && !g.plan.Fragile() {
		return SturdyVoters
	}
	return 1
}

// stretchDeletions lets clients delete no record, all but the last, or all, in a quarter of the seeds. The
// others keep their long logs.
func (g *generator) stretchDeletions() {
	s := g.seed.Split("deletions")
	if !s.Chance(1, 4) || g.plan.Unrestricted { // only what clients have read is judged then
		return
	}
	for i := range g.plan.Operations {
		if o := &g.plan.Operations[i]; o.Action == workloads.Trim || o.Action == workloads.Earliest && s.Chance(1, 3) {
			o.Action, o.Part = oneOf(s, workloads.Trim, workloads.Trim, workloads.TrimAll), oneOf[int64](s, 0, 999, 1_000)
		}
	}
}
