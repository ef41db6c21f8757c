package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// remindTicks is how long a follower waits before it acknowledges its entries again.
const remindTicks = electionTicks / 2

// reminder lets a follower acknowledge its entries again, if its leader seems not to know of them. A leader
// that has offered a snapshot sends no probes. If the offer or its answer is lost, the follower would get
// no entries until the offer expires, and might then copy a log that it has already.
type reminder struct {
	// heard is the commit index of the last heartbeat, which never exceeds what the leader knows to be here.
	heard api.Index
	// ticks counts how long heartbeats have stayed at that index, since the last answer.
	ticks int
	// syncing counts the journal updates for which answers wait.
	syncing int
}

func (s *reminder) synced() { s.syncing, s.ticks = s.syncing-1, 0 }

// remindLeader takes a message that raft has just handled.
func (r *Replica) remindLeader(m *raftpb.Message) {
	s := &r.reminder
	if m.GetType() != raftpb.MsgHeartbeat || api.Term(m.GetTerm()) < r.role.Term || s.syncing > 0 {
		return
	}
	// This log matches the leader's up to the commit index. If its last entry is of the leader's term, the whole
	// log matches.
	var last api.Index
	if term, known := r.image.Term(r.image.Last()); known && term == api.Term(m.GetTerm()) {
		last = r.image.Last()
	}
	if heard := api.Index(m.GetCommit()); heard != s.heard || heard >= max(last, r.commitIndex()) {
		s.heard, s.ticks = heard, 0
	} else if s.ticks >= remindTicks {
		s.ticks = 0
		// raft answers this probe with the higher of last and its commit index, once the log is synced.
		r.step(&raftpb.Message{Type: raftpb.MsgApp.Enum(), From: m.From, To: m.To, Term: m.Term, Index: new(uint64(last)), LogTerm: m.Term})
	}
}
