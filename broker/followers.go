package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/meta"
)

// This file decides which replica serves a reader (KIP-392). No decision here matters for safety,
// because a quorum confirms each read of a follower. docs/design/followers.md has the reasons.

const (
	// referralTicks is how lately a leader must have heard a node to send it readers. It is the shortest
	// election timeout, so the leader stops before a follower that is cut off sends them back.
	referralTicks = 10
	// unreadableTicks is how long a leader keeps the readers that a follower has turned away.
	unreadableTicks = 100
)

// readRequest is a request that a follower may be allowed to answer.
type readRequest interface {
	GetTopic() *api.TopicRef
	GetPartition() int32
	GetAnyReplica() bool
}

// withReplica is withPartitionLeader, but also accepts a follower if the request does.
func (h *handlers) withReplica(q readRequest, refuse func(*api.Error), then func(*group)) {
	if q.GetAnyReplica() {
		if g := h.follower(q.GetTopic(), q.GetPartition()); g != nil {
			then(g)
			return
		}
	}
	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, then)
}

// anyReadersOf is readersOf, but also accepts a follower.
func (h *handlers) anyReadersOf(topic *api.TopicRef, partition int32) fetch.Watched {
	if readers := h.readersOf(topic, partition); readers != nil {
		return readers
	}
	if g := h.follower(topic, partition); g != nil {
		return g.partition().readers
	}
	return nil
}

// follower returns a partition's group if this node serves its readers as a follower, or else nil.
func (h *handlers) follower(topic *api.TopicRef, partition int32) *group {
	p, g := h.sharedLog(topic, partition)
	if g == nil || !g.followsInSync() || p.NodeOf(g.replica.ID()) == 0 || h.shutdown.asked || h.stall.ticks >= h.cfg.StallTicks {
		return nil
	}
	return g
}

// sharedLog returns a partition whose followers may serve readers, or nil. The group is nil unless
// this node has an open replica.
func (h *handlers) sharedLog(topic *api.TopicRef, partition int32) (*meta.Partition, *group) {
	p, e := h.meta.state.Resolve(topic, partition)
	on, _ := h.meta.state.Setting(meta.FollowerReads)
	if e != nil || on == 0 || p.Topic.Name == api.GroupsTopic || p.Recovery.Pending || h.meta.state.Level() < api.SettingsLevel {
		return nil, nil
	}
	if g := h.local.groups[p.Group]; g != nil && g.replica != nil {
		return p, g
	}
	return p, nil
}

// followsInSync reports whether the replica follows the newest known leader, which has not called it behind.
func (g *group) followsInSync() bool {
	if g.replica == nil || !g.replica.Follows() {
		return false
	}
	hint := g.host.directory.hints[g.id]
	return api.Term(hint.GetTerm()) <= g.replica.Role().Term && !slices.Contains(hint.GetBehind(), uint64(g.replica.ID()))
}

// dismissReaders ends the reads that wait at a partition's follower.
func (g *group) dismissReaders() {
	if g.hasRecords() && g.replica != nil && !g.replica.Leads() {
		g.replica.FailReads()
		g.partition().endReaders()
	}
}

// sendBack names the leader in the error of a fetch. If this node's replica is the cause, it also tells the
// leader, which would otherwise return the reader at once. It tells all replicas, because it may
// not know which one leads.
func (h *handlers) sendBack(q *api.FetchRequest, e *api.Error) {
	p, g := h.sharedLog(q.GetTopic(), q.GetPartition())
	if p == nil || g != nil && g.leads {
		return
	}
	leader := h.directory.notLeaderError(p.Group)
	e.LeaderId, e.LeaderAddress = leader.LeaderId, leader.LeaderAddress
	if _, here := p.ReplicaOn(h.identity.Node); !here || !e.GetCode().Retriable() {
		return
	}
	for _, r := range p.Replicas {
		if r.Node != h.identity.Node {
			out := &h.roster.outbox.batchFor(r.Node).batch
			out.Unreadable = append(out.Unreadable, uint64(p.Group))
		}
	}
}

// heardOfReaders takes from a batch what concerns the readers of followers. The directory has its hints already.
func (h *handlers) heardOfReaders(sender api.NodeID, in *api.PeerBatch) {
	for _, hint := range in.GetLeaders() {
		if g := h.local.groups[api.GroupID(hint.GetGroup())]; g != nil && !g.followsInSync() {
			g.dismissReaders()
		}
	}
	for _, id := range in.GetUnreadable() {
		if g := h.local.groups[api.GroupID(id)]; g != nil && g.leads {
			for i := range g.routes {
				if g.routes[i].node == sender {
					g.routes[i].unreadableUntil = h.clock.ticks + unreadableTicks
				}
			}
		}
	}
}

// refer returns for each position the node at which the reader should fetch instead, or 0. The
// list is nil if there is no such node.
func (h *handlers) refer(c caller, q *api.AwaitRecordsRequest) (nodes []api.NodeID) {
	if q.GetRack() == "" || q.GetRack() == h.cfg.Rack {
		return nil
	}
	for i, at := range q.GetPositions() {
		p, g := h.sharedLog(at.GetTopic(), at.GetPartition())
		if g == nil || !g.accepts(at) {
			continue
		}
		if r, ok := h.replicaIn(q.GetRack(), c.listener, p, g); ok {
			if nodes == nil {
				nodes = make([]api.NodeID, len(q.GetPositions()))
			}
			nodes[i] = r.Node
			g.replica.ExpectReaders(r.ID)
		}
	}
	return nodes
}

// accepts reports whether the replica leads, and would answer a fetch at a position without an error.
func (g *group) accepts(at *api.AwaitRecordsRequest_Position) bool {
	start, end := g.bounds()
	sameTerm := at.LeaderTerm == nil || api.Term(at.GetLeaderTerm()) == g.replica.Role().Term
	return g.replica.Serves() && sameTerm && int64(start) <= at.GetOffset() && at.GetOffset() <= int64(end)
}

// replicaIn returns the first follower in a rack that can serve the clients of a listener.
func (h *handlers) replicaIn(rack string, listener uint32, p *meta.Partition, g *group) (meta.Replica, bool) {
	for _, r := range g.listedReplicas(p) {
		node := h.meta.state.Node(r.Node)
		if node != nil && node.Rack == rack && g.takesReaders(r) && (listener == 0 || h.roster.extraAddress(r.Node, listener) != "") {
			return r, true
		}
	}
	return meta.Replica{}, false
}

// listedReplicas returns replicas that Kafka's clients are sure to know, because Java's fetches from no
// other. Their metadata leaves out one follower of a partition with a spare: the last one that is well.
func (g *group) listedReplicas(p *meta.Partition) []meta.Replica {
	if !p.HasSpare() {
		return p.Replicas
	}
	for i, r := range slices.Backward(p.Replicas) {
		if !r.Removing && g.takesReaders(r) {
			return p.Replicas[:i]
		}
	}
	return nil
}

// takesReaders reports whether a follower of this leader is alive and in sync, and has not turned readers
// away lately. A node that meta's leader lists as down does not count, because clients may lack its address.
func (g *group) takesReaders(r meta.Replica) bool {
	h := g.host
	willing := slices.ContainsFunc(g.routes, func(to route) bool { return to.replica == r.ID && to.unreadableUntil <= h.clock.ticks })
	alive := h.clock.ticks-h.directory.sightings[r.Node].tick < referralTicks && !slices.Contains(h.outbox.roster.down, uint64(r.Node))
	return willing && alive && !r.Adding && g.replica.InSync(r.ID) && !h.directory.isBehind(g.id, r, h.identity.Node)
}
