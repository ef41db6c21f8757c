package oracle

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// checkMembers checks a change of a partition's replicas. A partition must never have fewer voters
// than it began with. A removed replica must not return, because its node may delete its data at
// any time.
func (l *logs) checkMembers(g *group, at api.Index, before, after *raftpb.ConfState) {
	if g.id == api.MetaGroup {
		return
	}
	if founders := g.machine.firstConf.GetVoters(); len(after.GetVoters()) < len(founders) {
		l.fail(TooFewVoters, "entry %d of group %d changes the voters from %s to %s, but there must always be at least %d",
			at, g.id, g.replicaNames(before.GetVoters()), g.replicaNames(after.GetVoters()), len(founders))
	}
	p := l.Meta().PartitionOf(g.id)
	if p == nil {
		return
	}
	old := members(before)
	for _, id := range members(after) {
		if r := api.ReplicaID(id); !slices.Contains(old, id) && r <= p.LastReplica() && p.NodeOf(r) == 0 {
			l.fail(BroughtBack, "entry %d of group %d adds %s again, although meta has recorded its removal; the replicas were %s",
				at, g.id, g.replicaName(r), g.replicaNames(old))
		}
	}
}

// members are all replicas of a configuration.
func members(c *raftpb.ConfState) []uint64 {
	return slices.Concat(c.GetVoters(), c.GetVotersOutgoing(), c.GetLearners(), c.GetLearnersNext())
}
