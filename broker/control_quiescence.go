package broker

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/liveness"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file lets idle raft groups quiesce, and wakes them again. See docs/design/replication.md.

// quiescence slows down the clocks of idle raft groups, on the leader and its followers alike. Such
// a group sends few heartbeats, and relies on the sessions between its nodes to notice a failure.
// Any other message of the group, a change of role, or the end of a session wakes it. A read at the
// leader does not, because raft confirms it by heartbeats.
//
// The clocks are slowed and not stopped. So a group that misses its wake-up still elects a leader,
// only later. raft's safety does not depend on clocks, and reads use no lease.
type quiescence struct {
	*self
	directory *directory
	local     *localGroups
	outbox    *outbox
	slowDisk  *slowDisk
	sessions  *liveness.Sessions
}

// pace says how fast a raft group's clock runs on this node. The zero value is a group that has just
// woken up.
type pace struct {
	phase phase
	// calm counts the ticks since the phase began. Each attempt to quiesce subtracts retryTicks,
	// which delays the next attempt by that long.
	calm int
	// owed counts the answers that a leader awaits to its heartbeats for reads. owedFor counts the ticks
	// since it awaited none. Both are 0 while the group is awake.
	owed, owedFor int
}

type phase uint8

const (
	awake phase = iota
	// announcing: the leader still ticks at full speed, and its heartbeats tell the followers to
	// quiesce.
	announcing
	quiescent
)

// Times, in ticks. Each is a multiple of tickEvery.
const (
	// calmTicks is how long a group must have nothing but heartbeats before it may quiesce.
	calmTicks = 20
	// retryTicks is the time between two attempts to quiesce. It must not be ten: raft clears
	// RecentActive every ten ticks, and an attempt at that moment fails.
	retryTicks = 6
	// announceTicks is how long a leader announces that its group quiesces. The leader sends two
	// heartbeats in this time, so the loss of one leaves no follower awake alone.
	announceTicks = 8
	// answerTicks is how long a leader that is not awake waits for the answers to a read. Then it wakes,
	// either to repeat a lost heartbeat, or because a follower is awake and would soon call an election.
	answerTicks = 4
	// slowTicks is the time between two heartbeats of a quiescent group. Each heartbeat keeps the
	// session between the two nodes alive for liveness.RelyTicks (see Sessions.Rely). That covers
	// three intervals, so two heartbeats in a row may be lost.
	slowTicks = liveness.RelyTicks * 3 / 10
)

// watch turns the node's sessions on or off, and ticks them. It is called once a tick.
func (q *quiescence) watch() {
	// The heartbeats of a few groups cost next to nothing, so a node with few replicas keeps no sessions.
	from := q.cfg.QuiesceFrom
	manyGroups := from > 0 && len(q.local.order) >= from
	// Sessions are also off while a hanging disk has frozen groups (see slowDisk), so that the followers
	// of these groups wake up and elect new leaders.
	q.sessions.Switch(manyGroups && len(q.slowDisk.frozen) == 0)
	q.sessions.Tick(func(node api.NodeID) { q.outbox.batchFor(node) })
}

// tick moves a group's clock on, at the group's pace. It is called every tickEvery ticks.
func (q *quiescence) tick(g *group) {
	p := &g.pace
	p.calm += tickEvery
	if p.owed > 0 {
		p.owedFor += tickEvery
	}

	switch {
	case p.owedFor >= answerTicks:
		g.wake()
	case p.phase == quiescent:
		if (q.clock.ticks+uint64(g.id))%slowTicks == 0 {
			g.replica.TickSlowly(slowTicks)
		}
		return
	case p.phase == announcing && p.calm >= announceTicks:
		q.trace(trace.Event{Level: trace.Mark, Name: "group quiesced", Group: g.id})
		p.phase = quiescent
		p.calm = 0
		g.replica.TickSlowly(tickEvery)
		return
	case p.phase == awake && p.calm >= calmTicks:
		p.calm -= retryTicks
		if q.mayQuiesce(g) {
			*p = pace{phase: announcing}
		}
	}
	g.replica.Tick(tickEvery)
}

// mayQuiesce reports whether this node leads a group that has nothing to do, and has sessions with
// the nodes of all its replicas.
func (q *quiescence) mayQuiesce(g *group) bool {
	if !q.sessions.On() || !g.leads {
		return false
	}
	// The meta group never quiesces, because its heartbeats tell which nodes are up.
	if g.id == api.MetaGroup || !g.replica.Settled() {
		return false
	}
	return !slices.ContainsFunc(g.replica.Members(), func(r api.ReplicaID) bool {
		node, ok := q.directory.nodeOf(g.id, r)
		return !ok || !q.sessions.Rely(node)
	})
}

// sending is called for each raft message that group g adds to a batch. Any message but a heartbeat
// or a heartbeat's answer wakes the group. If the group is not awake, and there is a session with the
// receiver, the batch lists it as quiescent: with each heartbeat, and with each answer to a read.
func (q *quiescence) sending(g *group, m *raftpb.Message, out *outgoingBatch) {
	if m.GetType() != raftpb.MsgHeartbeat && m.GetType() != raftpb.MsgHeartbeatResp {
		g.wake()
	}
	if g.pace.phase == awake || peerbatch.IsHeartbeatAnswer(m) {
		return
	}

	confirmsRead := m.GetType() == raftpb.MsgHeartbeat && len(m.GetContext()) > 0
	if confirmsRead {
		g.pace.owed++
	}
	if q.sessions.Rely(out.to) {
		out.batch.Quiescent = append(out.batch.Quiescent, uint64(g.id))
	}
}

// received is called for each raft message that arrives for group g. Any message but a heartbeat's
// answer wakes the group. If the batch lists the group as quiescent, quiescence.follow slows it
// down again afterwards.
func (q *quiescence) received(g *group, m *raftpb.Message) {
	if m.GetType() != raftpb.MsgHeartbeatResp {
		g.wake()
	}
}

// follow handles the groups that a received batch lists as quiescent. It slows down this node's
// follower of each, if the sender leads that group and has a session with this node.
func (q *quiescence) follow(sender api.NodeID, groups []uint64) {
	if len(groups) == 0 || !q.sessions.Rely(sender) {
		return
	}
	for _, id := range groups {
		g := q.local.groups[api.GroupID(id)]
		switch {
		case g == nil || g.replica == nil:
		case g.pace.owed > 0:
			// For a leader, the listing is a follower's answer to a read. raft's answer alone does not count,
			// because a read wakes the followers of older releases.
			g.pace.owed--
			if g.pace.owed == 0 {
				g.pace.owedFor = 0
			}
		case g.replica.Role().State == raft.StateFollower && q.isOn(sender, g, g.replica.Role().Leader):
			g.pace = pace{phase: quiescent}
		}
	}
}

// sessionEnded wakes each local replica whose leader is on the given node, and each local leader
// with a follower there.
func (q *quiescence) sessionEnded(node api.NodeID) {
	for _, g := range q.local.order {
		if g.pace.phase == awake {
			continue
		}

		// A follower watches only its leader. If it woke for another follower's node, it would time out,
		// because its leader may still send heartbeats slowly.
		watched := []api.ReplicaID{g.replica.Role().Leader}
		if g.leads {
			watched = g.replica.Members()
		}
		affected := slices.ContainsFunc(watched, func(r api.ReplicaID) bool { return q.isOn(node, g, r) })
		switch {
		case !affected:
		case g.pace.phase == announcing:
			// One lost heartbeat can end this session, because the follower's node sends no beats before it
			// hears the announcement. The group is still idle, so only this attempt has failed.
			g.pace = pace{calm: calmTicks}
		default:
			g.wake()
		}
	}
}

// linkLost ends the session with the node at an address.
func (q *quiescence) linkLost(peer env.Endpoint) {
	if !q.sessions.On() {
		return
	}
	for _, node := range q.directory.seenNodes() {
		if at, _ := q.directory.addressOf(node); at == peer {
			q.sessions.Lost(node)
		}
	}
}

func (q *quiescence) isOn(node api.NodeID, g *group, r api.ReplicaID) bool {
	at, ok := q.directory.nodeOf(g.id, r)
	return ok && at == node
}
