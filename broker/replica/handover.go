package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// handover is the election of a successor that its leader has named. Under strain it can take longer than raft
// allows. It is lost if the leader appends again meanwhile, or if another replica calls an election.
type handover struct {
	// term is the one in which the successor stands, or 0.
	term api.Term
	// successor is known only to the leader.
	successor api.ReplicaID
	// pause counts the ticks down for which the leader takes no writes.
	pause int
}

// Transfer hands leadership to another replica, if this replica leads and the other is able to take
// over. It names no second successor while the first one stands, because they would split the votes.
func (r *Replica) Transfer(to api.ReplicaID) {
	if r.awaitsSuccessor() && to != r.handover.successor {
		return
	}
	r.raft.TransferLeader(uint64(to))
	r.NeedPump()
}

// Transfers reports whether the replica is handing its leadership over. Writes should wait meanwhile.
func (r *Replica) Transfers() bool {
	return r.raft.BasicStatus().LeadTransferee != raft.None || r.awaitsSuccessor()
}

func (r *Replica) awaitsSuccessor() bool {
	return r.handover.pause > 0 && r.role.Term < r.handover.term
}

// noteHandover looks for a handover in a message that the replica sends or receives.
func (r *Replica) noteHandover(m *raftpb.Message) {
	switch term := api.Term(m.GetTerm()); {
	case m.GetType() == raftpb.MsgTimeoutNow && r.cfg.Links.Strained():
		r.handover = handover{term + 1, api.ReplicaID(m.GetTo()), ElectionTicks(r.cfg.ElectionTicks) + graceTicks}
	case m.GetType() == raftpb.MsgVote && len(m.GetContext()) > 0: // raft marks a successor's request in this way
		r.handover.term = term
	}
}
