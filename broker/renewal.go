package broker

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
)

// renewal is the state of a replica that meta has replaced by an empty one on the same node.
//
// The old replica of a move is deleted after it has left raft's configuration. That of a renewal is
// deleted while it still votes, because a node holds only one replica of a group. An entry may owe its
// majority to it. So it goes on working until the other replicas are a majority for its whole log.
type renewal struct {
	begun bool
	// askAt is the tick at which the other replicas are next asked how far they are.
	askAt uint64
	// Under load the others never have the newest entry. So once they have reached mark, an earlier
	// end of the log, the replica takes no entries until the tick pausedUntil.
	mark        api.Index
	pausedUntil uint64
}

const (
	// renewalAskTicks is the time between two questions to the other replicas.
	renewalAskTicks = 4
	// renewalPauseTicks is short, because the group cannot commit if another replica fails in a pause.
	renewalPauseTicks = 3 * renewalAskTicks
)

// rejects reports whether the replica must drop a message at this tick.
func (r *renewal) rejects(m *raftpb.Message, tick uint64) bool {
	return tick < r.pausedUntil && m.GetType() == raftpb.MsgApp && len(m.GetEntries()) > 0
}

// isRenewed reports whether a replica has a log, and is to make way for a new one. A log under repair
// counts, because read errors may pass.
func (k *replicaKeeper) isRenewed(g *group) bool {
	p := k.meta.state.PartitionOf(g.id)
	hasLog := g.replica != nil && g.replica.Store() != nil || g.restoring
	return p != nil && hasLog && k.isUnwanted(g) && p.MayHold(k.identity.Node, k.replicaID(g))
}

// wakeIfLeaderRetires wakes a group whose leader meta does not list. A renewal deletes a leader while
// its node stays up, so no session ends that would wake the followers.
func (g *group) wakeIfLeaderRetires(p *meta.Partition) {
	if g.pace.phase != awake && p.NodeOf(g.replica.Role().Leader) == 0 {
		g.wake()
	}
}

// retire asks the other replicas how far they are, and removes a renewed replica once they can do
// without it. Earlier answers do not count, because their nodes may be gone by now.
func (k *replicaKeeper) retire(g *group) {
	if !g.renewal.begun || k.clock.ticks < g.renewal.askAt {
		return
	}
	g.renewal.begun = k.isRenewed(g) // a recovery may have made it the survivor
	g.renewal.askAt = k.clock.ticks + renewalAskTicks
	var answers []*api.GroupStatus
	for _, at := range k.directory.holders(g.id) {
		k.meta.calls.send(at, api.NewRequest(&api.DescribeNodeRequest{Group: uint64(g.id)}), func(r *api.Response) {
			if k.failed != nil || k.local.groups[g.id] != g || !k.isRenewed(g) {
				return
			}
			if s := listedReplica(k.meta.state.PartitionOf(g.id), r.GetDescribeNode()); s != nil {
				answers = append(answers, s)
				k.retireIfSpare(g, answers)
			}
		})
	}
}

// listedReplica returns a node's replica of a partition, or nil if that one is about to be deleted, too.
func listedReplica(p *meta.Partition, node *api.DescribeNodeResponse) *api.GroupStatus {
	for _, s := range node.GetGroups() {
		if api.GroupID(s.GetGroup()) == p.Group && p.NodeOf(api.ReplicaID(s.GetReplica())) != 0 {
			return s
		}
	}
	return nil
}

func (k *replicaKeeper) retireIfSpare(g *group, others []*api.GroupStatus) {
	last := lastNeeded(k.journal.Image(g.id), others)
	switch {
	case majorityHasApplied(others, last):
		k.removeReplica(g)
	case !g.restoring && majorityHasApplied(others, max(g.renewal.mark, 1)):
		if g.renewal.mark > 0 {
			g.renewal.pausedUntil = k.clock.ticks + renewalPauseTicks
			if to, ok := g.successor(func(api.ReplicaID) bool { return g.leads }); ok {
				g.replica.Transfer(to)
			}
		}
		g.renewal.mark = last
	}
}

// lastNeeded returns an index beyond which a log has helped to commit nothing. No leader truncates a log that is
// under repair or out of the group, so the others may never reach its end. A log that ends in a later term
// has all that was committed before.
func lastNeeded(log *journal.Image, others []*api.GroupStatus) api.Index {
	last := log.Last()
	term, inJournal := log.Term(last)
	if !inJournal {
		return last // a checkpoint covers only committed entries
	}
	for _, s := range others {
		if api.Term(s.GetLastTerm()) > term {
			last = min(last, api.Index(s.GetLastIndex()))
		}
	}
	return last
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
	return isMajority(newest.GetVoters()) && (len(newest.GetVotersOutgoing()) == 0 || isMajority(newest.GetVotersOutgoing()))
}
