package broker

import (
	"fmt"
	"iter"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/notices"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file holds what watches the node's health: its free disk space and a shutdown, each of
// which hands leadership over, and the observer that logs changes in the cluster.

// diskSpace keeps a reserve on this node's disk, because committed entries must be applied and need
// room. It also knows which other nodes are short of room. Free space has three limits:
//
//	below ReserveBytes       low: as a leader, the node refuses new records and hands leadership over.
//	                         It still finishes requests under way, and takes entries as a follower.
//	below 5/8 of it          compaction waits, too, so that it never makes a disk critical.
//	below half of it         critical: the node also drops new entries of partitions, abandons their
//	                         copies, and creates no replicas. What is left is for meta, and for entries
//	                         already accepted.
type diskSpace struct {
	*self
	disk          env.Disk
	directory     *directory
	local         *localGroups
	meta          *metaGroup
	low, critical bool
	// others is the set of other nodes that have reported being low on disk space.
	others map[api.NodeID]bool
	// spares has the spareBytes of those nodes.
	spares map[api.NodeID]int64
	// journalFree is World.JournalFree, which may be nil.
	journalFree func() int64
	// journalRoom is what journalFree said at the last tick.
	journalRoom int64
}

// heard notes what another node says of its disk.
func (s *diskSpace) heard(from api.NodeID, low bool, spare int64) {
	if low {
		s.others[from] = true
		s.spares[from] = spare
	} else {
		delete(s.others, from)
		delete(s.spares, from)
	}
}

// watch runs once a tick, and sets s.low and s.critical from the free disk space.
func (s *diskSpace) watch() {
	if s.journalFree != nil {
		// Each call starts a measurement for the next one, and the journal itself asks too rarely.
		s.journalRoom = s.journalFree()
	}

	free := s.disk.Free()
	reserve := s.cfg.ReserveBytes
	was := s.low
	// The state ends only when 1.25 times the reserve is free, so that it does not flap.
	staysLow := was && free < reserve+reserve/4
	s.low = free < reserve || staysLow

	// The replica manager creates no replicas while disk space is critically low. Keeping replicasDue set
	// makes it try again, so that the replicas are created once there is room.
	s.meta.replicasDue = s.meta.replicasDue || s.critical
	s.critical = free < reserve/2

	switch {
	case s.low && !was:
		s.trace(trace.Event{Level: trace.Warn, Name: "disk is nearly full, produces are refused",
			Detail: fmt.Sprintf("%d bytes are free, and the reserve is %d; "+
				"free some space, delete records or move replicas away", free, reserve)})
	case was && !s.low:
		s.trace(trace.Event{Level: trace.Info, Name: "disk has room again"})
	}
	if s.low {
		s.transferAway()
	}
	if s.critical {
		s.abandonCopies()
	}
}

// fits reports whether the disk can take so many more bytes, and keep its reserve.
func (s *diskSpace) fits(bytes int64) bool {
	return !s.low && s.disk.Free()-bytes >= s.cfg.ReserveBytes
}

// abandonCopies ends the copies of partitions, which would otherwise fill the disk and stop the node.
func (s *diskSpace) abandonCopies() {
	for _, g := range s.local.order {
		if g.id != api.MetaGroup && g.replica != nil {
			g.replica.AbandonUnfinishedCopy()
		}
	}
}

// transferAway hands the partitions that this node leads to replicas on nodes with room.
func (s *diskSpace) transferAway() {
	for _, g := range s.local.order {
		if g.id == api.MetaGroup || g.replica == nil || !g.replica.Leads() {
			continue
		}
		if to, ok := g.successor(func(id api.ReplicaID) bool { return s.hasRoom(g.id, id) }); ok {
			g.replica.Transfer(to)
		}
	}
}

// hasRoom reports whether a replica is on a disk with room, as far as this node knows.
func (s *diskSpace) hasRoom(group api.GroupID, r api.ReplicaID) bool {
	node, ok := s.directory.nodeOf(group, r)
	if ok && node == s.identity.Node {
		return !s.low
	}
	return !s.others[node]
}

// checkRoom returns an error if a raft group that this node leads can take no records. Either this
// node's disk is nearly full, or so many other disks are that no majority has room.
func (s *diskSpace) checkRoom(g *group) *api.Error {
	if s.low {
		return api.Errorf(api.Code_STORAGE_FULL,
			"node %d has %d bytes free on its disk and keeps %d in reserve; "+
				"free some space, delete records or move replicas away, then retry",
			s.identity.Node, s.disk.Free(), s.cfg.ReserveBytes)
	}
	if len(s.others) == 0 {
		return nil
	}

	low, voters := lackingMajority(g, func(id api.ReplicaID) bool { return s.hasRoom(g.id, id) })
	if low > 0 {
		return api.Errorf(api.Code_STORAGE_FULL,
			"the disks of %d of %d replicas are nearly full; "+
				"free some space, delete records or move replicas away, then retry", low, voters)
	}
	return nil
}

// checkRoomForTopic returns an error if no majority of the meta group has room.
func (s *diskSpace) checkRoomForTopic() *api.Error {
	// This node counts like any other voter, because a leader of meta does not hand over when its disk is
	// nearly full.
	low, _ := lackingMajority(s.meta.group, func(id api.ReplicaID) bool { return s.hasRoom(api.MetaGroup, id) })
	if low == 0 {
		return nil
	}
	return s.checkRoom(s.meta.group)
}

// spareBytes returns how much of the reserve compaction may still use. It is 0 unless space is low.
func (s *diskSpace) spareBytes() int64 {
	if !s.low {
		return 0
	}
	return max(s.disk.Free()-s.cfg.ReserveBytes/8*5, 0)
}

// canClean reports whether this node and a majority have space for a piece of compaction. The piece's
// pass may have to write ahead bytes before it frees any.
func (s *diskSpace) canClean(g *group, piece, ahead int64) bool {
	// The piece is written twice, to the journal and to a segment. A pass whose bytes do not all fit leaves an
	// eighth of the reserve to smaller partitions.
	need := 2*piece + min(ahead, s.cfg.ReserveBytes/8)
	low, _ := lackingMajority(g, func(id api.ReplicaID) bool {
		node, _ := s.directory.nodeOf(g.id, id)
		return !s.others[node] || s.spares[node] > need
	})
	if low > 0 {
		return false
	}
	return !s.low || s.spareBytes() > need
}

// rejects reports whether the node must drop a raft message, because it has no room for the entries
// or the snapshot.
func (s *diskSpace) rejects(group api.GroupID, m *raftpb.Message) bool {
	if group == api.MetaGroup {
		return false
	}
	switch m.GetType() {
	case raftpb.MsgApp:
		return s.critical && len(m.GetEntries()) > 0
	case raftpb.MsgSnap:
		return s.low
	}
	return false
}

// lackingMajority counts the voters without free space, if the others are no majority. Otherwise it
// returns zeros.
func lackingMajority(g *group, hasRoom func(api.ReplicaID) bool) (low, voters int) {
	conf, _ := g.replica.Conf()
	// A joint configuration needs a majority in both halves.
	for _, half := range [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()} {
		low := 0
		for _, id := range half {
			if !hasRoom(api.ReplicaID(id)) {
				low++
			}
		}
		if len(half) > 0 && len(half)-low <= len(half)/2 {
			return low, len(half)
		}
	}
	return 0, 0
}

// shutdownTicks is how long a node that shuts down waits for other nodes to take over leadership. On slow
// disks it waits longer, but at most slowShutdownTicks.
const (
	shutdownTicks     = 20
	slowShutdownTicks = 200
)

// shutdown hands leadership to other nodes before the node stops.
type shutdown struct {
	*self
	local *localGroups
	asked bool
	ticks int
}

func (s *shutdown) begin() {
	if s.asked {
		return
	}
	s.asked = true
	s.trace(trace.Event{Level: trace.Info, Name: "leadership is handed over"})
	s.transferAll()
}

// isDone reports whether the node may stop. It waits until other replicas have taken over the
// node's raft groups, but not for long.
func (s *shutdown) isDone() bool {
	if !s.asked {
		return false
	}
	if !s.serving || s.ticks >= s.patience() {
		return true
	}
	// An empty list from transferable would prove nothing, because raft forgets every ten ticks which
	// followers are active.
	return !slices.ContainsFunc(s.local.order, (*group).mayHandOver)
}

// patience returns how many ticks the node waits for its successors.
func (s *shutdown) patience() int {
	if s.ticks < shutdownTicks {
		return shutdownTicks // no disk makes it shorter, so the groups need not be visited
	}
	longest := 0
	for _, g := range s.local.order {
		if g.leads {
			longest = max(longest, g.replica.HandoverTicks())
		}
	}
	return min(shutdownTicks+longest, slowShutdownTicks)
}

func (s *shutdown) transferAll() {
	if !s.asked || !s.serving {
		return
	}
	s.ticks++
	for _, g := range s.transferable() {
		to, _ := g.successor(anyReplica)
		g.replica.Transfer(to)
	}
}

// transferable lists the raft groups that this node leads and that another replica could lead.
func (s *shutdown) transferable() []*group {
	return slices.DeleteFunc(slices.Clone(s.local.order), func(g *group) bool {
		if g.replica == nil || !g.replica.Leads() {
			return true
		}
		_, ok := g.successor(anyReplica)
		return !ok
	})
}

func anyReplica(api.ReplicaID) bool { return true }

// observer logs changes in the cluster, as this node sees them, for the operator.
type observer struct {
	*self
	directory *directory
	local     *localGroups
	meta      *metaGroup
	notices   notices.Notices
}

// report tells the operator, in the log, what has changed since the last report.
func (o *observer) report() {
	if o.clock.ticks%noticeEvery != 0 || !o.meta.hasState() {
		return
	}

	expected := o.expectedNodes()
	var nodes []notices.Node
	for _, node := range o.meta.state.Nodes() {
		if node.ID != o.identity.Node {
			at, _ := o.directory.addressOf(node.ID)
			nodes = append(nodes, notices.Node{
				ID:       node.ID,
				At:       at,
				Heard:    o.directory.sightings[node.ID].tick,
				Expected: expected[node.ID],
			})
		}
	}
	o.notices.Look(o.clock.ticks, nodes, o.replicas())
}

// replicas yields the replicas of this node, ascending by group.
func (o *observer) replicas() iter.Seq[notices.Replica] {
	return func(yield func(notices.Replica) bool) {
		for _, g := range o.local.order {
			if g.replica != nil && !yield(o.replicaOf(g)) {
				return
			}
		}
	}
}

func (o *observer) replicaOf(g *group) notices.Replica {
	role := g.replica.Role()
	leader, _ := o.directory.nodeOf(g.id, role.Leader)
	return notices.Replica{
		Group:     g.id,
		Told:      &g.notices,
		Replica:   g.replica.ID(),
		Term:      role.Term,
		Leads:     g.leads,
		Led:       role.Leader != 0,
		Leader:    leader,
		DiskTicks: g.electionSyncTicks(),
	}
}

// expectedNodes returns the nodes that should be sending messages to this node. These are its
// followers, the leaders that it follows, and the voters with which it must elect a leader.
func (o *observer) expectedNodes() map[api.NodeID]bool {
	nodes := make(map[api.NodeID]bool)
	add := func(g *group, r api.ReplicaID) {
		if node, ok := o.directory.nodeOf(g.id, r); ok && node != o.identity.Node {
			nodes[node] = true
		}
	}

	for _, g := range o.local.order {
		if len(nodes) >= len(o.meta.state.Nodes())-1 {
			break
		}
		if g.replica == nil {
			continue
		}
		role := g.replica.Role()
		conf, _ := g.replica.Conf()
		voters := conf.GetVoters()
		switch {
		case role.State == raft.StateLeader:
			for _, r := range g.replica.Members() {
				add(g, r)
			}
		case role.Leader != 0:
			add(g, role.Leader)
		case slices.Contains(voters, uint64(g.replica.ID())):
			for _, r := range voters {
				add(g, api.ReplicaID(r))
			}
		}
	}
	return nodes
}

// noticeEvery is the interval, in ticks, at which the observer looks for changes to log. It is long
// because each check visits every raft group on the node.
const noticeEvery = 20
