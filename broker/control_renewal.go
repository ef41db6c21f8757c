package broker

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file holds the renewal of a replica, by which meta replaces it with an empty one on the same node.
//
// A node runs one replica of a group, so the old one is set aside, and may be brought back. To raft, that is a
// crash and a restart. So the decisions in this file affect only availability, and none of them removes anything.

// renewal is a group's progress in a renewal. It is only in memory.
type renewal struct {
	// begun: meta has replaced this replica.
	begun bool
	// askAt is the tick at which the other replicas are next asked how far they are.
	askAt uint64
	// mark is an earlier commit index of this replica. reached: the others have applied the mark before this one.
	mark    api.Index
	reached bool
	// silence counts the ticks for which a successor without a log has got no message.
	silence uint64
	// warned: the operator was told that the renewal is blocked.
	warned bool
}

const (
	// renewalAskTicks is the time between two questions to the other replicas.
	renewalAskTicks = 4
	// bringBackTicks is the silence after which a successor gives way. It is longer than several elections,
	// because the successor loses what it has copied.
	bringBackTicks = 100
)

// isRenewed reports whether meta has replaced a replica, and has not released it yet.
func (k *replicaManager) isRenewed(g *group) bool {
	p := k.meta.state.PartitionOf(g.id)
	mine := k.replicaID(g)
	return p != nil && mine != 0 && p.NodeOf(mine) == 0 && p.MayHold(k.identity.Node, mine)
}

// renew takes a step in a group's renewal, if there is one. It is called every tickEvery ticks.
func (k *replicaManager) renew(g *group) {
	switch {
	case g.renewal.begun:
		k.askOthers(g)
	case g.replica != nil && g.replica.Store() == nil:
		k.watchSuccessor(g)
	}
}

// askOthers sets a renewed replica aside once the other replicas can go on without it.
func (k *replicaManager) askOthers(g *group) {
	if k.clock.ticks < g.renewal.askAt {
		return
	}
	if !k.isRenewed(g) {
		g.renewal = renewal{} // a recovery has made it the survivor
		return
	}
	g.renewal.askAt = k.clock.ticks + renewalAskTicks
	if g.renewal.mark == 0 {
		g.renewal.mark = k.committed(g)
	}

	// Earlier answers do not count, because their nodes may be gone by now.
	var answers []*api.GroupStatus
	for _, at := range k.directory.holders(g.id) {
		q := api.NewRequest(&api.DescribeNodeRequest{Group: uint64(g.id)})
		k.meta.calls.send(at, q, func(r *api.Response) {
			stillRenewed := k.failed == nil && k.local.groups[g.id] == g && k.isRenewed(g)
			if !stillRenewed {
				return
			}
			if s := listedReplica(k.meta.state.PartitionOf(g.id), r.GetDescribeNode()); s != nil {
				answers = append(answers, s)
				k.setAsideIfSpare(g, answers)
			}
		})
	}
}

// committed returns the commit index of a replica, which need not be open.
func (k *replicaManager) committed(g *group) api.Index {
	image := k.journal.Image(g.id)
	return max(image.Hard.Commit, image.First()-1)
}

func (k *replicaManager) setAsideIfSpare(g *group, others []*api.GroupStatus) {
	switch {
	case !majorityHasApplied(others, max(g.renewal.mark, 1)):
	case !k.space.fits(largestLog(others)):
		k.warnBlocked(g, noRoomForSuccessor)
	case len(k.journal.Aside(g.id)) == journal.MaxAside:
		k.warnBlocked(g, fmt.Sprintf("%d earlier logs are set aside already", journal.MaxAside))
	case !g.renewal.reached:
		// The others may have taken long to reach the first mark, so they must reach a recent one, too.
		g.renewal.reached = true
		g.renewal.mark = k.committed(g)
		if g.leads {
			if to, ok := g.successor(func(api.ReplicaID) bool { return true }); ok {
				g.replica.Transfer(to)
			}
		}
	default:
		k.traceLog(trace.Info, "log set aside", g.id, k.replicaID(g),
			"it is removed when the new replica is complete")
		k.closeGroup(g)
		k.journal.SetAside(g.id)
		k.followMeta()
	}
}

// largestLog returns the bytes that a copy of one of some replicas may need.
func largestLog(replicas []*api.GroupStatus) (bytes int64) {
	for _, s := range replicas {
		bytes = max(bytes, s.GetLogBytes())
	}
	return bytes
}

// watchSuccessor brings the old replica back if the new one has no log, and no leader that could give it one.
func (k *replicaManager) watchSuccessor(g *group) {
	aside := k.journal.Aside(g.id)
	if len(aside) == 0 {
		return
	}
	if k.space.low {
		k.warnBlocked(g, noRoomForSuccessor)
	}

	g.renewal.silence += tickEvery
	if g.renewal.silence >= k.cfg.stretch(bringBackTicks) {
		// A replica without a log has acknowledged nothing and is no voter, so it can be created again later.
		k.closeGroup(g)
		k.bringBack(aside[0])
	}
}

// bringBack opens a log that was set aside. The group must not run on this node.
func (k *replicaManager) bringBack(log *journal.Image) {
	k.traceLog(trace.Warn, "log brought back", log.Group, log.Replica, "the partition may need it for a majority")
	g := k.newGroup(log.Group)
	k.journal.BringBack(log.Group, log.Replica)
	// Opening removes the folders that the journal does not name, so the journal must be synced first.
	k.journal.Append(journal.Update{}, func() {
		k.recover(g, log.Replica, func() { k.meta.replicasDue = true })
	})
}

const noRoomForSuccessor = "the disk has no room for the new log beside the old one"

func (k *replicaManager) warnBlocked(g *group, why string) {
	if g.renewal.warned {
		return
	}
	g.renewal.warned = true
	k.trace(trace.Event{Level: trace.Warn, Name: "replica cannot be rebuilt", Group: g.id,
		Detail: why + "; free some space, or take the replica off this node with 'reprise cluster move'"})
}

// offersTooLittle reports whether a message offers a snapshot that may lack committed entries of a log that is
// set aside. A successor refuses such a snapshot. So once it has a log, the old one has no record of its own.
func offersTooLittle(m *raftpb.Message, j *journal.Journal, id api.GroupID) bool {
	if m.GetType() != raftpb.MsgSnap {
		return false
	}
	offer := m.GetSnapshot().GetMetadata()
	return slices.ContainsFunc(j.Aside(id), func(log *journal.Image) bool { return !covers(offer, log) })
}

// covers reports whether a snapshot has all committed entries of a log.
func covers(offer *raftpb.SnapshotMetadata, log *journal.Image) bool {
	// No leader truncates a closed log, so the group may never reach its end. But a snapshot that ends in a later
	// term has all that was committed before. The journal knows no term for an entry below its checkpoint.
	term, known := log.Term(log.Last())
	isLater := known && api.Term(offer.GetTerm()) > term
	return isLater || api.Index(offer.GetIndex()) >= log.Last()
}

// listedReplica returns a node's replica of a partition, or nil if that one is being renewed, too.
func listedReplica(p *meta.Partition, node *api.DescribeNodeResponse) *api.GroupStatus {
	for _, s := range node.GetGroups() {
		if api.GroupID(s.GetGroup()) == p.Group && p.NodeOf(api.ReplicaID(s.GetReplica())) != 0 {
			return s
		}
	}
	return nil
}

// majorityHasApplied reports whether the replicas that have applied an entry are a majority in the
// newest configuration that they know. A replica applies an entry only after it has synced it.
func majorityHasApplied(replicas []*api.GroupStatus, index api.Index) bool {
	var newest *api.GroupStatus
	var have []uint64
	for _, s := range replicas {
		if api.Index(s.GetApplied()) >= index {
			have = append(have, s.GetReplica())
		}
		if s.GetApplied() > newest.GetApplied() {
			newest = s
		}
	}

	isMajority := func(voters []uint64) bool {
		lacking := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return slices.Contains(have, id) })
		return 2*len(lacking) < len(voters)
	}
	if !isMajority(newest.GetVoters()) {
		return false
	}
	// A joint configuration needs a majority in both halves.
	outgoing := newest.GetVotersOutgoing()
	return len(outgoing) == 0 || isMajority(outgoing)
}
