package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// heldCommits are empty appends (MsgApp without entries) that wait for the leader's next tick, at
// most one for each follower.
//
// After each commit, raft sends such an append to tell the new commit index, and the follower
// answers it. That doubles the messages of a produce, although few clients wait for a follower to
// apply. Usually the next append comes before the tick, and tells the commit index, too.
//
// The appends are delayed and not dropped, because raft also uses them to find lost messages.
type heldCommits []*raftpb.Message

// promptCommits has, for each follower with readers, how many more commits it hears of without delay.
// It counts commits and not time, because a reader may wait in an idle partition for any time.
type promptCommits map[api.ReplicaID]int

// commitsPerRead is how many commits may pass without a read before a follower's readers count as gone.
const commitsPerRead = 1000

// ExpectReaders tells a leader that readers wait for a follower to apply entries.
func (r *Replica) ExpectReaders(follower api.ReplicaID) {
	if !r.cfg.HoldCommits || r.role.State != raft.StateLeader {
		return
	}
	if r.promptCommits == nil {
		r.promptCommits = make(promptCommits)
	}
	r.promptCommits[follower] = commitsPerRead
}

// holdCommit delays m until the next tick if m is an empty MsgApp that only announces the commit of
// a command. It reports whether it delayed m. Any MsgApp supersedes the one that is being delayed
// for the same follower.
func (r *Replica) holdCommit(m *raftpb.Message) bool {
	if !r.cfg.HoldCommits {
		return false
	}

	r.dropHeldCommit(m.GetTo())
	if len(m.GetEntries()) > 0 || !r.isCommand(api.Index(m.GetCommit())) {
		return false
	}

	to := api.ReplicaID(m.GetTo())
	if r.promptCommits[to] > 0 {
		r.promptCommits[to]--
		return false
	}
	r.heldCommits = append(r.heldCommits, m)
	return true
}

func (r *Replica) dropHeldCommit(to uint64) {
	r.heldCommits = slices.DeleteFunc(r.heldCommits, func(older *raftpb.Message) bool { return older.GetTo() == to })
}

// isCommand reports whether the journal's entry at index is a command for the state machine. The
// other entries begin a term or change the configuration. Their commits are not held back, because
// followers should apply them soon.
func (r *Replica) isCommand(index api.Index) bool {
	entries := r.image.Entries(index, index+1, 0)
	return len(entries) == 1 && entries[0].GetType() == raftpb.EntryNormal && len(entries[0].GetData()) > 0
}

func (r *Replica) sendHeldCommits() {
	for _, m := range r.heldCommits {
		r.cfg.Host.Transmit(r.cfg.Group, m)
	}
	r.heldCommits = nil
}
