package replica

import (
	"encoding/binary"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// reads makes reads linearizable with raft's ReadIndex (Ongaro's thesis, 6.4). A quorum first
// confirms that the leader still leads. Then the read waits until everything that was committed at
// that time is applied.
//
// All reads that wait when ReadIndex is called form a round, and share this call. A later read
// needs another call, because the quorum may have answered before the read arrived.
type reads struct {
	*state
	// unsent holds the callbacks of the reads for which ReadIndex has not been called yet.
	// Replica.Pump makes that call.
	unsent []func(error)
	// unconfirmed lists the ReadIndex requests that raft has not answered yet, oldest first. raft's
	// answer, a ReadState, carries the request's sequence number.
	unconfirmed []readRound
	// confirmed lists the ReadIndex requests that raft has answered. They wait until their read
	// index is applied.
	confirmed []readRound
	// held has the requests of learners that wait for the first entry of this leader; see holdRead.
	held []*raftpb.Message
	// lastRound is the sequence number of the newest ReadIndex request.
	lastRound uint64
	// waiting counts the reads in unsent, unconfirmed and confirmed. It is at most Limits.Reads.
	waiting int
}

// readRound has the reads that share one ReadIndex call.
type readRound struct {
	number  uint64
	waiting []func(error)
	ticks   int
	index   api.Index // the read index; set once raft has answered the ReadIndex call
}

// Read calls done when the state machine has applied every entry that was committed before this
// call. done gets ErrReadLost if that cannot be confirmed, and ErrReadsFull if too many reads wait
// already. On a follower, Read asks the leader.
func (r *reads) Read(done func(error)) {
	if r.closed {
		done(ErrReadLost)
		return
	}
	if r.waiting >= r.cfg.Limits.Reads {
		done(ErrReadsFull)
		return
	}
	r.waiting++
	r.unsent = append(r.unsent, done)
	r.needPump()
}

// startReads hands the reads that wait to raft, once it can confirm them.
func (r *reads) startReads() {
	if len(r.held) > 0 && r.canConfirm() {
		for _, m := range r.held {
			_ = r.raft.Step(m) // an error only says that raft dropped the message
		}
		r.held = nil
	}

	if len(r.unsent) == 0 || !r.canConfirm() {
		return
	}
	r.lastRound++
	r.unconfirmed = append(r.unconfirmed, readRound{number: r.lastRound, waiting: r.unsent})
	r.unsent = nil
	context := binary.LittleEndian.AppendUint64(nil, r.cfg.Nonce)
	context = binary.LittleEndian.AppendUint64(context, r.lastRound)
	r.raft.ReadIndex(context)
}

// canConfirm reports whether ReadIndex may be called: there is a leader, and if it is this replica,
// it has applied an entry of its own term. raft waits for that entry itself, except in a group with
// one voter. There it answers at once with its commit index, which may have gone back in a restart.
func (r *reads) canConfirm() bool {
	status := r.raft.BasicStatus()
	if status.RaftState == raft.StateLeader && len(r.conf.GetVoters()) == 1 {
		return r.appliedTerm == api.Term(status.GetTerm())
	}
	return status.Lead != raft.None
}

// holdRead reports whether a message is a learner's read that raft would answer too early. The read
// then waits for the leader's first entry, too.
func (r *reads) holdRead(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgReadIndex || !r.Leads() || r.canConfirm() {
		return false
	}
	if len(r.held) < r.cfg.Limits.HeldReads {
		r.held = append(r.held, m)
	}
	return true
}

// confirmRead handles raft's answer to a ReadIndex request. It ignores the answer if the request
// was made before the node restarted, or has already failed.
func (r *reads) confirmRead(state raft.ReadState) {
	isOfThisProcess := len(state.RequestCtx) == 16 && binary.LittleEndian.Uint64(state.RequestCtx) == r.cfg.Nonce
	if !isOfThisProcess {
		return
	}

	number := binary.LittleEndian.Uint64(state.RequestCtx[8:])
	for i, round := range r.unconfirmed {
		if round.number == number {
			round.index = api.Index(state.Index)
			r.unconfirmed = append(r.unconfirmed[:i:i], r.unconfirmed[i+1:]...)
			r.confirmed = append(r.confirmed, round)
			break
		}
	}
	r.releaseReads()
}

// releaseReads completes the reads whose read index is known and has been applied.
func (r *reads) releaseReads() {
	r.startReads() // a sole voter may just have applied its first entry

	var late []readRound
	ready := r.confirmed
	r.confirmed = nil
	for _, round := range ready {
		if round.index > r.Applied() {
			late = append(late, round)
			continue
		}
		r.answerReads(round.waiting, nil)
	}
	r.confirmed = append(late, r.confirmed...)
}

// expireReads fails the reads that have waited too long.
func (r *reads) expireReads() {
	if len(r.unsent) > 0 && r.raft.BasicStatus().Lead == raft.None {
		// ReadIndex cannot be called without a leader. Move the reads to r.unconfirmed anyway, so
		// that they time out there instead of waiting for ever.
		r.lastRound++
		r.unconfirmed = append(r.unconfirmed, readRound{number: r.lastRound, waiting: r.unsent})
		r.unsent = nil
	}

	var expired []func(error)
	r.unconfirmed, expired = r.ageRounds(r.unconfirmed, expired)
	r.confirmed, expired = r.ageRounds(r.confirmed, expired)
	r.answerReads(expired, ErrReadLost)
}

// ageRounds adds a tick to the age of each round. It returns the rounds that have not timed out.
// It appends the callbacks of the other rounds to expired, and returns that slice, too.
func (r *reads) ageRounds(rounds []readRound, expired []func(error)) (kept []readRound, _ []func(error)) {
	for _, round := range rounds {
		round.ticks++
		if round.ticks < r.readTicks() {
			kept = append(kept, round)
		} else {
			expired = append(expired, round.waiting...)
		}
	}
	return kept, expired
}

// readTicks returns how long a read may wait.
func (r *reads) readTicks() int {
	ticks := readPatience * ElectionTicks(r.cfg.ElectionTicks)
	if r.role.Leader == 0 {
		return ticks
	}
	// A read waits for a new leader's first entry, and until this replica has synced what is committed.
	return ticks + r.StepTicks()
}

// FailReads fails every waiting read.
func (r *reads) FailReads() {
	rounds := append(r.unconfirmed, r.confirmed...)
	unsent := r.unsent
	r.unconfirmed = nil
	r.confirmed = nil
	r.unsent = nil
	for _, round := range rounds {
		r.answerReads(round.waiting, ErrReadLost)
	}
	r.answerReads(unsent, ErrReadLost)
}

func (r *reads) answerReads(waiting []func(error), err error) {
	r.waiting -= len(waiting)
	for _, done := range waiting {
		done(err)
	}
}
