package replica

import (
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Checkpoint syncs the replica's segments, so that the journal need not keep their entries. It also
// removes the segments that retention has dropped.
func (r *Replica) Checkpoint() {
	busy := r.checkpointing || r.snapshots.copying != nil
	if busy || r.closed || r.store == nil {
		return
	}

	r.checkpointing = true
	r.gaveUpFile = false
	store := r.store
	keep := r.keep(r.dropBefore)
	// The summary must have the state at the checkpoint's index, and entries are applied during the syncs.
	writeSummary := r.prepareSummary()

	store.Checkpoint(func(at segment.Position, err error) {
		if err != nil {
			r.cfg.Host.Fail(err)
			return
		}
		if r.closed || r.store != store {
			// The position belongs to a log that was closed, or replaced by a snapshot, during the syncs.
			r.checkpointing = false
			return
		}

		if !r.Leads() { // a leader keeps its pages for consumers and followers that lag
			store.EvictUnread(segment.Position(r.image.Checkpoint), at)
		}

		mark := journal.Checkpoint(at)
		r.assertCheckpointFits(mark)
		r.cfg.Journal.Append(journal.Update{Group: r.cfg.Group, Checkpoint: &mark}, func() {
			writeSummary()
			// Recovery starts at the last synced checkpoint, so older segments may go only now.
			r.dropSegments(store, keep, func() {
				r.checkpointing = false
				r.NeedPump() // another checkpoint may be due already
			})
		})
	})
}

// Checkpointing reports whether a checkpoint of an open replica waits for the disk.
func (r *Replica) Checkpointing() bool { return r.checkpointing && !r.closed }

// dropSegments removes the segments with nothing to keep.
func (r *Replica) dropSegments(store *segment.Store, keep segment.Keep, done func()) {
	if r.closed || r.store != store || store.Droppable(keep) == 0 {
		done()
		return
	}

	// A repair may have left partly copied files that are older than the log's first segment. These go first,
	// because otherwise a crash could leave a gap between them and the rest of the log.
	assertSegmentsPrecede(r.cfg.Group, store.First()-1, r.image.Checkpoint.Segment)
	segment.RemoveUpTo(r.cfg.Files, folderName(r.cfg, r.folder), store.First()-1, func(err error) {
		switch {
		case r.closed || r.store != store:
		case err != nil:
			r.cfg.Host.Fail(err)
			return
		default:
			store.Drop(keep)
		}
		done()
	})
}

func (r *Replica) checkpointIfDue() {
	if r.store != nil && r.isCheckpointDue() {
		r.Checkpoint()
	}
}

// isCheckpointDue reports whether the journal holds too many entries of this raft group, segments can be
// removed or were given up, or the last checkpoint lacks its summary.
func (r *Replica) isCheckpointDue() bool {
	// A checkpoint frees only entries that are applied, so it is of no use while the journal has none of those.
	journalIsFull := r.image.Bytes() >= r.cfg.CheckpointBytes && r.store.Last() >= r.image.First()
	if journalIsFull || r.gaveUpFile {
		return true
	}

	// A log without records, such as meta's, keeps its old segments until the next checkpoint. A damaged
	// one cannot wait for that, because the other replicas may have removed their copies.
	urgent := r.dropBefore > 0 || r.repair.pending()
	if urgent && r.store.Droppable(r.keep(r.dropBefore)) > 0 {
		return true
	}

	return r.summarizes() && r.store.SummaryOverdue()
}

func (r *Replica) summarizes() bool { return r.cfg.Summarizes != nil && r.cfg.Summarizes() }

// prepareSummary saves the state at the start of a checkpoint, if a summary is due. Call write when the
// checkpoint is durable.
func (r *Replica) prepareSummary() (write func()) {
	store := r.store
	if !r.summarizes() || !store.SummaryDue() {
		return func() {}
	}
	index := store.Last()
	summary := store.Summarize(segment.State{
		Index:     index,
		Term:      r.appliedTerm,
		Next:      store.Next(),
		Conf:      r.conf,
		ConfIndex: r.confIndex,
		Machine:   r.machine.Save(),
	})
	return func() {
		if !r.closed && r.store == store {
			store.WriteSummary(summary)
			r.traceEvent(trace.Mark, "summary written", index)
		}
	}
}
