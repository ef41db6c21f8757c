package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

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
		refusal.Commit, refusal.LogTerm = new(uint64(r.confIndex)), &term
	}
}

// learnRemoval commits the entry that a refusal names, if this replica has it. raft takes a commit index
// only from a leader, so the sender counts as one for an empty append.
func (r *Replica) learnRemoval(refusal *raftpb.Message) {
	status := r.raft.BasicStatus()
	if status.Lead != raft.None || status.GetTerm() != refusal.GetTerm() || status.GetCommit() >= refusal.GetCommit() {
		return
	}
	_ = r.raft.Step(&raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: refusal.From, To: refusal.To, Term: refusal.Term,
		Index: refusal.Commit, LogTerm: refusal.LogTerm, Commit: refusal.Commit,
	})
	_ = r.raft.ForgetLeader()
}
