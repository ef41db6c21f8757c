package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/reprise-mq/reprise/broker/api"
)

// Membership lists the voters and learners that a raft group ought to have.
type Membership struct {
	Voters, Learners []api.ReplicaID // each ascending
	// Revision tells two requests for the same members apart.
	Revision uint64
	// Successors are the voters that a leader tries first, in this order, if it is itself to be removed.
	Successors []api.ReplicaID
}

// Reconcile moves the group one step towards the membership that the meta group wants, if this
// replica leads. It returns true once the committed configuration is the wanted one. The steps are:
//
//  1. New replicas enter as learners.
//  2. The new voters catch up. They and a majority of all future voters then acknowledge a probe.
//     Without that majority the group would stop, although its present voters commit the change.
//  3. One joint change promotes the new voters and removes the unwanted replicas.
//
// After an interruption, the next call continues from where the group stands.
func (r *Replica) Reconcile(want Membership) (settled bool) {
	if !r.Serves() || len(want.Voters) == 0 {
		return false
	}
	if len(r.conf.GetVotersOutgoing()) > 0 {
		r.leaveJoint()
		return false
	}

	changes := r.nextChange(want)
	if len(changes) == 0 {
		return sameMembers(r.conf, want)
	}
	if r.changesVoters(changes) && !r.provesMajority(want) {
		return false
	}

	if removesVoter(changes, r.cfg.ID) {
		// This replica is to be removed, so another replica must lead first. If no other replica
		// can lead yet, the change only adds the wanted voters, and one of them can lead
		// afterwards. In this way a group with a single replica moves to another node.
		if to, ok := r.firstAbleToLead(slices.Concat(want.Successors, want.Voters)); ok {
			r.Transfer(to)
			return false
		}
		changes = slices.DeleteFunc(changes, func(c *raftpb.ConfChangeSingle) bool {
			return c.GetType() != raftpb.ConfChangeAddNode
		})
		if len(changes) == 0 {
			return false
		}
	}

	_ = r.raft.ProposeConfChange(&raftpb.ConfChangeV2{
		Transition: raftpb.ConfChangeTransitionAuto.Enum(),
		Changes:    changes,
	})
	r.NeedPump()
	return false
}

// GreetNewcomers sends a heartbeat ahead of time to each replica that has acknowledged nothing yet. raft goes on
// with such a replica only when a heartbeat is answered. Only a leader may call it.
func (r *Replica) GreetNewcomers() {
	r.raft.WithProgress(func(peer uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.Match == 0 && peer != uint64(r.cfg.ID) {
			r.transmit(&raftpb.Message{
				Type: raftpb.MsgHeartbeat.Enum(),
				From: new(uint64(r.cfg.ID)),
				To:   new(peer),
				Term: new(uint64(r.role.Term)),
			})
		}
	})
}

// leaveJoint ends the joint configuration of an idle group. raft proposes that itself, but only when it
// has applied an entry, and it drops the proposal during a transfer of leadership, which may fail.
func (r *Replica) leaveJoint() {
	if r.Applied() == r.image.Last() {
		_ = r.raft.ProposeConfChange(nil) // the same entry as raft's own
		r.NeedPump()
	}
}

// changesVoters reports whether a change promotes a replica, or takes the vote from one.
func (r *Replica) changesVoters(changes []*raftpb.ConfChangeSingle) bool {
	return slices.ContainsFunc(changes, func(c *raftpb.ConfChangeSingle) bool {
		return c.GetType() == raftpb.ConfChangeAddNode || slices.Contains(r.conf.GetVoters(), c.GetNodeId())
	})
}

// followers is what a leader knows about the other replicas. It decides which of them can be
// promoted, removed or made the leader.
type followers struct {
	*state
	// latest and earlier are the last two periodic samples of the commit index; latest is sampleAge
	// ticks old. A follower has caught up once its log reaches the older sample (see CaughtUp).
	earlier, latest api.Index
	sampleAge       int
}

// HasMembers reports whether m is the configuration that this replica has applied.
func (r *followers) HasMembers(m Membership) bool {
	return len(r.conf.GetVotersOutgoing()) == 0 && sameMembers(r.conf, m)
}

// nextChange returns the configuration change to propose next, or nil if there is none.
func (r *followers) nextChange(want Membership) []*raftpb.ConfChangeSingle {
	voters := ids(r.conf.GetVoters())
	learners := ids(r.conf.GetLearners())
	for _, id := range slices.Concat(want.Voters, want.Learners) {
		if !slices.Contains(voters, id) && !slices.Contains(learners, id) {
			return singleChange(raftpb.ConfChangeAddLearnerNode, id)
		}
	}

	var changes []*raftpb.ConfChangeSingle
	for _, id := range want.Voters {
		if !slices.Contains(voters, id) {
			changes = append(changes, singleChange(raftpb.ConfChangeAddNode, id)...)
		}
	}
	for _, id := range slices.Concat(voters, learners) {
		switch {
		case slices.Contains(want.Voters, id):
		case slices.Contains(want.Learners, id):
			if slices.Contains(voters, id) {
				changes = append(changes, singleChange(raftpb.ConfChangeAddLearnerNode, id)...)
			}
		default:
			changes = append(changes, singleChange(raftpb.ConfChangeRemoveNode, id)...)
		}
	}
	return changes
}

// CaughtUp reports whether a follower or learner is active, and has all entries that were committed
// some ticks ago. Only a leader can tell. A limit on the number of missing entries would not work:
// under load, a distant follower always lacks the entries that are on their way (Ongaro's thesis,
// 4.2.1).
func (r *followers) CaughtUp(id api.ReplicaID) (ok bool) {
	r.raft.WithProgress(func(peer uint64, _ raft.ProgressType, p tracker.Progress) {
		if peer == uint64(id) {
			ok = p.State == tracker.StateReplicate && p.RecentActive && api.Index(p.Match) >= r.earlier
		}
	})
	return ok
}

// InSync is like CaughtUp, but leaves it to the caller to find out whether the follower is alive. So
// its answer does not flicker when raft clears RecentActive, which an idle follower sets only seconds
// later.
func (r *followers) InSync(id api.ReplicaID) (ok bool) {
	r.raft.WithProgress(func(peer uint64, _ raft.ProgressType, p tracker.Progress) {
		if peer == uint64(id) {
			ok = r.keepsUp(p)
		}
	})
	return ok
}

// Behind lists the other replicas that are not in sync, ascending.
func (r *followers) Behind() (list []uint64) {
	r.raft.WithProgress(func(peer uint64, _ raft.ProgressType, p tracker.Progress) {
		if peer != uint64(r.cfg.ID) && !r.keepsUp(p) {
			list = append(list, peer)
		}
	})
	return list
}

func (r *followers) keepsUp(p tracker.Progress) bool {
	return p.State == tracker.StateReplicate && api.Index(p.Match) >= r.earlier
}

// Settled reports whether this replica is a leader with nothing to do. The leader has applied its
// whole log, all followers are active and up to date, and no transfer of leadership is under way.
func (r *followers) Settled() bool {
	last := r.image.Last()
	settled := r.Serves() && r.Applied() == last && r.raft.BasicStatus().LeadTransferee == raft.None
	r.raft.WithProgress(func(_ uint64, _ raft.ProgressType, p tracker.Progress) {
		upToDate := p.State == tracker.StateReplicate && p.RecentActive && api.Index(p.Match) == last
		settled = settled && upToDate
	})
	return settled
}

// commitSampleTicks is the time between two samples of the commit index. CaughtUp compares a
// follower with the older of the last two samples. So a caught-up follower lags by at most one
// election timeout, and delays the group no longer than an election would.
const commitSampleTicks = electionTicks / 2

// sampleCommit notes the commit index every commitSampleTicks.
func (r *followers) sampleCommit(ticks int) {
	r.sampleAge += ticks
	// On slow disks, a follower that is as quick as the majority still lags by a sync or two.
	if r.sampleAge >= commitSampleTicks && r.sampleAge >= r.StepTicks() {
		r.earlier = r.latest
		r.latest = r.commitIndex()
		r.sampleAge = 0
	}
}

func (r *state) commitIndex() api.Index { return api.Index(r.raft.BasicStatus().GetCommit()) }

// CanLead reports whether a follower is a voter and has caught up, so that it can take over
// leadership at once.
func (r *followers) CanLead(id api.ReplicaID) bool {
	return slices.Contains(r.conf.GetVoters(), uint64(id)) && r.CaughtUp(id)
}

// Successor returns a voter that can take over leadership and for which suitable returns true. The
// second result is false if there is none.
func (r *followers) Successor(suitable func(api.ReplicaID) bool) (api.ReplicaID, bool) {
	voters := slices.DeleteFunc(ids(r.conf.GetVoters()), func(id api.ReplicaID) bool { return !suitable(id) })
	return r.firstAbleToLead(voters)
}

// firstAbleToLead returns the first candidate that can take over leadership from this replica.
func (r *followers) firstAbleToLead(candidates []api.ReplicaID) (api.ReplicaID, bool) {
	for _, id := range candidates {
		if id != r.cfg.ID && r.CanLead(id) {
			return id, true
		}
	}
	return 0, false
}

func singleChange(kind raftpb.ConfChangeType, id api.ReplicaID) []*raftpb.ConfChangeSingle {
	return []*raftpb.ConfChangeSingle{{Type: kind.Enum(), NodeId: new(uint64(id))}}
}

func removesVoter(changes []*raftpb.ConfChangeSingle, id api.ReplicaID) bool {
	return slices.ContainsFunc(changes, func(c *raftpb.ConfChangeSingle) bool {
		return c.GetNodeId() == uint64(id) && c.GetType() != raftpb.ConfChangeAddNode
	})
}

func sameMembers(conf *raftpb.ConfState, want Membership) bool {
	return slices.Equal(ids(conf.GetVoters()), want.Voters) && slices.Equal(ids(conf.GetLearners()), want.Learners)
}

// ids converts raft's uint64 ids to replica ids, and sorts them.
func ids(numbers []uint64) []api.ReplicaID {
	list := make([]api.ReplicaID, len(numbers))
	for i, n := range numbers {
		list[i] = api.ReplicaID(n)
	}
	slices.Sort(list)
	return list
}

// applyConfChange returns the configuration after a change, as raft would compute it. It is for the
// recovery, when raft does not run yet.
func applyConfChange(conf *raftpb.ConfState, change raftpb.ConfChangeI) (*raftpb.ConfState, error) {
	changer := confchange.Changer{Tracker: tracker.MakeProgressTracker(1, 0)}
	cfg, progress, err := confchange.Restore(changer, conf)
	if err != nil {
		return nil, err
	}
	changer.Tracker.Config = cfg
	changer.Tracker.Progress = progress

	v2 := change.AsV2()
	if v2.LeaveJoint() {
		cfg, progress, err = changer.LeaveJoint()
	} else if autoLeave, joint := v2.EnterJoint(); joint {
		cfg, progress, err = changer.EnterJoint(autoLeave, v2.Changes...)
	} else {
		cfg, progress, err = changer.Simple(v2.Changes...)
	}
	if err != nil {
		return nil, err
	}
	changer.Tracker.Config = cfg
	changer.Tracker.Progress = progress
	return changer.Tracker.ConfState(), nil
}

// A candidate may not know that the removal of a voter is committed, for example because it lost its
// commit index in a power failure. It then needs that voter. If the removed voter has the longer log, it
// refuses, and it may not campaign itself, so the group would never have a leader again.
//
// So a replica without a vote says in its refusals which entry took the vote away. raft does not use
// Commit and LogTerm in these messages, and older releases ignore them.

func isRefusedVote(m *raftpb.Message) bool {
	return m.GetReject() && (m.GetType() == raftpb.MsgPreVoteResp || m.GetType() == raftpb.MsgVoteResp)
}

// tellRemoval adds the last change of the configuration to a refusal, if this replica has no vote.
func (r *Replica) tellRemoval(refusal *raftpb.Message) {
	id := uint64(r.cfg.ID)
	if slices.Contains(r.conf.GetVoters(), id) || slices.Contains(r.conf.GetVotersOutgoing(), id) {
		return
	}
	if term, err := (storage{r}).Term(uint64(r.confIndex)); err == nil {
		refusal.Commit = new(uint64(r.confIndex))
		refusal.LogTerm = &term
	}
}

// learnRemoval commits the entry that a refusal names, if this replica has it.
func (r *Replica) learnRemoval(refusal *raftpb.Message) {
	status := r.raft.BasicStatus()
	leaderlessInTerm := status.Lead == raft.None && status.GetTerm() == refusal.GetTerm()
	if !leaderlessInTerm || status.GetCommit() >= refusal.GetCommit() {
		return
	}

	// raft takes a commit index only from a leader, so the sender counts as one for an empty append.
	_ = r.raft.Step(&raftpb.Message{
		Type:    raftpb.MsgApp.Enum(),
		From:    refusal.From,
		To:      refusal.To,
		Term:    refusal.Term,
		Index:   refusal.Commit,
		LogTerm: refusal.LogTerm,
		Commit:  refusal.Commit,
	})
	_ = r.raft.ForgetLeader()
}
