package recovery

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// unsyncedBytes limits how far a rebuild writes ahead of the disk.
const unsyncedBytes = 16 << 20

// rebuilder writes the remains of a damaged log into a new one, with the commands of a restore.
type rebuilder struct {
	*applier
	part  Partition
	old   *remains
	state *partition.State
	store *segment.Store
	// term is that of the last entry. Records keep their terms, which clients know as leader epochs.
	term     api.Term
	unsynced int
}

// rebuild passes on the new log, which is not synced yet. The old one stays as it is.
func (a *applier) rebuild(part Partition, to segment.Log, then func(*segment.Store)) {
	a.sift(*part.Log, a.journal.Log(part.Group, part.Log.Replica), outcomes{}, func(old *remains) {
		b := &rebuilder{applier: a, part: part, old: old, state: partition.New(0, 0), term: 1}
		if old.End != part.Log.End || !slices.Equal(old.Destroyed, part.Log.Destroyed) || !slices.Equal(old.Open, part.Log.Open) {
			a.end(fmt.Errorf("the damage of %s has changed since the survey; try again, or recover a copy of the original folder on a sound disk", part.Name))
			return
		}
		if err := b.state.Restore(part.fresh.Machine); err != nil {
			a.end(err)
			return
		}
		for i, t := range old.undecided {
			t.committed = part.commits[i]
		}
		b.state = partition.New(max(b.state.Level(), old.state.Level()), b.state.Settings().SegmentBytes)
		b.store = segment.Create(to, b.stateAt(part.fresh.Index))
		visible := slices.DeleteFunc(old.sources, func(s source) bool { return s.fate != nil && !s.fate.committed })
		inTurn(visible, b.copySource, func() {
			b.term = max(b.term, old.LastTerm)
			b.skipTo(old.End)
			b.term = a.plan.Term
			b.appendEntry(segment.KindEntry, nil)
			b.copyShares()
			b.appendEntry(segment.KindEntry, part.floor)
			a.ifOK(func() { then(b.store) })(nil)
		})
	})
}

func (b *rebuilder) copySource(s source, next func()) {
	loaded := func(entry []byte, err error) {
		var batches [][]byte
		if err == nil {
			batches, err = s.batches(entry, b.Node.Codecs)
		}
		for _, data := range batches {
			b.appendBatch(data)
		}
		if err != nil || b.unsynced < unsyncedBytes {
			b.ifOK(next)(err)
			return
		}
		b.unsynced = 0
		b.store.Checkpoint(func(_ segment.Position, err error) { b.ifOK(next)(err) })
	}
	if s.data != nil {
		loaded(s.data, nil)
	} else {
		s.place.Load(b.old.files, loaded)
	}
}

func (b *rebuilder) appendBatch(data []byte) {
	base, term := batch.Position(data)
	b.term = max(b.term, min(term, b.old.LastTerm))
	if batch.End(data)-b.state.End() >= segment.LeapOffsets {
		b.skipTo(base)
	}
	b.appendRange(segment.KindRecords, data)
}

func (b *rebuilder) copyShares() {
	for _, s := range b.old.state.Shares().All() {
		b.appendChange(share.Change{Kind: share.Reset, Group: s.Group, Position: s.Position, KeepsLetters: s.KeepsLetters})
	}
	for _, o := range b.old.state.Shares().Outboxes() {
		b.appendChange(share.Change{Kind: share.Owed, Group: o.Group, Letters: o.Letters})
	}
}

func (b *rebuilder) appendChange(c share.Change) {
	b.appendEntry(segment.KindEntry, partition.EncodeShares(command.Tag{}, b.plan.now, c.Append(nil)))
}

// skipTo appends offsets without records.
func (b *rebuilder) skipTo(end api.Offset) {
	if gap := end - b.state.End(); gap >= segment.LeapOffsets {
		b.appendRange(segment.KindLeap, partition.Filler(end-gap%segment.LeapOffsets))
	}
	if b.state.End() < end {
		b.appendRange(segment.KindRecords, partition.Filler(end))
	}
}

func (b *rebuilder) appendRange(kind segment.Kind, data []byte) {
	r := partition.Range{Source: uint64(b.plan.Term), From: b.state.End(), To: batch.End(data), LogStart: b.old.Start, Batches: data}
	b.appendEntry(kind, partition.EncodeRange(command.Tag{}, b.plan.now, 0, r))
}

func (b *rebuilder) appendEntry(kind segment.Kind, data []byte) {
	index, base := b.store.Last()+1, b.state.End()
	out := b.state.ApplyAt(index, data)
	if out.Code != api.Code_OK {
		b.end(fmt.Errorf("rebuild %s: %s", b.part.Name, out.Message))
		return
	}
	b.store.Append(segment.Frame{Kind: kind, Index: index, Term: b.term, Base: base, Count: out.Count, Data: data})
	if b.unsynced += len(data); b.store.Full(b.state.Settings().SegmentBytes) {
		b.store.Roll(b.stateAt(index))
	}
}

func (b *rebuilder) stateAt(index api.Index) segment.State {
	return segment.State{Index: index, Term: b.term, Next: b.state.End(), Conf: b.part.fresh.Conf, Machine: b.state.Save()}
}
