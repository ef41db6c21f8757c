package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/reprise-mq/reprise/broker/api"
)

// Status is a replica as raft sees it.
type Status struct {
	Role   string // "leader", "follower", "candidate", "pre-candidate" or "learner"
	Term   api.Term
	Leader api.ReplicaID
	Commit api.Index
	// Progress of the other replicas, on a leader only, ascending by id.
	Progress []*api.PeerProgress
}

// Status returns the replica's present status.
func (r *Replica) Status() Status {
	basic := r.raft.BasicStatus()
	s := Status{
		Role:   r.roleName(basic.RaftState),
		Term:   api.Term(basic.GetTerm()),
		Leader: api.ReplicaID(basic.Lead),
		Commit: api.Index(basic.GetCommit()),
	}
	if basic.RaftState != raft.StateLeader {
		return s
	}
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != uint64(r.cfg.ID) {
			s.Progress = append(s.Progress, &api.PeerProgress{
				Replica: id,
				Match:   p.Match,
				State:   stateName(p.State),
				InSync:  new(r.keepsUp(p)),
			})
		}
	})
	return s
}

// Copying returns how much of another replica's log this replica has copied: the bytes so far, and
// the bytes in total. Both are 0 if there is no copy under way.
func (r *Replica) Copying() (done, of int64) {
	c := r.snapshots.copying
	if c != nil {
		return c.files.Progress()
	}
	return 0, 0
}

// WaitingReads returns how many calls of Read have no answer yet.
func (r *Replica) WaitingReads() int { return r.reads.waiting }

// Votes reports whether the replica is a voter in the configuration that it has applied.
func (r *Replica) Votes() bool { return slices.Contains(r.conf.GetVoters(), uint64(r.cfg.ID)) }

// Majority returns how many voters must have an entry for its commit, at least, by the applied configuration.
func (r *Replica) Majority() int { return len(r.conf.GetVoters())/2 + 1 }

// Follows reports whether the replica is a voter that has heard its leader within an election timeout.
// A learner does not count, because it never misses its leader.
func (r *Replica) Follows() bool {
	return r.role.State == raft.StateFollower && r.role.Leader != 0 && !r.closed && r.Votes()
}

func (r *Replica) roleName(state raft.StateType) string {
	switch state {
	case raft.StateLeader:
		return "leader"
	case raft.StateCandidate:
		return "candidate"
	case raft.StatePreCandidate:
		return "pre-candidate"
	}
	if !r.Votes() {
		return "learner"
	}
	return "follower"
}

func stateName(state tracker.StateType) string {
	switch state {
	case tracker.StateReplicate:
		return "replicate"
	case tracker.StateSnapshot:
		return "snapshot"
	}
	return "probe"
}

// Members lists the other replicas in the raft configuration, ascending.
func (r *Replica) Members() []api.ReplicaID {
	all := slices.Concat(r.conf.GetVoters(), r.conf.GetLearners(), r.conf.GetVotersOutgoing())
	members := slices.Compact(ids(all))
	return slices.DeleteFunc(members, func(id api.ReplicaID) bool { return id == r.cfg.ID })
}

// Folder returns the folder of the log. It is "" if the replica is new and has no log yet.
func (r *Replica) Folder() string {
	if r.store == nil {
		return ""
	}
	return folderName(r.cfg, r.folder)
}

// Backlog reports the replica's unfinished work.
func (r *Replica) Backlog(note func(what string, amount int)) {
	noteIf := func(what string, underWay bool) {
		if underWay {
			note(what, 1)
		}
	}
	note("reads that count against the limit", r.reads.waiting)
	note("reads that wait for a quorum", len(r.reads.unsent)+len(r.reads.unconfirmed)+len(r.reads.confirmed))
	for _, s := range r.snapshots.sent {
		noteIf("snapshots that wait for an answer", r.awaitsSnapshot(s.to))
	}
	note("responses that wait for a cut of a segment", r.direct.cuts+len(r.direct.held))
	noteIf("copies of logs", r.snapshots.copying != nil || r.snapshots.copied != nil)
	noteIf("checkpoints under way", r.checkpointing)
	if r.store != nil {
		r.store.Backlog(note)
	}
}
