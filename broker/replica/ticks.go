package replica

import (
	"cmp"
	"fmt"
	"slices"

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
	// underWay: since its last timeout, the replica has seen a candidate that may still win.
	underWay bool
	// ballots counts the terms that have begun since the replica last knew a leader.
	ballots int
	// lateVote: in one of these terms, a vote came after the replica had given up.
	lateVote bool
	// yielded: the replica has left its present attempt to another candidate; see yieldsTo.
	yielded bool
}

const (
	// stepSyncs is for how many syncs a replica waits while another one makes something durable: for the
	// batch that is in flight there, for the next one, and for one more because syncs vary.
	stepSyncs = 3
	// After patientBallots ballots without a winner, each further one doubles the timeout, at most
	// maxDoublings times. So a single split vote costs no longer wait.
	patientBallots = 2
	maxDoublings   = 3
)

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
		r.insistOnHandover()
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
	if r.election.elapsed >= r.backOff(r.electionTimeout()+r.voteTicks())+r.leadersGrace() {
		r.election.restart()
		r.election.underWay = false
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

// voteTicks returns how much longer the timeout is because votes must be synced. Heartbeats wait for no disk,
// so a leader is missed as soon on slow disks as on quick ones.
func (r *Replica) voteTicks() int {
	if !r.election.underWay {
		return 0
	}
	return r.StepTicks()
}

// StepTicks returns how long a majority of the voters may need to make something durable. It is 0 on quick disks.
func (r *state) StepTicks() int {
	if r.cfg.SyncTicks == nil {
		return 0
	}
	return stepSyncs * r.cfg.SyncTicks()
}

// backOff lengthens the timeout of an election that follows failed ones, if those may have been too short.
// Lost messages are no reason, because a longer wait would only delay the recovery after a partition.
func (r *Replica) backOff(ticks int) int {
	t := &r.election
	mayBeTooShort := t.underWay && (t.lateVote || r.StepTicks() > 0)
	if !mayBeTooShort {
		return ticks
	}
	return ticks << min(max(t.ballots-patientBallots, 0), maxDoublings)
}

// awaitsVotes reports whether an election waits for disks. Another one would only end it.
func (r *Replica) awaitsVotes() bool { return r.election.unsent > 0 || r.voteTicks() > 0 }

// noteRole is called when the replica's role has changed.
func (t *electionTimer) noteRole(was, now Role) {
	switch {
	case now.Leader != 0:
		t.underWay = false
		t.ballots = 0
		t.lateVote = false
	case now.Term != was.Term:
		t.underWay = true
		t.ballots++
	}
}

// notePreVote is called when the replica grants a pre-vote to another one, which will now sync its own vote.
func (r *Replica) notePreVote() {
	// Only the first pre-vote counts. Otherwise a candidate that gets no answers could keep all others waiting.
	if !r.election.underWay && r.role.Leader == 0 && r.StepTicks() > 0 {
		r.election.underWay = true
		r.election.elapsed = 0
	}
}

// answerPreVotes sends the answers to pre-votes among raft's responses, and returns the other responses. raft
// would let these answers wait for the journal, although they promise nothing. On a slow disk that would cost
// a sync or two, in which the next follower would call an election as well.
func (r *Replica) answerPreVotes(responses []*raftpb.Message) []*raftpb.Message {
	isAnswer := func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgPreVoteResp }
	// A candidate whose disk hangs must not spread its term by refusals.
	if !slices.ContainsFunc(responses, isAnswer) || api.Term(r.raft.BasicStatus().GetTerm()) > r.synced.term {
		return responses
	}

	var others []*raftpb.Message
	for _, m := range responses {
		switch {
		case !isAnswer(m):
			others = append(others, m)
		case m.GetTo() != uint64(r.cfg.ID):
			r.transmit(m)
		case r.StepTicks() > 0:
			r.step(m)
		default:
			// The majority is quick. If this replica's disk is not, the wait lets another one win.
			others = append(others, m)
		}
	}
	return others
}

// grace returns the ticks that a replica waits beyond its timeout before it gives up a peer.
//
// A link that has suddenly slowed down holds one round of heartbeats up for seconds. lag counts the ticks
// of the peer's silence that a slow link can explain. The grace grows by lag, up to lagTicks.
func (r *Replica) grace(lag int) int {
	if !r.cfg.Links.Strained() {
		return 0
	}
	return graceTicks + min(max(lag, 0), lagTicks)
}

// leadersGrace returns the grace of the replica's leader, or of that leader's successor. Only a slow message
// excuses a leader. A node that receives nothing, or whose disk hangs, sends other messages, and has to be replaced.
func (r *Replica) leadersGrace() int {
	if r.role.Leader == 0 && r.role.Term != r.handover.term {
		return 0
	}
	_, slowMessage := r.cfg.Links.Contact(r.cfg.Group, r.role.Leader)
	return r.grace(r.election.elapsed - slowMessage)
}

// followersGrace returns the grace of a follower. Anything from its node excuses it, because the slow link may be
// the one that leads there. If that link is cut instead, the follower calls an election all the same.
func (r *Replica) followersGrace(f *feed) int {
	anything, _ := r.cfg.Links.Contact(r.cfg.Group, api.ReplicaID(f.to))
	return r.grace(f.silent - anything)
}

// excuseFollowers gives followers their grace in raft's check of the quorum. It repeats their last answer to a
// heartbeat, as a network may. Such an answer confirms no read.
func (r *Replica) excuseFollowers(ticks int) {
	for _, f := range r.feeds {
		f.silent += ticks
		if f.silent > 2*heartbeatTicks && f.silent <= r.followersGrace(f) {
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
		// journal that ends before that index has lost data, and raft would panic. The node's counter
		// usually shows that earlier, but a leader of release 0.6 remembers none.
		r.cfg.Host.Fail(fmt.Errorf("group %d: its leader counts on entry %d here, and the journal ends with %d: "+
			"an older copy of the data folder? %w",
			r.cfg.Group, m.GetCommit(), r.image.Last(), journal.ErrDamaged))
		return
	}

	if r.election.yielded && m.GetType() == raftpb.MsgPreVoteResp && !m.GetReject() {
		return
	}
	if r.yieldsTo(m) {
		r.election.yielded = true
	}
	if r.isLateVote(m) {
		r.election.lateVote = true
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

// yieldsTo reports whether a message asks for a pre-vote while this replica does so, too, and its sender
// should go first. Both would win their pre-votes and then split the votes, which on slow disks costs many syncs.
func (r *Replica) yieldsTo(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgPreVote || m.GetFrom() > uint64(r.cfg.ID) || r.StepTicks() == 0 {
		return false
	}
	status := r.raft.BasicStatus()
	if status.RaftState != raft.StatePreCandidate || m.GetTerm() <= status.GetTerm() {
		return false
	}
	// A sender with a shorter log gets no pre-vote, and may be unable to win.
	last, lastTerm := r.Last()
	return cmp.Or(cmp.Compare(api.Term(m.GetLogTerm()), lastTerm), cmp.Compare(api.Index(m.GetIndex()), last)) >= 0
}

// isLateVote reports whether a message grants a vote in an election that the replica has given up.
func (r *Replica) isLateVote(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgVoteResp || m.GetReject() {
		return false
	}
	status := r.raft.BasicStatus()
	stands := status.RaftState == raft.StateCandidate && status.GetTerm() == m.GetTerm()
	return status.Lead == raft.None && !stands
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
