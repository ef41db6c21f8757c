package plan

import "fmt"

// drawSize gives an intended size to a quarter of the plans whose workload is drawn. Most of those create their topics
// while nodes have yet to start, and some never get all the nodes that they are meant to have.
func (g *generator) drawSize(workload string) {
	p, s := g.plan, g.seed.Split("cluster size")
	if workload != "" || p.Seed <= quotedSeeds || p.Config.Older || p.Overload.Used() || !s.Chance(1, 4) {
		return
	}
	p.Config.ClusterSize = p.Nodes + oneOf(s, 0, 0, 0, 1, 2)
	// Early topics are on the first nodes, but the faults of racks count on replicas that are spread over all racks.
	spreads := len(p.Racks) > 0 && p.Nodes > p.ReplicationFactor()
	if p.Nodes > 1 && !spreads && s.Chance(3, 4) {
		p.Config.StartGap = Milliseconds(s.Between(100, 2_000))
	}
}

// maxStartGap keeps the founding of the largest cluster short.
const maxStartGap Milliseconds = 10_000

func (p *Plan) checkSize() error {
	switch c := &p.Config; {
	case c.ClusterSize < 0 || c.ClusterSize > 2*maxNodes:
		return fmt.Errorf("cluster_size %d; it is from 0 to %d", c.ClusterSize, 2*maxNodes)
	case c.StartGap < 0 || c.StartGap > maxStartGap:
		return fmt.Errorf("start_gap_ms %d; it is from 0 to %d", c.StartGap, maxStartGap)
	}
	return nil
}

// StartsInTurn reports whether the topics are created before all nodes have started. That is done only if the
// cluster knows that more nodes will come, because otherwise the topics would rightly keep too few replicas.
func (p *Plan) StartsInTurn() bool {
	c := &p.Config
	return c.StartGap > 0 && c.ClusterSize >= p.Nodes && !c.Older && !p.Overload.Used()
}
