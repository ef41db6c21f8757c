package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Pump carries out what raft has ready: it sends messages, gives new entries to the journal, and
// applies committed entries to the state machine. The host calls Pump once after a burst of events.
func (r *Replica) Pump() {
	if r.closed {
		return
	}
	r.dirty = false
	r.reads.startReads()

	changed := false
	for r.raft.HasReady() {
		ready := r.raft.Ready()
		if ready.SoftState != nil || !raft.IsEmptyHardState(ready.HardState) {
			changed = true
		}
		more := r.handleReady(ready)
		if !more {
			break
		}
	}

	if changed {
		r.updateRole()
	}
	r.checkpointIfDue()
}

// handleReady carries out one Ready. It returns false if the Ready held only messages for other
// replicas, because raft then has nothing more to do.
func (r *Replica) handleReady(ready raft.Ready) (more bool) {
	// The journal comes first, because appends take their entries from it.
	for _, m := range ready.Messages {
		if m.GetType() == raftpb.MsgStorageAppend {
			r.persist(m)
		}
	}

	more = len(ready.ReadStates) > 0
	for _, state := range ready.ReadStates {
		r.reads.confirmRead(state)
	}

	var votes []*raftpb.Message
	for i, m := range ready.Messages {
		switch m.GetType() {
		case raftpb.MsgVote:
			votes = append(votes, m)
		case raftpb.MsgStorageAppend:
			more = true
		case raftpb.MsgStorageApply:
			r.apply(m)
			more = true
		case raftpb.MsgApp:
			r.sendAppend(m, ready.Messages[i+1:])
		default:
			r.transmit(m)
		}
	}

	if len(votes) > 0 {
		// Vote requests wait until the candidate's own vote is durable, though raft would allow the replica to
		// send them earlier. Otherwise a candidate could win, lose power, and forget that it led in this term.
		// It could then win the same term again, and write other entries with the same indexes and term.
		// The empty update writes nothing: its callback runs once all earlier updates are synced.
		r.election.unsent++
		r.cfg.Journal.Append(journal.Update{Group: r.cfg.Group}, func() {
			r.election.unsent--
			r.sendResponses(votes)
		})
	}
	return more
}

// persist gives the journal what must be durable. This is where a produce waits for its sync:
// raft's acknowledgements, to itself and to other replicas, are sent by the callback of
// Journal.Append, which runs after the sync. Without them nothing is committed, and the node answers
// the client only when the entry is committed and applied.
//
// The data of an entry may bypass the journal: r.direct writes it to the segment. The callback
// then runs after the syncs of both files.
func (r *Replica) persist(m *raftpb.Message) {
	update := journal.Update{Group: r.cfg.Group, Entries: r.withProposals(m.GetEntries())}
	// raft sets the term, the vote and the commit index together, or none of them.
	if m.Term != nil {
		update.Hard = &journal.HardState{
			Term:   api.Term(m.GetTerm()),
			Vote:   api.ReplicaID(m.GetVote()),
			Commit: api.Index(m.GetCommit()),
		}
	}
	if len(update.Entries) > 0 {
		r.assertKeepsCommitted("entries are written", api.Index(update.Entries[0].GetIndex()))
	}

	responses := r.answerPreVotes(m.GetResponses())
	snapshot := m.GetSnapshot()
	switch {
	case !raft.IsEmptySnap(snapshot):
		// Until the update is synced, a crash brings the old log back. So the acknowledgement and the
		// removal of the old log both wait for the sync.
		replaced := r.install(snapshot, &update)
		written := r.journalAfter(&update)
		r.cfg.Journal.Append(update, func() {
			r.synced.advance(written)
			r.sendResponses(responses)
			r.removeFolder(replaced)
		})
	case r.direct.replacedBy(update.Entries):
		// A new leader's entries replace entries whose data is in the segment already.
		persistAndCut(r, update, responses)
	case len(responses) > 0:
		// The usual case, and that of a produce.
		r.direct.write(&update)
		r.reminder.syncing++
		written := r.journalAfter(&update)
		r.cfg.Journal.Append(update, func() {
			r.synced.advance(written)
			r.reminder.synced()
			r.sendResponses(responses)
		})
	default:
		// No response waits for this update, so the journal may put its write off.
		r.cfg.Journal.Append(update, nil)
	}
}

// sendResponses sends raft's acknowledgements of an update that is durable now.
func (r *Replica) sendResponses(responses []*raftpb.Message) {
	if r.closed {
		return
	}
	if r.direct.cuts > 0 {
		// The responses would let raft apply new entries while the data that they replace is still in the
		// segment, where a crash would bring it back. persistAndCut sends them after the cut.
		r.direct.held = append(r.direct.held, responses...)
		return
	}

	for _, m := range responses {
		r.assertPromiseIsSynced(m)
		if m.GetTo() == uint64(r.cfg.ID) {
			r.step(m)
		} else {
			r.transmit(m)
		}
	}
}

func (r *Replica) transmit(m *raftpb.Message) {
	r.noteHandover(m)
	if m.GetType() == raftpb.MsgSnap {
		r.endFeed(m.GetTo())
		r.snapshotSent(api.ReplicaID(m.GetTo()))
	}
	if isRefusedVote(m) {
		r.tellRemoval(m)
	} else if m.GetType() == raftpb.MsgPreVoteResp {
		r.notePreVote()
	}
	r.cfg.Host.Transmit(r.cfg.Group, m)
}

// apply runs committed entries through the state machine and appends them to the segments. It does
// not sync the segments: the journal keeps an entry until a checkpoint, unless its data was written
// directly, and so is synced already (see persist).
func (r *Replica) apply(m *raftpb.Message) {
	mustBeReal(m.GetEntries())
	for _, e := range m.GetEntries() {
		r.standIns.unapplied = max(r.standIns.unapplied-len(e.GetData()), 0)
		r.assertCanApply(e)
		r.applyEntry(e)
	}
	r.direct.reportForecasts()

	r.reads.releaseReads()
	for _, response := range m.GetResponses() {
		r.step(response)
	}
}

// frameOf returns the frame of an entry that takes no offsets.
func frameOf(e *raftpb.Entry) segment.Frame {
	frame := segment.Frame{
		Kind:  segment.KindEntry,
		Type:  e.GetType(),
		Index: api.Index(e.GetIndex()),
		Term:  api.Term(e.GetTerm()),
		Data:  e.GetData(),
	}
	frame.SetSum(raftentry.Sum(e))
	return frame
}

func (r *Replica) applyEntry(e *raftpb.Entry) {
	frame := frameOf(e)
	frame.Base = r.store.Next()
	if frame.Type == raftpb.EntryNormal {
		frame.Count = r.machine.Apply(frame.Index, frame.Data, frame.Sum())
		frame.Kind = r.cfg.kindOf(&frame)
	} else {
		// ApplyConfChange may ask for a snapshot. The log does not have this entry yet, so the log and the
		// configuration of that snapshot would not match.
		r.applyingConf = true
		r.conf = r.raft.ApplyConfChange(decodeConfChange(frame))
		r.applyingConf = false
		r.confIndex = frame.Index
		r.endOldFeeds()
	}

	r.noteApplied(&frame)
	r.direct.noteForecast(frame.Index, r.store.Append(frame))
	r.rollIfFull()
}

// kindOf returns the kind of frame for a command that has been applied.
func (c *Config) kindOf(frame *segment.Frame) segment.Kind {
	switch {
	case frame.Count == 0:
		return segment.KindEntry
	case c.Leaps != nil && c.Leaps(frame.Data):
		return segment.KindLeap
	}
	return segment.KindRecords
}

// noteApplied notes the term of an entry, and whether it ends its segment.
func (r *Replica) noteApplied(frame *segment.Frame) {
	r.appliedTerm = frame.Term
	r.rollDue = frame.Type == raftpb.EntryNormal && r.cfg.Rolls != nil && r.cfg.Rolls(frame.Data)
}

// rollIfFull starts a new segment, with the present state, if the last segment is full or its last
// entry ends it. Only the applied entries decide that, so every replica does it at the same entry.
func (r *Replica) rollIfFull() {
	switch {
	case r.rollDue:
		r.rollDue = false
		r.traceEvent(trace.Mark, "segment rolled by an entry", r.store.Last())
	case !r.store.Full(r.machine.SegmentBytes()):
		return
	}

	r.direct.reportForecasts()
	r.store.Roll(segment.State{
		Index:   r.store.Last(),
		Term:    r.appliedTerm,
		Next:    r.store.Next(),
		Conf:    r.conf,
		Machine: r.machine.Save(),
	})
}

// updateRole tells the host when the replica's role has changed. If the replica no longer leads,
// the waiting reads fail.
func (r *Replica) updateRole() {
	status := r.raft.BasicStatus()
	now := Role{State: status.RaftState, Term: api.Term(status.GetTerm()), Leader: api.ReplicaID(status.Lead)}
	if now == r.role {
		return
	}
	was := r.role
	r.role = now
	r.standIns.unapplied = 0

	newTerm := now.Term != was.Term
	newState := now.State != was.State
	restartsTimer := newTerm || newState && now.State != raft.StatePreCandidate
	if restartsTimer {
		r.election.restart()
	}
	r.election.noteRole(was, now)

	// A replica can lose its leadership and win a later term between two calls. Then both steps apply.
	lostLeadership := was.State == raft.StateLeader && (newState || newTerm)
	if lostLeadership {
		r.reads.FailReads()
		r.snapshots.sent = nil
		r.snapshots.newcomers = nil
		r.handover.insist = 0
		r.heldCommits = nil
		r.promptCommits = nil
	}
	wonLeadership := now.State == raft.StateLeader && (newState || newTerm)
	if wonLeadership {
		r.traceEvent(trace.Info, "became leader", api.Index(0))
		r.earlier = r.commitIndex()
		r.latest = r.commitIndex()
		r.sampleAge = 0
	}

	r.cfg.Host.Changed(r)
}

func (r *state) traceEvent(level trace.Level, name string, index api.Index) {
	r.cfg.Trace(trace.Event{
		Level:   level,
		Name:    name,
		Group:   r.cfg.Group,
		Replica: r.cfg.ID,
		Term:    r.role.Term,
		Index:   index,
	})
}

// decodeConfChange reads raft's configuration change from an entry.
func decodeConfChange(frame segment.Frame) raftpb.ConfChangeI {
	var change raftpb.ConfChangeI
	var err error
	if frame.Type == raftpb.EntryConfChange {
		v1 := &raftpb.ConfChange{}
		change = v1
		err = unmarshal(frame.Data, v1)
	} else {
		v2 := &raftpb.ConfChangeV2{}
		change = v2
		err = unmarshal(frame.Data, v2)
	}
	if err != nil {
		panic(fmt.Sprintf("replica: committed configuration change %d cannot be decoded", frame.Index))
	}
	return change
}
