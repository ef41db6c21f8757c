package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// directWrites writes entries once instead of twice. Their data goes to its final place in
// the active segment before they are committed, and the journal gets only the extents.
//
//	persist   the frame is written ahead of the log's end, with a forecast of its header or an empty one
//	journal   syncs the segment, and then writes the extent
//	apply     the header is written, unless the forecast holds
//
// Package segment has the rules that keep a start from taking a forecast for an applied entry.
//
// A new leader may replace directly written entries. The old data is then cut off the segment:
// after the journal has synced the new entries, and before the new entries are applied.
type directWrites struct {
	*state
	// cuts counts how often entries were replaced whose old data is not yet cut off the segment.
	cuts int
	// held keeps raft's responses while cuts is above 0, so that raft applies no new entry.
	held []*raftpb.Message
	// foreseen is the last applied entry whose forecast has held, or 0 if reportForecasts has told of it.
	foreseen api.Index
	// round is the journal's batch that got the latest entries, and gathered is their size in that batch.
	round    uint64
	gathered int
	// hasAsked is set once the journal was asked for its preference in that batch.
	hasAsked bool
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

	first := api.Index(u.Entries[0].GetIndex())
	tooFar := first > d.store.NextAhead()+api.Index(d.cfg.Limits.EntriesAhead)
	// The request comes last, because it converts the journal, which the cluster's level may not allow yet.
	if tooFar || !slices.ContainsFunc(u.Entries, d.mayHaveExtent) || !d.cfg.Journal.RequestExtents(d.store) {
		return
	}
	if !d.catchUp(first) {
		return
	}

	for _, e := range u.Entries {
		if !d.hasPlace(e) {
			return
		}
		if !d.mayHaveExtent(e) {
			d.writeWithoutExtent(e)
			continue
		}

		// A start hides the frames from the journal's first extent on. That entry's own header stays empty until it
		// is applied, and so until its extent is durable.
		followsExtent := len(u.Extents) > 0 || len(d.image.Extents()) > 0
		extent := d.store.WriteAhead(d.forecast(e), followsExtent && d.cfg.WritesHeaders())
		u.Extents = append(u.Extents, journal.Extent(extent))
		u.Holder = d.store
	}
}

// catchUp writes the entries below an index ahead that have gone through the journal, because the place of an
// entry depends on all before it. It returns false if one of them has no certain place.
func (d *directWrites) catchUp(end api.Index) bool {
	if d.store.NextAhead() == end {
		return true
	}
	for index := d.store.NextAhead(); index < end; index++ {
		e := d.image.Entries(index, index+1, 0)[0]
		if !d.hasPlace(e) {
			return false
		}
		d.writeWithoutExtent(e)
	}
	d.traceEvent(trace.Mark, "direct writes resumed", end)
	return true
}

// writeWithoutExtent writes an entry ahead whose data the journal has, or gets. Its header stays empty, because a
// checkpoint may drop the extents before it, and then no start would hide it.
func (d *directWrites) writeWithoutExtent(e *raftpb.Entry) {
	d.store.WriteAhead(d.forecast(e), false)
}

// optionalShare sets the lower bound for direct writes. Below DirectBytes/optionalShare in a round, a sync costs
// more than the second write on any disk.
const optionalShare = 8

// The first DirectBytes/leadShare of a round go through the journal, unless they are part of a larger update.
const leadShare = 16

// pays counts new entries, and reports whether they are worth a sync of their segment. That depends on what the
// partition gathers in a round of the journal. Rounds get longer when the disk is the limit, and so fuller.
func (d *directWrites) pays(entries []*raftpb.Entry) bool {
	if !d.cfg.WritesHeaders() {
		// Each frame's header will be a write of its own, which only a large frame makes up for.
		return slices.ContainsFunc(entries, d.isLarge)
	}

	round := d.cfg.Journal.Gathering()
	if round != d.round {
		// The cap lets a partition forget one huge round after a few small ones.
		d.usual += (min(d.gathered, 2*d.cfg.DirectBytes) - d.usual) / 4
		d.round = round
		d.gathered = 0
		d.hasAsked = false
	}
	bytes := 0
	for _, e := range entries {
		bytes += len(e.GetData())
	}
	d.gathered += bytes

	// The first entries of a round cannot wait to see how many will follow, so the earlier rounds count, too. But a
	// few records cost little if they are written twice, and are often all that a round gets between two full ones.
	if d.gathered < d.cfg.DirectBytes/leadShare {
		return false
	}
	expected := max(d.gathered, d.usual)
	if expected >= d.cfg.DirectBytes {
		return true
	}
	if expected < d.cfg.DirectBytes/optionalShare {
		return false
	}
	isFirst := !d.hasAsked
	d.hasAsked = true
	return d.cfg.Journal.PrefersExtents(bytes, isFirst)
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

// mayHaveForecast reports whether this node may have written a stored frame's header before it applied the entry.
func (d *directWrites) mayHaveForecast(frame *segment.Frame) bool {
	writesHeaders := d.cfg.WritesHeaders != nil && d.cfg.WritesHeaders()
	return writesHeaders && d.cfg.Journal.MayHaveExtents() && frame.MayBeForecast()
}

func (d *directWrites) isLarge(e *raftpb.Entry) bool {
	return e.GetType() == raftpb.EntryNormal && len(e.GetData()) >= d.cfg.DirectBytes
}

// hasPlace reports whether the next entry may be written ahead. It must belong in the active segment, and be
// sure neither to change Machine.SegmentBytes, nor to roll the segment.
func (d *directWrites) hasPlace(e *raftpb.Entry) bool {
	keepsSegment := !isCommand(e) || d.cfg.OnlyAppends(e.GetData())
	return keepsSegment && !d.store.FullAhead(d.machine.SegmentBytes())
}

func (d *directWrites) mayHaveExtent(e *raftpb.Entry) bool {
	return isCommand(e) && d.cfg.OnlyAppends(e.GetData())
}

func isCommand(e *raftpb.Entry) bool {
	return e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0
}

// noteForecast takes the result of appending an entry to the segment.
func (d *directWrites) noteForecast(index api.Index, forecast segment.Forecast) {
	switch forecast {
	case segment.ForecastHeld:
		d.foreseen = index
	case segment.ForecastCorrected:
		d.traceEvent(trace.Mark, "forecast corrected", index)
	case segment.NoForecast:
	}
}

// reportForecasts tells up to which entry frames were applied without a write. The simulator's oracle learns of
// all other applied entries from the disk, so it needs this event before the next segment begins.
func (d *directWrites) reportForecasts() {
	if d.foreseen != 0 {
		d.traceEvent(trace.Mark, "forecasts held", d.foreseen)
		d.foreseen = 0
	}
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
