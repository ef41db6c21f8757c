package replica

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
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
}

// write writes the large entries of an update directly, and adds their extents to the update. It
// stops at the first entry that belongs in the next segment, or may end this one
// earlier.
func (d *directWrites) write(u *journal.Update) {
	possible := d.cfg.DirectBytes != 0 && d.cuts == 0 && d.store != nil
	if !possible || !slices.ContainsFunc(u.Entries, d.isLarge) {
		return
	}
	first := api.Index(u.Entries[0].GetIndex())
	if first > d.store.Last()+api.Index(d.cfg.Limits.EntriesAhead) {
		return
	}

	// An entry's place in the segment depends on all entries before it that are not applied yet.
	unapplied := d.image.Entries(d.store.Last()+1, first, math.MaxUint64)
	gap := int64(0)
	for _, e := range append(unapplied, u.Entries...) {
		if d.store.FullAfter(gap, d.machine.SegmentBytes()) || !d.keepsSegmentBytes(e) {
			return
		}
		index := api.Index(e.GetIndex())
		isNewAndLarge := index >= first && d.isLarge(e)
		if isNewAndLarge && d.cfg.Journal.RequestExtents(d.store) {
			extent := d.store.WriteAhead(index, gap, e.GetData(), raftentry.Sum(e))
			u.Extents = append(u.Extents, journal.Extent(extent))
			u.Holder = d.store
		}
		gap += segment.FrameBytes(e.GetData())
	}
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
