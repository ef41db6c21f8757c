package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/prng"
)

// electionTimer decides when a replica that does not lead starts an election. It replaces raft's
// own timer, which draws its timeouts from crypto/rand and so cannot be replayed from a seed.
type electionTimer struct {
	// elapsed counts the ticks since the replica heard from a leader, voted or changed its role.
	elapsed int
	// restarts counts the timeouts that were drawn before the current one.
	restarts uint64
	// unsent counts the elections whose requests for votes wait for the disk. The timer stands meanwhile, or
	// a candidate with slow syncs would start over before anyone can answer.
	unsent int
}

// ElectionTicks returns the election timeout that a setting stands for.
func ElectionTicks(setting int) int { return max(setting, electionTicks) }

// restart begins a new timeout.
func (t *electionTimer) restart() {
	t.elapsed = 0
	t.restarts++
}

// Tick tells the replica that a number of ticks have passed.
func (r *Replica) Tick(ticks int) {
	r.handover.pause = max(r.handover.pause-ticks, 0)
	r.reminder.ticks += ticks
	if r.role.State == raft.StateLeader {
		r.sampleCommit(ticks)
		r.sendHeldCommits()
		r.excuseFollowers(ticks)
	}

	for range ticks {
		r.tickRaft()
		r.reads.expireReads()
		r.expireSnapshots()
		r.expireCopy()
	}
	if r.role.State == raft.StateLeader {
		r.pumpIfReady()
	}

	r.cacheAge += ticks
	if r.cacheAge >= r.cfg.Limits.CacheTicks && r.store != nil {
		r.cacheAge = 0
		r.store.DropCaches()
	}
}

// tickRaft moves raft's clock on by one tick. Only a leader gets RawNode.Tick, for its heartbeats
// and its check of the quorum. The others get TickQuiesced, which ages the leader's lease but never
// starts an election.
func (r *Replica) tickRaft() {
	if r.role.State == raft.StateLeader && r.Leads() {
		r.raft.Tick()
		return
	}
	r.raft.TickQuiesced()
	if r.election.unsent > 0 {
		return
	}

	r.election.elapsed++
	if r.election.elapsed < electionTicks {
		return // no timeout is shorter, so this tick need not draw one
	}
	if r.election.elapsed >= r.electionTimeout()+r.grace() {
		r.election.restart()
		r.Campaign()
	}
}

// electionTimeout is from the setting to just under twice that, as in raft. It differs between
// replicas and between attempts, so that a split vote seldom repeats.
func (r *Replica) electionTimeout() int {
	draw := prng.Hash(r.cfg.Nonce, uint64(r.cfg.Group), uint64(r.cfg.ID), r.election.restarts)
	least := ElectionTicks(r.cfg.ElectionTicks)
	return least + int(prng.Scale(draw, int64(least)))
}

// grace returns the ticks that a replica waits beyond its timeout before it gives up its leader, or that
// leader's successor.
func (r *Replica) grace() int {
	expectsLeader := r.role.Leader != 0 || r.role.Term == r.handover.term
	if expectsLeader && r.cfg.Links.Strained() {
		return graceTicks
	}
	return 0
}

// excuseFollowers gives followers their grace in raft's check of the quorum. It repeats their last answer to a
// heartbeat, as a network may. Such an answer confirms no read.
func (r *Replica) excuseFollowers(ticks int) {
	for _, f := range r.feeds {
		f.silent += ticks
		if f.silent > 2*heartbeatTicks && f.silent <= r.grace() {
			r.step(&raftpb.Message{
				Type: raftpb.MsgHeartbeatResp.Enum(),
				From: new(f.to),
				To:   new(uint64(r.cfg.ID)),
				Term: new(f.term),
			})
		}
	}
}

// TickSlowly is Tick for a quiescent group. It moves raft's clock on by just one heartbeat interval,
// however many ticks have passed. So a leader sends one heartbeat.
func (r *Replica) TickSlowly(ticks int) {
	r.cacheAge += ticks - heartbeatTicks
	r.Tick(heartbeatTicks)
}

// step hands a message to raft. It ignores raft's errors: they only say that raft dropped the
// message.
func (r *Replica) step(m *raftpb.Message) {
	isLeadersHeartbeat := m.GetType() == raftpb.MsgHeartbeat && api.Term(m.GetTerm()) >= r.image.Hard.Term
	if isLeadersHeartbeat && api.Index(m.GetCommit()) > r.image.Last() {
		// A heartbeat's commit index never exceeds what this follower has acknowledged. So a
		// journal that ends before that index has lost data.
		r.cfg.Host.Fail(fmt.Errorf("group %d: its leader counts on entry %d here, and the journal ends with %d: "+
			"an older copy of the data folder? %w",
			r.cfg.Group, m.GetCommit(), r.image.Last(), journal.ErrDamaged))
		return
	}

	_ = r.raft.Step(m)
	if isRefusedVote(m) {
		r.learnRemoval(m)
	}
	if r.delaysElection(m) {
		r.election.elapsed = 0
	}
	r.remindLeader(m)
	r.pumpIfReady()
}

// delaysElection reports whether a message that raft has just handled came from the leader, or from
// a candidate for which this replica has voted.
func (r *Replica) delaysElection(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		return api.Term(m.GetTerm()) >= r.role.Term
	case raftpb.MsgVote:
		status := r.raft.BasicStatus()
		return status.GetTerm() == m.GetTerm() && status.GetVote() == m.GetFrom()
	}
	return false
}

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
	term := api.Term(m.GetTerm())
	switch {
	case m.GetType() == raftpb.MsgTimeoutNow && r.cfg.Links.Strained():
		r.handover = handover{
			term:      term + 1,
			successor: api.ReplicaID(m.GetTo()),
			pause:     ElectionTicks(r.cfg.ElectionTicks) + graceTicks,
		}
	case m.GetType() == raftpb.MsgVote && len(m.GetContext()) > 0: // raft marks a successor's request in this way
		r.handover.term = term
	}
}
