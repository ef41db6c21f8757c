package duties

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

// settleTicks is the time in which calm nodes learn of each other's state. That takes a heartbeat, a round of the
// reconciler and an announcement, each within 4 ticks. The rest allows for a lost message and a slower peer.
const settleTicks ticks = 20

// replica is a process's replica at a look.
type replica struct {
	broker.ReplicaView
	// committed is the end of the group's committed log, and earlier what that was a look before.
	committed, earlier api.Index
}

func (r replica) leads() bool   { return r.Role == "leader" }
func (r replica) follows() bool { return r.Role == "follower" }

// isCurrent reports whether the replica's state is the one that the oracle has.
func (r replica) isCurrent() bool { return r.Applied > 0 && r.Applied == r.committed }

// reign is the fact that the replica serves as the leader, on a disk that gives it no cause to step down.
func (r replica) reign() fact {
	return fact{what: "reigns", group: r.Group, numbers: [2]uint64{uint64(r.Term)}}
}

// readReplicas updates p.replicas, and returns them by group. Replicas that a recovery has removed have no duties.
func (p *process) readReplicas() []replica {
	views := slices.DeleteFunc(p.broker.Replicas(), func(v broker.ReplicaView) bool { return p.run.Oracle.IsSuperseded(v.Group, v.Replica) })
	list := make([]replica, len(views))
	for i, v := range views {
		list[i] = replica{v, p.run.Oracle.LastCommitted(v.Group), p.replicas[v.Group].committed}
	}
	clear(p.replicas)
	for _, r := range list {
		p.replicas[r.Group] = r
	}
	return list
}

// noteReign reports whether a replica reigns. A new leader does once it has applied its whole log.
func (p *process) noteReign(r replica) bool {
	if d := p.node.Host.Disk; !r.leads() || d.Stalled() || d.Impaired() || p.past[r.reign()] == nil && !p.isAtRest(r) {
		return false
	}
	p.holds(r.reign())
	return true
}

func (p *process) isAtRest(r replica) bool {
	written, _ := p.run.Oracle.LogEnds(p.node.Host.Name, r.Group)
	return r.isCurrent() && r.Proposals == 0 && written == r.Applied
}

// metaLeader returns the process that reigns in the meta group, if the cluster is calm and this one keeps up. Otherwise
// it returns nil.
func (p *process) metaLeader() *process {
	r := p.replicas[api.MetaGroup]
	leader := p.leaderOf(api.MetaGroup)
	if leader == nil || !p.calm() || !leader.hasHeld(r.reign(), 0) || r.Applied < r.earlier || p.run.Oracle.Meta().Node(p.id) == nil {
		return nil
	}
	return leader
}

// peers is what a process has exchanged with other nodes.
type peers struct {
	heard  map[api.NodeID]ticks
	groups map[api.GroupID]*traffic
	// otherRequests counts the requests that are neither reads nor produces. Any of them may cause an entry.
	otherRequests uint64
}

// traffic is the part of that which concerns one group.
type traffic struct {
	// hint is the newest announcement of a leader, sent or received.
	hint *api.LeaderHint
	// beatAt is when the process last sent a plain heartbeat.
	beatAt ticks
	// busyAt is when the process last sent any other message.
	busyAt ticks
	// wokenAt is when the process last received a message from a removed replica.
	wokenAt ticks
	// refusers has the nodes that have reported a refused fetch, and from whose rack no reader was kept since.
	refusers []api.NodeID
	// keepsReadersUntil is the end of the time that follows such a report, or the first reader that was kept.
	keepsReadersUntil ticks
	// writes counts the produces that the process has received.
	writes uint64
	// handedOver: the process has told a follower to take over, during its shutdown.
	handedOver bool
}

func newPeers() peers {
	return peers{heard: make(map[api.NodeID]ticks), groups: make(map[api.GroupID]*traffic)}
}

func (p *peers) of(id api.GroupID) *traffic {
	if p.groups[id] == nil {
		p.groups[id] = &traffic{}
	}
	return p.groups[id]
}

func batchOf(m *api.Message) *api.PeerBatch {
	return cmp.Or(m.GetPeer(), m.GetDetour().GetMessage().GetPeer())
}

func (p *process) receivedBatch(in *api.PeerBatch) {
	p.heard[api.NodeID(in.From)] = p.now
	p.noteHints(in)
	for _, id := range in.Unreadable {
		p.noteRefusal(api.GroupID(id), api.NodeID(in.From))
	}
	// A removed replica may ask for votes. The leader wakes up, but sends no answer.
	for _, m := range in.Raft {
		r, sender := p.replicas[api.GroupID(m.Group)], api.NodeID(in.From)
		if r.leads() && p.isOutsider(sender, r.Group) && !p.hasHadTimeToRemove(sender, r) {
			p.of(r.Group).wokenAt = p.now
		}
	}
}

// followsMeta is the fact that a process keeps up with meta in a calm cluster.
var followsMeta = fact{what: "follows meta"}

// hasHadTimeToRemove reports whether a node has long known that it has no replica in the group of the leader r.
func (p *process) hasHadTimeToRemove(node api.NodeID, r replica) bool {
	outsider := p.running(node)
	return outsider != nil && outsider.hasHeld(followsMeta, 2*settleTicks) && p.hasHeld(r.allInSync(), 2*settleTicks)
}

// isOutsider reports whether the group is a partition that has no replica on the node.
func (j *Judge) isOutsider(node api.NodeID, id api.GroupID) bool {
	partition := j.run.Oracle.Meta().PartitionOf(id)
	if partition == nil {
		return false
	}
	_, member := partition.ReplicaOn(node)
	return !member
}

func (p *process) sentBatch(out *api.PeerBatch) {
	p.noteHints(out)
	p.checkNews(out)
	for _, m := range out.Raft {
		p.of(api.GroupID(m.Group)).busyAt = p.now
	}
	if p.config.QuiesceFrom > 0 && len(out.Heartbeats) > 0 {
		for id := range peerbatch.Messages(&api.PeerBatch{Heartbeats: out.Heartbeats}) {
			p.of(id).beatAt = p.now
		}
	}
	if p.node.Stopping() {
		for id, m := range peerbatch.Messages(out) {
			p.of(id).handedOver = p.of(id).handedOver || m.GetType() == raftpb.MsgTimeoutNow
		}
	}
}

func (p *peers) noteHints(b *api.PeerBatch) {
	for _, hint := range b.Leaders {
		if t := p.of(api.GroupID(hint.Group)); hint.Term >= t.hint.GetTerm() {
			t.hint = hint
		}
	}
}
