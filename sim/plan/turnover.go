package plan

import "github.com/reprise-mq/reprise/broker/prng"

// addTurnover schedules continual changes of the cluster, in workloads that ask for this. Nodes
// join, leave and are lost; replicas and leaders move; there are rolling restarts. It also limits
// the rate at which nodes copy segments.
func (g *generator) addTurnover() {
	w := &g.plan.Workload
	if !w.Moves() {
		return
	}
	s := g.seed.Split("turnover")
	g.plan.Config.CopyRate = logBetween(s, 4, 24) * 64 * kibi
	shortest, longest := int64(1_000), int64(4_000)
	if w.Grouped() {
		shortest, longest = 3_000, 8_000
	}
	for at := between(s, 1_000, 3_000); at < g.plan.Safety-2*quiet; at += between(s, shortest, longest) {
		g.addClusterChange(s, at)
	}
}

// scaleCopyRate lowers the rate in a short plan, whose logs would otherwise fit into the limiter's first burst.
func (g *generator) scaleCopyRate() {
	c := &g.plan.Config
	c.CopyRate = max(int64(g.plan.Scale(int(c.CopyRate))), c.CopyRate/8)
}

// addClusterChange adds one change of the cluster. For example, a node joins, or a replica moves.
func (g *generator) addClusterChange(s *prng.Stream, at Milliseconds) {
	last := g.plan.Safety - 2*quiet
	anyNode := Target{Node: int(s.Between(1, int64(g.plan.Nodes)+4))}
	switch n := s.Below(20); {
	case n < 2:
		g.schedule(Fault{Kind: Join, At: at})
	case n < 8: // one node joins and another leaves, perhaps before the join is complete
		g.schedule(Fault{Kind: Join, At: at})
		g.schedule(Fault{Kind: Leave, At: min(at+between(s, 0, 3_000), last), Target: anyNode})
	case n < 14:
		g.schedule(Fault{Kind: Move, At: at, Target: g.partition(s)})
	case n < 17:
		g.schedule(Fault{Kind: Elect, At: at, Target: g.partition(s), Strength: s.Below(4) / 3})
	case n < 18 && g.plan.Families.Process:
		g.schedule(Fault{Kind: RollingRestart, At: at, Length: between(s, 6_000, 12_000)})
	case n < 19 && g.plan.Families.Disk:
		g.schedule(Fault{Kind: LostDisk, At: at, Target: anyNode, Length: between(s, 0, 3_000)})
	default:
		g.schedule(Fault{Kind: Leave, At: at, Target: anyNode})
	}
}
