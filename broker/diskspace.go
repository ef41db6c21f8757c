package broker

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

// diskSpace keeps a reserve on this node's disk, because committed entries must be applied and need
// room. It also knows which other nodes are short of room. Free space has three limits:
//
//	below ReserveBytes       low: as a leader, the node refuses new records and hands leadership over.
//	                         It still finishes requests under way, and takes entries as a follower.
//	below 5/8 of it          compaction waits, too, so that it never makes a disk critical.
//	below half of it         critical: the node also drops new entries of partitions, and creates no
//	                         replicas. What is left is for meta, and for entries already accepted.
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
}

// heard notes what another node says of its disk.
func (s *diskSpace) heard(from api.NodeID, low bool, spare int64) {
	if low {
		s.others[from], s.spares[from] = true, spare
	} else {
		delete(s.others, from)
		delete(s.spares, from)
	}
}

// watch runs once a tick, and sets s.low and s.critical from the free disk space. s.low is cleared
// only when 1.25 times ReserveBytes is free, so that it does not flap.
func (s *diskSpace) watch() {
	free, reserve := s.disk.Free(), s.cfg.ReserveBytes
	was := s.low
	s.low = free < reserve || was && free < reserve+reserve/4
	// No replicas are created while disk space is critically low. Keep replicasDue set, which makes
	// replicaKeeper try again, so that they are created once there is room.
	s.meta.replicasDue = s.meta.replicasDue || s.critical
	s.critical = free < reserve/2
	switch {
	case s.low && !was:
		s.trace(trace.Event{Level: trace.Warn, Name: "disk is nearly full, produces are refused",
			Detail: fmt.Sprintf("%d bytes are free, and the reserve is %d; free some space, delete records or move replicas away", free, reserve)})
	case was && !s.low:
		s.trace(trace.Event{Level: trace.Info, Name: "disk has room again"})
	}
	if s.low {
		s.transferAway()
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
			"node %d has %d bytes free on its disk and keeps %d in reserve; free some space, delete records or move replicas away, then retry",
			s.identity.Node, s.disk.Free(), s.cfg.ReserveBytes)
	}
	if len(s.others) == 0 {
		return nil
	}
	if low, voters := lackingMajority(g, func(id api.ReplicaID) bool { return s.hasRoom(g.id, id) }); low > 0 {
		return api.Errorf(api.Code_STORAGE_FULL,
			"the disks of %d of %d replicas are nearly full; free some space, delete records or move replicas away, then retry", low, voters)
	}
	return nil
}

// checkRoomForTopic returns an error if no majority of the meta group has room. This node counts like
// any other voter, because a leader of meta does not hand over when its disk is nearly full.
func (s *diskSpace) checkRoomForTopic() *api.Error {
	if low, _ := lackingMajority(s.meta.group, func(id api.ReplicaID) bool { return s.hasRoom(api.MetaGroup, id) }); low == 0 {
		return nil
	}
	return s.checkRoom(s.meta.group)
}

// lackingMajority counts the voters without free space, if the others are no majority. Otherwise it
// returns zeros.
func lackingMajority(g *group, hasRoom func(api.ReplicaID) bool) (low, voters int) {
	conf, _ := g.replica.Conf()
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

// spareBytes returns how much of the reserve compaction may still use. It is 0 unless space is low.
func (s *diskSpace) spareBytes() int64 {
	if !s.low {
		return 0
	}
	return max(s.disk.Free()-s.cfg.ReserveBytes/8*5, 0)
}

// canClean reports whether this node and a majority have space for a piece, in the journal and in a
// segment. Its pass may have to write so many bytes ahead before it frees any. If those do not fit, it
// leaves an eighth of the reserve to smaller partitions.
func (s *diskSpace) canClean(g *group, piece, ahead int64) bool {
	need := 2*piece + min(ahead, s.cfg.ReserveBytes/8)
	low, _ := lackingMajority(g, func(id api.ReplicaID) bool {
		node, _ := s.directory.nodeOf(g.id, id)
		return !s.others[node] || s.spares[node] > need
	})
	return low == 0 && (!s.low || s.spareBytes() > need)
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
