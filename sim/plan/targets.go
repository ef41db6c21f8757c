package plan

import "github.com/reprise-mq/reprise/broker/prng"

// target chooses a node: by its number, as a follower, or as the leader of a partition or of the
// meta group.
func (g *generator) target(s *prng.Stream) Target {
	t := g.partition(s)
	switch s.Below(6) {
	case 0:
		return Target{Node: int(s.Between(1, int64(g.plan.Nodes)))}
	case 1:
		return Target{Role: MetaLeader}
	case 2:
		t.Role, t.Nth = Follower, int(s.Below(2))
	default:
		t.Role = Leader
	}
	return t
}

func (g *generator) partition(s *prng.Stream) Target {
	if g.plan.Pipeline.Used() {
		return g.participant(s)
	}
	return g.sharedPartition(s)
}

func (g *generator) sharedPartition(s *prng.Stream) Target {
	w := &g.plan.Workload
	return Target{Topic: w.Topic, Partition: int32(s.Below(int64(w.Partitions)))}
}

// client chooses a client.
func (g *generator) client(s *prng.Stream) int {
	if g.plan.Pipeline.Used() {
		return g.worker(s)
	}
	return int(s.Below(int64(g.plan.Workload.Clients + g.plan.Workload.Members)))
}
