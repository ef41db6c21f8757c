package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/reprise-mq/reprise/broker/api"
)

// probe is an empty entry that a leader appends during a change of members, to learn from the
// acknowledgements. A replica that acknowledges it proves two things. It was up after the change was
// asked for. And it has synced a commit index that covers the present configuration, because each
// append carries the leader's commit index.
type probe struct {
	// term, conf and want say for what the probe stands: this leader, the index of its
	// configuration, and the members that were wanted.
	term  api.Term
	conf  api.Index
	want  Membership
	index api.Index
}

// Durable reports whether the present configuration will outlast any restart. Reconcile must have
// returned true. Only then may the removed replicas be deleted. A voter that restarts with an older
// commit index is back in the joint configuration, where it needs their votes.
//
// It also proves that no earlier change is still under way, such as that of a cancelled move.
func (r *Replica) Durable(want Membership) bool { return r.probed(want) }

// provesMajority reports whether the group can go on with the wanted voters. It sends a probe only if
// they seem able to answer, so that a change that waits for a node adds no entries.
func (r *Replica) provesMajority(want Membership) bool {
	return r.canTakeOver(want, r.CaughtUp) && r.probed(want) && r.canTakeOver(want, r.hasProbe)
}

// canTakeOver reports whether all new voters, and a majority of the wanted ones, are live.
func (r *Replica) canTakeOver(want Membership, isLive func(api.ReplicaID) bool) bool {
	live := 0
	for _, id := range want.Voters {
		if id == r.cfg.ID || isLive(id) {
			live++
		} else if !slices.Contains(r.conf.GetVoters(), uint64(id)) {
			return false
		}
	}
	return live > len(want.Voters)/2
}

// probed reports whether a probe for the wanted members is committed and applied. If there is no
// such probe yet, it appends one.
func (r *Replica) probed(want Membership) bool {
	p := &r.probe
	isCurrent := p.term == r.role.Term && p.conf == r.confIndex
	isForWanted := p.want.Revision == want.Revision && slices.Equal(p.want.Voters, want.Voters)
	if isCurrent && isForWanted {
		return r.Applied() >= p.index
	}

	// The next index may go to another entry that was proposed since the last Pump. That entry has
	// not been sent yet either, so it serves as well.
	if r.Propose(nil) == nil {
		*p = probe{term: r.role.Term, conf: r.confIndex, want: want, index: r.image.Last() + 1}
	}
	return false
}

func (r *Replica) hasProbe(id api.ReplicaID) (ok bool) {
	r.raft.WithProgress(func(peer uint64, _ raft.ProgressType, p tracker.Progress) {
		if peer == uint64(id) {
			ok = api.Index(p.Match) >= r.probe.index
		}
	})
	return ok
}
