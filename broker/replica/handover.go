package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// handover is the election of a successor that its leader has named. Under strain or on slow disks it can take
// longer than raft allows. It is lost if the leader appends again meanwhile, or if another replica calls an election.
type handover struct {
	// term is the one in which the successor stands, or 0.
	term api.Term
	// successor is known only to the leader.
	successor api.ReplicaID
	// pause counts the ticks down for which the leader takes no writes.
	pause int
	// insist counts the ticks down for which the leader begins the transfer again when raft gives it up.
	insist int
}

// handoverSteps is how often a successor syncs before its leader hears of the election: for the last
// entries, and for its own vote.
const handoverSteps = 2

// Transfer hands leadership to another replica, if this replica leads and the other is able to take
// over. It names no second successor while the first one stands, because they would split the votes.
func (r *Replica) Transfer(to api.ReplicaID) {
	if r.awaitsSuccessor() && to != r.handover.successor {
		return
	}
	r.raft.TransferLeader(uint64(to))
	r.NeedPump()

	ticks := r.HandoverTicks()
	if ticks > 0 && r.role.State == raft.StateLeader && !r.awaitsSuccessor() {
		r.handover = handover{term: r.role.Term + 1, successor: to, insist: ticks}
	}
}

// HandoverTicks returns how much longer a transfer may take because disks are slow.
func (r *Replica) HandoverTicks() int { return handoverSteps * r.StepTicks() }

// insistOnHandover is called after each of raft's ticks on a leader. raft gives a transfer up after one
// election timeout, and would then take proposals again.
func (r *Replica) insistOnHandover() {
	if r.handover.insist == 0 {
		return
	}
	r.handover.insist--
	if r.awaitsSuccessor() && r.raft.BasicStatus().LeadTransferee == raft.None {
		r.raft.TransferLeader(uint64(r.handover.successor))
	}
}

// Transfers reports whether the replica is handing its leadership over. Writes should wait meanwhile.
func (r *Replica) Transfers() bool {
	return r.raft.BasicStatus().LeadTransferee != raft.None || r.awaitsSuccessor()
}

func (r *Replica) awaitsSuccessor() bool {
	return max(r.handover.pause, r.handover.insist) > 0 && r.role.Term < r.handover.term
}

// noteHandover looks for a handover in a message that the replica sends or receives.
func (r *Replica) noteHandover(m *raftpb.Message) {
	term := api.Term(m.GetTerm())
	switch {
	case m.GetType() == raftpb.MsgTimeoutNow && r.cfg.Links.Strained():
		r.handover.term = term + 1
		r.handover.successor = api.ReplicaID(m.GetTo())
		r.handover.pause = ElectionTicks(r.cfg.ElectionTicks) + graceTicks
	case m.GetType() == raftpb.MsgVote && len(m.GetContext()) > 0: // raft marks a successor's request in this way
		r.handover.term = term
	}
}
