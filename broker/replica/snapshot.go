package replica

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// snapshots tracks the snapshots that this replica sends or copies. A snapshot is the whole log, as
// a list of segment files. A follower copies it in these steps:
//
//  1. Hold back raft's snapshot message.
//  2. Copy the files into a new folder, and check them. Replay the last one into a scratch machine.
//  3. Pass the message to raft. The log is complete now.
//  4. Record the new folder in the journal. After a crash before this step, the old log is in use.
//
// If raft does not need the snapshot any more, the new folder is removed.
type snapshots struct {
	// copying is the unfinished copy that this replica is making, nil if there is none.
	copying *logCopy
	// copied is the finished copy. It is set only while raft handles the snapshot message.
	copied *copiedLog
	// sent lists the followers that were sent a snapshot, and have not answered yet.
	sent []sentSnapshot
	// newcomers lists those that have begun to copy one. A follower with a full disk never does.
	newcomers []*newcomer
}

// logCopy is an unfinished copy of another replica's log.
type logCopy struct {
	message  *raftpb.Message
	files    *segment.Import
	folder   uint64
	failures int
	// awaitsOffer: the source has stopped answering, so the copy waits until a leader offers a new
	// snapshot. ticks is how long the copy has waited.
	awaitsOffer bool
	ticks       int
	// silence counts the ticks since the last heartbeat of a leader.
	silence int
	// complete: all bytes are written. verified is set when they are checked, too.
	complete bool
	verified *copiedLog
}

// copiedLog is a complete copy of another replica's log.
type copiedLog struct {
	index  api.Index
	folder uint64
	store  *segment.Store
	// replay has applied the whole log.
	replay *scratchReplay
}

type sentSnapshot struct {
	to    api.ReplicaID
	ticks int
}

// offerPatienceTicks is how long an interrupted copy waits for a new snapshot from a leader that
// it hears.
const offerPatienceTicks = 4 * snapshotPatienceTicks

// startCopy begins to copy the files that a snapshot message lists. It returns false if the message
// has an old term or offers nothing beyond the commit index; the caller then passes it to raft.
func (r *Replica) startCopy(m *raftpb.Message) (kept bool) {
	status := r.raft.BasicStatus()
	isStale := m.GetTerm() < status.GetTerm()
	isNeedless := offeredIndex(m) <= api.Index(status.GetCommit())
	if isStale || isNeedless {
		return false
	}

	manifest, err := segment.DecodeManifest(m.GetSnapshot().GetData())
	if err != nil {
		r.traceEvent(trace.Warn, "snapshot with a malformed manifest", offeredIndex(m))
		return true
	}

	current := r.snapshots.copying
	if current != nil {
		if current.awaitsOffer || m.GetTerm() > current.message.GetTerm() {
			r.resumeCopy(current, m, manifest)
		}
		return true
	}

	r.lastFolder++
	r.snapshots.copying = &logCopy{
		message: m,
		folder:  r.lastFolder,
		files:   segment.NewImport(logIn(r.cfg, r.lastFolder), manifest),
	}
	r.traceEvent(trace.Mark, "snapshot copy begun", offeredIndex(m))
	r.copyNext(r.snapshots.copying)
	return true
}

// resumeCopy continues a copy with the files of a new snapshot.
func (r *Replica) resumeCopy(c *logCopy, m *raftpb.Message, manifest []segment.File) {
	r.traceEvent(trace.Mark, "snapshot copy goes on", offeredIndex(m))
	if c.complete {
		// A snapshot has only committed entries, so the new leader could have sent the old one.
		m = &raftpb.Message{Type: m.Type, From: m.From, To: m.To, Term: m.Term, Snapshot: c.message.Snapshot}
	} else {
		c.files.Continue(manifest)
	}

	waited := c.awaitsOffer
	c.message = m
	c.failures = 0
	c.awaitsOffer = false
	c.ticks = 0

	// A copy that did not wait has a step under way, and the end of that step calls copyNext.
	if waited {
		r.copyNext(c)
	}
}

// expireCopy abandons a copy that appends have overtaken, or for which the leader offers no new snapshot.
func (r *Replica) expireCopy() {
	c := r.snapshots.copying
	if c == nil || !c.awaitsOffer {
		return
	}

	// Time without a leader does not count, so a copy survives an outage of any length.
	c.silence++
	if c.silence <= snapshotPatienceTicks || r.Leads() {
		c.ticks++
	}

	overtaken := r.Applied() >= offeredIndex(c.message)
	if overtaken || c.ticks >= offerPatienceTicks {
		r.abandonCopy()
		r.NeedPump() // the copy has held back checkpoints
	}
}

// noteMessage tells an unfinished copy of a leader's heartbeats.
func (s *snapshots) noteMessage(m *raftpb.Message) {
	if s.copying != nil && m.GetType() == raftpb.MsgHeartbeat {
		s.copying.silence = 0
	}
}

// offeredIndex returns the last index of the log that a snapshot message lists.
func offeredIndex(m *raftpb.Message) api.Index {
	return api.Index(m.GetSnapshot().GetMetadata().GetIndex())
}

// copyNext takes the next step of a copy. Only one is under way at a time.
func (r *Replica) copyNext(c *logCopy) {
	file, at, length, more := c.files.Next(r.cfg.CopyBytes())
	switch {
	case more:
		r.copyRange(c, file, at, length)
	case c.verified == nil:
		r.verifyCopy(c)
	case c.message.GetTerm() < r.raft.BasicStatus().GetTerm():
		c.awaitsOffer = true // raft would drop the message
	default:
		r.finishCopy(c)
	}
}

func (r *Replica) copyRange(c *logCopy, file api.Index, at int64, length int) {
	from := api.ReplicaID(c.message.GetFrom())
	r.cfg.Copier.CopyFrom(r.cfg.Group, from, file, at, length, func(data []byte, err error) {
		if r.closed || r.snapshots.copying != c {
			return
		}

		if err == nil && len(data) != length {
			err = fmt.Errorf("copied %d bytes of segment %d at %d, wanted %d", len(data), file, at, length)
		}
		if err != nil {
			c.failures++
			if c.failures >= r.cfg.Limits.CopyFailures {
				c.awaitsOffer = true
				return
			}
		} else {
			c.failures = 0
			c.files.Write(file, at, data)
		}
		r.copyNext(c)
	})
}

// verifyCopy checks the copied files, and derives the state at their end.
func (r *Replica) verifyCopy(c *logCopy) {
	c.complete = true
	index := offeredIndex(c.message)
	replay := &scratchReplay{machine: r.cfg.NewScratch()}
	c.files.Finish(replay, func(store *segment.Store, err error) {
		switch {
		case r.closed || r.snapshots.copying != c:
		case err != nil || store.Last() != index:
			r.traceEvent(trace.Warn, "copied snapshot does not verify", index)
			r.abandonCopy()
		default:
			c.verified = &copiedLog{index: index, folder: c.folder, store: store, replay: replay}
			r.copyNext(c)
		}
	})
}

// finishCopy gives raft the snapshot message, which was held back until the copy was complete.
func (r *Replica) finishCopy(c *logCopy) {
	r.snapshots.copying = nil
	r.snapshots.copied = c.verified
	r.step(c.message)
	r.Pump()

	// If raft has accepted the snapshot, install has taken the copy during Pump.
	unused := r.snapshots.copied
	if unused != nil {
		r.snapshots.copied = nil
		r.traceEvent(trace.Info, "copied snapshot not needed any more", unused.index)
		r.removeFolder(unused.folder)
	}
}

// AbandonUnfinishedCopy removes a copy of another replica's log that still lacks bytes, if there is one.
func (r *Replica) AbandonUnfinishedCopy() {
	c := r.snapshots.copying
	if c != nil && !c.complete {
		r.abandonCopy()
		r.NeedPump() // the copy has held back checkpoints
	}
}

func (r *Replica) abandonCopy() {
	c := r.snapshots.copying
	r.snapshots.copying = nil
	r.removeFolder(c.folder)
}

// install replaces the replica's log by the copied one, and records that in the journal update. It
// returns the number of the old log's folder, or 0 if there is none. Remove the old folder only
// after the update is synced.
func (r *Replica) install(snapshot *raftpb.Snapshot, update *journal.Update) (replaced uint64) {
	index := api.Index(snapshot.GetMetadata().GetIndex())
	copied := r.snapshots.copied
	if copied == nil || copied.index != index {
		panic(fmt.Sprintf("replica: group %d: raft installs a snapshot at %d that was not copied", r.cfg.Group, index))
	}
	r.assertKeepsCommitted("a snapshot is installed", index)

	r.snapshots.copied = nil
	replaced = r.folder
	r.folder = copied.folder
	r.store = copied.store
	if err := r.adopt(copied.replay, snapshot.GetMetadata()); err != nil {
		// The copy has been verified, so this is not damage: this release cannot read what the
		// other replica has written.
		r.cfg.Host.Fail(fmt.Errorf("group %d: snapshot at %d: %w", r.cfg.Group, index, err))
	}
	r.repairOnDamage(r.store)

	update.Install = &journal.Install{
		Replica: r.cfg.ID,
		Folder:  copied.folder,
		Index:   index,
		Term:    api.Term(snapshot.GetMetadata().GetTerm()),
	}
	mark := journal.Checkpoint(syncedEnd(copied.store))
	update.Checkpoint = &mark

	r.traceEvent(trace.Info, "snapshot installed", index)
	r.cfg.Host.Changed(r)
	return replaced
}

// syncedEnd returns the end position of a log whose files are all synced.
func syncedEnd(store *segment.Store) segment.Position {
	files := store.Manifest()
	last := files[len(files)-1]
	return segment.Position{Index: store.Last(), Segment: last.Segment, Length: last.Length}
}

// snapshotSent notes that a follower was sent a snapshot. From now on, expireSnapshots checks that
// the follower copies it.
func (r *Replica) snapshotSent(to api.ReplicaID) {
	r.snapshotDone(to)
	r.snapshots.sent = append(r.snapshots.sent, sentSnapshot{to: to})
}

func (r *Replica) snapshotDone(to api.ReplicaID) {
	r.snapshots.sent = slices.DeleteFunc(r.snapshots.sent, func(s sentSnapshot) bool { return s.to == to })
}

// NoteCopying restarts the timeout of a snapshot whose follower has asked for a part of it. asks(id)
// reports whether replica id is the requester.
func (r *Replica) NoteCopying(asks func(api.ReplicaID) bool) {
	for i := range r.snapshots.sent {
		s := &r.snapshots.sent[i]
		if asks(s.to) {
			s.ticks = 0
			r.noteFileRequest(s.to)
		}
	}
}

// ReadSegment reads a part of a segment for another replica, which copies or repairs its log. It
// passes asks to NoteCopying.
func (r *Replica) ReadSegment(
	file api.Index, at int64, length int, asks func(api.ReplicaID) bool, done func([]byte, error),
) {
	r.NoteCopying(asks)
	r.store.Copy(file, at, length, func(data []byte, err error) {
		if _, lacks := r.missingFile(); lacks && errors.Is(err, segment.ErrGone) {
			// The other replica would take ErrGone as proof that retention has dropped the segment.
			err = fmt.Errorf("%w: the oldest files of the log are missing, and segment %d with them, or given up",
				segment.ErrDamaged, file)
		}
		done(data, err)
	})
}

// expireSnapshots looks for followers that do not copy the snapshot that they were sent. It tells
// raft that these snapshots have failed. Otherwise raft would wait for ever.
func (r *Replica) expireSnapshots() {
	r.tickNewcomers()

	var late []api.ReplicaID
	for i := range r.snapshots.sent {
		s := &r.snapshots.sent[i]
		s.ticks++
		if s.ticks >= snapshotPatienceTicks {
			late = append(late, s.to)
		}
	}

	for _, to := range late {
		r.snapshotDone(to)
		if r.awaitsSnapshot(to) {
			r.raft.ReportSnapshot(uint64(to), raft.SnapshotFailure)
			r.traceEvent(trace.Mark, "snapshot offered again", 0)
		}
	}
}

// awaitsSnapshot reports whether raft waits until a follower has installed a snapshot.
func (r *Replica) awaitsSnapshot(id api.ReplicaID) (waits bool) {
	r.raft.WithProgress(func(peer uint64, _ raft.ProgressType, p tracker.Progress) {
		if peer == uint64(id) {
			waits = p.State == tracker.StateSnapshot
		}
	})
	return waits
}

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

func (s *reminder) synced() {
	s.syncing--
	s.ticks = 0
}

// remindLeader takes a message that raft has just handled.
func (r *Replica) remindLeader(m *raftpb.Message) {
	s := &r.reminder
	isLeadersHeartbeat := m.GetType() == raftpb.MsgHeartbeat && api.Term(m.GetTerm()) >= r.role.Term
	if !isLeadersHeartbeat || s.syncing > 0 {
		return
	}

	// This log matches the leader's up to the commit index. If its last entry is of the leader's term, the whole
	// log matches.
	var last api.Index
	if term, known := r.image.Term(r.image.Last()); known && term == api.Term(m.GetTerm()) {
		last = r.image.Last()
	}

	heard := api.Index(m.GetCommit())
	if heard != s.heard || heard >= max(last, r.commitIndex()) {
		s.heard = heard
		s.ticks = 0
	} else if s.ticks >= remindTicks {
		s.ticks = 0
		// raft answers this probe with the higher of last and its commit index, once the log is synced.
		r.step(&raftpb.Message{
			Type:    raftpb.MsgApp.Enum(),
			From:    m.From,
			To:      m.To,
			Term:    m.Term,
			Index:   new(uint64(last)),
			LogTerm: m.Term,
		})
	}
}
