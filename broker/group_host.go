package broker

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/internal/cleaner"
	"github.com/reprise-mq/reprise/broker/internal/dispatch"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file has what raft groups ask of their node: sending messages, copying segments, and calling the
// leaders of other groups. Calls to the node itself go through a loopback.

// groupHost gives raft groups what they need from their node. It implements replica.Host and
// replica.Copier.
type groupHost struct {
	*self
	directory  *directory
	local      *localGroups
	meta       *metaGroup
	outbox     *outbox
	slowDisk   *slowDisk
	speeds     *diskSpeeds
	quiescence *quiescence
	probation  *probation
	space      *diskSpace
	cleaner    *cleaner.Cleaner
	dispatcher *dispatch.Dispatcher
	reader     *fetch.Reader
	pieces     *pieceRequests
	gate       *flow.Gate
	// dirty are the replicas with raft work to do at the next flush, each once, in the order in
	// which they asked for it.
	dirty []*replica.Replica
	// nonce is different after each start of the node. It is part of the id of every proposal and
	// ReadIndex request, so that none is mistaken for one from before a restart.
	nonce uint64
	// proposals is the number of the last proposal, which is part of its tag. The next proposal gets
	// the next number.
	proposals uint64
	// heldBytes is the size of the writes that wait in all groups; see group.enlist.
	heldBytes int
	// shardClients has the open connections of which coordinator.Connections has to know.
	shardClients map[env.Endpoint]bool
}

// Changed implements replica.Host.
func (h *groupHost) Changed(r *replica.Replica) {
	g := h.local.groups[r.Group()]
	if g == nil || g.replica != r {
		return
	}

	g.wake()
	g.succession.note(r.Role())

	leads := r.Role().State == raft.StateLeader
	// Proposals may wait even though g.leads is false: the replica may have won and lost leadership
	// between two calls of Changed. These proposals must fail, too.
	ledUnnoticed := !leads && len(g.waiting)+len(g.enlisting) > 0
	if g.leads || ledUnnoticed {
		g.leads = false
		g.stepDown()
	}
	g.dismissReaders()

	if leads {
		g.leads = true
		g.ledSince = h.clock.ticks
		g.balanceAt = h.clock.ticks + uint64(h.cfg.BalanceTicks)
		g.machine.lead()
		h.outbox.announceLeader(g)
	}
}

// Dirty implements replica.Host.
func (h *groupHost) Dirty(r *replica.Replica) { h.dirty = append(h.dirty, r) }

// Transmit implements replica.Host. The message leaves together with the others for the same node,
// at the end of the flush at the latest. It is dropped if the receiver's node is unknown, or if the
// group is frozen because this node's disk hangs (see slowDisk).
func (h *groupHost) Transmit(group api.GroupID, m *raftpb.Message) {
	to, ok := h.directory.nodeOf(group, api.ReplicaID(m.GetTo()))
	if !ok || h.slowDisk.frozen[group] {
		return
	}

	out := h.outbox.batchFor(to)
	if g := h.local.groups[group]; g != nil {
		h.quiescence.sending(g, m, out)
		if m.GetType() == raftpb.MsgPreVoteResp {
			h.preVoteAnswered(g, m)
		}
	}
	h.outbox.queue(out, group, m)
}

// CopyFrom implements replica.Copier.
func (h *groupHost) CopyFrom(
	group api.GroupID, from api.ReplicaID, file api.Index, position int64, length int, done func([]byte, error),
) {
	var address env.Endpoint
	node, ok := h.directory.nodeOf(group, from)
	if ok {
		address, ok = h.directory.addressOf(node)
	}
	if !ok {
		done(nil, errNoRoute)
		return
	}
	h.copyFrom(address, group, file, position, length, done)
}

// CopyFromAny implements replica.Copier. It requests a range of a segment from another node that
// may have the log. Each attempt goes to the next such node.
func (h *groupHost) CopyFromAny(
	id api.GroupID, attempt int, segment api.Index, position int64, length int, done func([]byte, error),
) {
	peers := h.directory.holders(id)
	if len(peers) == 0 {
		done(nil, replica.ErrAlone)
		return
	}
	h.copyFrom(peers[attempt%len(peers)], id, segment, position, length, done)
}

// A replica gets damaged pieces of its log from other replicas. After a failure it waits for
// repairPause before it asks again. The wait grows by repairPause each time, up to maxRepairPause.
const (
	repairPause    = 200 * env.Millisecond
	maxRepairPause = 5 * env.Second
)

// RetryLater implements replica.Copier.
func (h *groupHost) RetryLater(times int, then func()) {
	h.clock.callAfter(min(env.Time(times)*repairPause, maxRepairPause), then)
}

// ErrMetaLost: the node cannot read a part of its log of the meta group, and the other nodes have deleted
// that part. Replace the node only if a restart does not help, because a disk's errors may pass.
var ErrMetaLost = errors.New("the log of meta is damaged, and no other node has that part any more")

// LogLost implements replica.Copier. It asks the meta group to replace this replica by a new one on
// the same node.
func (h *groupHost) LogLost(id api.GroupID) {
	if id == api.MetaGroup {
		// A node has only one replica of the meta group in its life, so that replica cannot be replaced.
		// The read errors may pass, so the advice begins with a restart and not with discarding the folder.
		h.Fail(fmt.Errorf("%w; check the disk, and start the node again. If it keeps stopping, move this folder "+
			"aside, start the node with --join on an empty folder, and remove node %d", ErrMetaLost, h.identity.Node))
		return
	}
	if h.NeedsLog(id) && h.local.groups[id].renewal.begun {
		return // meta has replaced the replica already
	}
	p := h.meta.state.PartitionOf(id)
	if p == nil || !h.meta.hasState() {
		return // no metadata yet: the meta group's log is still being opened or restored
	}

	me := uint64(h.identity.Node)
	h.trace(trace.Event{Level: trace.Mark, Name: "replica renewed", Group: id})
	renew := &api.MoveReplicaRequest{
		Topic:     &api.TopicRef{Id: uint64(p.Topic.ID)},
		Partition: int32(p.Number),
		From:      me,
		To:        me,
	}
	r, _ := p.ReplicaOn(h.identity.Node)
	if r.Adding && h.NeedsLog(id) {
		// A reassignment waits for this replica, so its renewal must not wait for the end of the reassignment.
		renew.LostReplica = uint64(r.ID)
	}
	h.meta.forward(api.NewRequest(renew))
}

// NeedsLog implements replica.Copier. It is true while the node waits for the repair of the raft
// group's log, and false once the node has failed or has dropped its replica of the group.
func (h *groupHost) NeedsLog(id api.GroupID) bool {
	return h.failed == nil && h.local.groups[id] != nil && h.local.groups[id].restoring
}

// groupCopier is the replica.Copier of one replica.
type groupCopier struct {
	*groupHost
	group *group
}

// NeedsLog implements replica.Copier. A repair must stay cancelled although its log is brought back later.
func (c groupCopier) NeedsLog(id api.GroupID) bool {
	return c.local.groups[id] == c.group && c.groupHost.NeedsLog(id)
}

// unreachable is called when the link to another node breaks. This node's raft groups learn that
// messages to that node may be lost. If that node led a group, the group may need a new leader.
func (h *groupHost) unreachable(peer env.Endpoint) {
	if !h.serving || !h.directory.isNode(peer) {
		return
	}

	h.outbox.linkLost(peer)
	h.quiescence.linkLost(peer)
	for _, g := range h.local.order {
		switch {
		case g.replica == nil:
		case g.replica.Leads():
			for _, id := range g.replica.Members() {
				if h.directory.isAt(g.id, id, peer) {
					g.replica.Unreachable(id)
				}
			}
		case h.directory.isAt(g.id, g.replica.Role().Leader, peer):
			h.leaderLost(g)
		}
	}
}

func (h *groupHost) copyFrom(
	to env.Endpoint, group api.GroupID, file api.Index, position int64, length int, done func([]byte, error),
) {
	h.pieces.request(to, &api.CopySegmentRequest{
		Group:    uint64(group),
		Segment:  uint64(file),
		Position: position,
		Length:   int32(length),
	}, done)
}

// callLeader sends a request to the leader of a raft group, which may be this node. It calls done
// exactly once, and at once if it knows of no leader. It does not retry.
func (h *groupHost) callLeader(id api.GroupID, q *api.Request, done func(*api.Response)) {
	g := h.local.groups[id]
	leadsHere := g != nil && g.replica != nil && g.replica.Leads()
	if leadsHere {
		h.meta.calls.send(ownEndpoint, q, done)
		return
	}

	redirect := h.directory.notLeaderError(id)
	if redirect.GetLeaderAddress() == "" {
		done(&api.Response{Error: redirect})
		return
	}
	h.meta.calls.send(env.Endpoint(redirect.GetLeaderAddress()), q, done)
}

// isTransient reports whether a call between nodes may succeed later, or at another node.
func isTransient(e *api.Error) bool {
	return e.GetCode().Retriable() || !e.GetCode().Definite() || e.GetCode() == api.Code_WRONG_CLUSTER
}

// ownEndpoint is where a node sends its requests to itself. It is no valid address.
const ownEndpoint env.Endpoint = "this node"

// loopback is a network that keeps the messages for ownEndpoint. Node.Flush delivers them, so that
// no handler runs in the middle of another one, or while an entry is applied.
type loopback struct {
	env.Network
	queue []*api.Message
}

// Send implements env.Network.
func (l *loopback) Send(to env.Endpoint, m *api.Message) {
	if to == ownEndpoint {
		l.queue = append(l.queue, m)
		return
	}
	l.Network.Send(to, m)
}

// deliver passes the kept messages to the node, and those that they cause.
func (l *loopback) deliver(n *Node) {
	// Receive may add to the queue, and a range loop would miss those messages.
	for i := 0; i < len(l.queue); i++ {
		n.Receive(ownEndpoint, l.queue[i])
	}
	l.queue = nil
}
