package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// directWrites writes large entries once instead of twice. Their data goes to its final place in
// the active segment before they are committed, and the journal gets only the extents.
//
//	persist   the data is written ahead of the log's end
//	journal   syncs the segment, and then writes the extent
//	apply     the frame's header is filled in
//
// A new leader may replace directly written entries. The old data is then cut off the segment:
// after the journal has synced the new entries, and before the new entries are applied.
type directWrites struct {
	*state
	// cuts counts how often entries were replaced whose old data is not yet cut off the segment.
	cuts int
	// held keeps raft's responses while cuts is above 0, so that raft applies no new entry.
	held []*raftpb.Message
	// round is the journal's batch that got the latest entries, and gathered is their size in that batch.
	round    uint64
	gathered int
	// usual is a moving average of gathered over the earlier rounds.
	usual int
}

// write writes the entries of an update directly if that pays, and adds their extents to the update. It
// stops at the first entry that belongs in the next segment, or may end this one earlier.
func (d *directWrites) write(u *journal.Update) {
	if d.cfg.DirectBytes == 0 || len(u.Entries) == 0 {
		return
	}
	pays := d.pays(u.Entries)
	if !pays || d.cuts > 0 || d.store == nil {
		return
	}

	// An entry's place in the segment depends on all entries before it, so those are written too.
	first := api.Index(u.Entries[0].GetIndex())
	end := first + api.Index(len(u.Entries))
	for index := d.store.NextAhead(); index < end; index++ {
		isNew := index >= first
		var e *raftpb.Entry
		if isNew {
			e = u.Entries[index-first]
		} else {
			e = d.image.Entries(index, index+1, 0)[0]
		}
		if d.store.FullAhead(d.machine.SegmentBytes()) || !d.keepsSegmentBytes(e) || !d.cfg.Journal.RequestExtents(d.store) {
			return
		}

		// A start hides the frames from the journal's first extent on. That entry's own header stays empty until it
		// is applied, and so until its extent is durable.
		extents := d.image.Extents()
		followsExtent := len(u.Extents) > 0 || len(extents) > 0 && extents[0].Index < index
		extent := d.store.WriteAhead(d.forecast(e), followsExtent && d.cfg.WritesHeaders())
		if isNew && e.GetType() == raftpb.EntryNormal && extent.Length > 0 {
			u.Extents = append(u.Extents, journal.Extent(extent))
			u.Holder = d.store
		}
	}
}

// pays counts new entries, and reports whether they are worth a sync of their segment.
func (d *directWrites) pays(entries []*raftpb.Entry) bool {
	round := d.cfg.Journal.Gathering()
	if round != d.round {
		d.usual += (d.gathered - d.usual) / 4
		d.round = round
		d.gathered = 0
	}
	for _, e := range entries {
		d.gathered += len(e.GetData())
	}
	if !d.cfg.WritesHeaders() {
		return slices.ContainsFunc(entries, d.isLarge)
	}
	return max(d.gathered, d.usual) >= d.cfg.DirectBytes
}

// forecast returns the frame that an entry will have, unless the state machine refuses it.
func (d *directWrites) forecast(e *raftpb.Entry) segment.Frame {
	frame := frameOf(e)
	if frame.Type == raftpb.EntryNormal {
		frame.Count = d.cfg.Offsets(frame.Data)
		frame.Kind = d.cfg.kindOf(&frame)
	}
	return frame
}

func (d *directWrites) isLarge(e *raftpb.Entry) bool {
	return e.GetType() == raftpb.EntryNormal && len(e.GetData()) >= d.cfg.DirectBytes
}

// keepsSegmentBytes reports whether an entry is sure neither to change Machine.SegmentBytes, nor to
// roll the segment.
func (d *directWrites) keepsSegmentBytes(e *raftpb.Entry) bool {
	return e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0 || d.cfg.OnlyAppends(e.GetData())
}

// replacedBy reports whether new entries replace one that was written directly.
func (d *directWrites) replacedBy(entries []*raftpb.Entry) bool {
	return len(entries) > 0 && d.store != nil && api.Index(entries[0].GetIndex()) <= d.store.LastAhead()
}

// persistAndCut gives the journal an update that replaces directly written entries. It then cuts
// their data off the segment.
func persistAndCut(r *Replica, u journal.Update, responses []*raftpb.Message) {
	d := &r.direct
	store := r.store
	from := api.Index(u.Entries[0].GetIndex())
	r.traceEvent(trace.Mark, "direct write replaced", from)

	// Once the update is durable, no extent may be left by which a start would hide the replaced frames.
	store.HideAhead(from)
	u.Holder = store

	d.cuts++
	cut := func(err error) {
		if err != nil {
			r.cfg.Host.Fail(err)
			return
		}
		d.cuts--
		if d.cuts == 0 {
			held := d.held
			d.held = nil
			r.sendResponses(held)
		}
	}

	// The cut waits for the sync, because until then the journal on the disk still refers to the old data.
	written := r.journalAfter(&u)
	r.cfg.Journal.Append(u, func() {
		r.synced.advance(written)
		r.sendResponses(responses)
		if r.closed || r.store != store {
			cut(nil) // the whole folder is about to go
			return
		}
		store.CutAhead(from, cut)
	})
}
