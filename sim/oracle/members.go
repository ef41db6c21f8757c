package oracle

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

// change is a change of a raft group's voters that the meta group wants, and has not yet recorded as
// complete. Commands that are given meanwhile belong to the same change.
type change struct {
	// since is when the meta group accepted the first command.
	since env.Time
	// fewest is the lowest number of voters that the meta group has wanted since.
	fewest int
	// wanted lists every replica that the meta group has wanted since.
	wanted []api.ReplicaID
}

// renewal is an operator's request to replace a replica by an empty one on the same node.
type renewal struct {
	group   api.GroupID
	replica api.ReplicaID
	// asked is when the operator first sent the request.
	asked env.Time
}

// Delivered is called with each frame of a node that reaches a host.
func (o *Oracle) Delivered(from, to env.Endpoint) {
	if o.hosts.byName[to] != nil {
		o.heard[from], o.hosts.byName[to].lastHeard = o.world.Now(), o.world.Now()
	}
}

// noteCommand notes a request that a client sends, if it renews a replica.
func (l *logs) noteCommand(q *api.MoveReplicaRequest) {
	if q == nil || q.GetFrom() != q.GetTo() {
		return
	}
	if p := l.partition(q.GetTopic(), q.GetPartition()); p != nil {
		r, ok := p.ReplicaOn(api.NodeID(q.GetFrom()))
		if ok && !slices.ContainsFunc(l.renewals, func(other renewal) bool { return other.group == p.Group && other.replica == r.ID }) {
			l.renewals = append(l.renewals, renewal{p.Group, r.ID, l.world.Now()})
		}
	}
}

// noteChanges is called after each entry of the meta group. It notes which groups are to change
// their voters, and checks the renewals that the entry has carried out.
func (l *logs) noteChanges() {
	m := l.Meta()
	voters, _ := m.MetaConfig()
	l.noteChange(api.MetaGroup, voters, slices.ContainsFunc(m.Nodes(), func(n *meta.Node) bool {
		return n.Voter != slices.Contains(voters, n.MetaReplica())
	}))
	for _, t := range m.Topics() {
		for _, p := range t.Partitions {
			l.noteChange(p.Group, p.Wanted(), p.Changing())
			l.noteSettlement(p)
		}
	}
	l.renewals = slices.DeleteFunc(l.renewals, func(r renewal) bool {
		p := m.PartitionOf(r.group)
		if p == nil || p.NodeOf(r.replica) != 0 {
			return p == nil
		}
		l.checkRenewal(r)
		return true
	})
}

func (l *logs) noteChange(id api.GroupID, wanted []api.ReplicaID, changing bool) {
	c, known := l.changes[id]
	switch {
	case !changing:
		delete(l.changes, id)
	case known:
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.wanted, wanted))))
		l.changes[id] = change{c.since, min(c.fewest, len(wanted)), all}
	default:
		l.changes[id] = change{l.world.Now(), len(wanted), wanted}
	}
}

// checkRenewal checks that a group has a majority without the replica that meta has just given up.
func (l *logs) checkRenewal(r renewal) {
	g := l.group(r.group)
	voters := g.conf(g.last()).GetVoters()
	if !slices.Contains(voters, uint64(r.replica)) {
		return
	}
	others := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return id == uint64(r.replica) })
	if away := l.awaySince(g, others, r.asked); len(others)-len(away) <= len(voters)/2 {
		l.fail(MajorityLost, g.about(away, Replicas),
			"meta discards %s of group %d for an operator, which leaves no majority of the voters %s: no node has heard from %s since before the command",
			g.replicaName(r.replica), g.id, g.replicaNames(voters), g.replicaNames(away))
	}
}

// checkDeletion checks that a node deletes a voter's log only when a majority has its committed entries.
func (o *Oracle) checkDeletion(h *host, id api.GroupID, replica api.ReplicaID) {
	if replica == 0 || o.deleted(id) || h.written.logOf(id, replica) != nil {
		return
	}
	g, im := o.group(id), h.durable.image(id)
	conf, index := g.conf(g.last()), g.last()
	if im == nil || im.replica != replica || g.term(index) <= o.recoveredIn || o.Meta().PartitionOf(id).Recovery.Excludes(replica) ||
		!slices.Contains(slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing()), uint64(replica)) {
		return
	}
	for index > g.first.Index && !im.holds(index, g.term(index)) {
		index--
	}
	if index > g.first.Index && !o.acks.isDurable(g, index, replica) && !o.excusesLag(id, api.MetaGroup) {
		o.fail(PromiseBroken, h.about(id, Replicas).At(index), "%s deletes replica %d of group %d, but entry %d needs it for a majority: it is synced on %v, and there are %s",
			h.name, replica, id, index, o.acks.holders(g, index), g.confNames(conf))
	}
}

// checkMembers checks an entry that changes the configuration of a group.
func (l *logs) checkMembers(g *group, at api.Index, before, after *raftpb.ConfState) {
	c, changing := l.changes[g.id]
	if changing && !slices.Equal(sorted(before.GetVoters()), sorted(after.GetVoters())) {
		l.checkMajority(g, at, after.GetVoters(), c.since)
	}
	p := l.Meta().PartitionOf(g.id)
	if p == nil {
		return
	}
	if !changing {
		c.fewest = len(p.Wanted())
	}
	if len(after.GetVoters()) < min(c.fewest, len(before.GetVoters())) {
		l.fail(TooFewVoters, g.about(members(before), Replicas).At(at),
			"entry %d of group %d changes the voters from %s to %s, but there must always be at least %d",
			at, g.id, g.replicaNames(before.GetVoters()), g.replicaNames(after.GetVoters()), c.fewest)
	}
	// A removed replica must not return, because its node may delete its data at any time. But a new
	// replica may be renewed while the entry that adds it is on its way.
	old := members(before)
	for _, id := range members(after) {
		r := api.ReplicaID(id)
		if !slices.Contains(old, id) && r <= p.LastReplica() && p.NodeOf(r) == 0 && !slices.Contains(c.wanted, r) {
			l.fail(BroughtBack, g.about([]uint64{id}, Replicas).At(at),
				"entry %d of group %d adds %s again, although meta has recorded its removal; the replicas were %s",
				at, g.id, g.replicaName(r), g.replicaNames(old))
		}
	}
}

// usualSilence is how long a healthy node may send nothing to any peer. Only a longer silence shows that it is away.
const usualSilence = 100 * env.Millisecond

// checkMajority checks that a change of voters does not stop its group. The group has just committed
// the change, so it served until now. A voter that fails after the command is no fault of the
// cluster. So only those count as away that were away before it, and have been ever since.
func (l *logs) checkMajority(g *group, at api.Index, voters []uint64, since env.Time) {
	away := l.awaySince(g, voters, min(since, l.world.Now()-usualSilence))
	if len(voters)-len(away) <= len(voters)/2 {
		l.fail(MajorityLost, g.about(away, Replicas).At(at),
			"entry %d of group %d changes the voters to %s, which have no majority: no node has heard from %s since before the command, %d ms ago",
			at, g.id, g.replicaNames(voters), g.replicaNames(away), millis(l.world.Now()-since))
	}
}

// awaySince returns the replicas from whose nodes no other node has heard since a time.
func (l *logs) awaySince(g *group, replicas []uint64, since env.Time) []uint64 {
	return slices.DeleteFunc(slices.Clone(replicas), func(id uint64) bool {
		last, known := l.heard[g.homes[api.ReplicaID(id)]]
		return !known || last >= since
	})
}

// about returns the subject of a violation that involves some replicas of the group.
func (g *group) about(replicas []uint64, aspects ...Aspect) Subject {
	s := About(aspects...).In(g.id)
	for _, id := range replicas {
		if home, known := g.homes[api.ReplicaID(id)]; known {
			s = s.On(home)
		}
	}
	return s
}

// members are all replicas of a configuration.
func members(c *raftpb.ConfState) []uint64 {
	return slices.Concat(c.GetVoters(), c.GetVotersOutgoing(), c.GetLearners(), c.GetLearnersNext())
}
