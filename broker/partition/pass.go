package partition

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Pass is one run of compaction. It replaces the log from its start up to End with pieces.
type Pass struct {
	// Number counts the passes of the partition, from 1.
	Number uint64
	// Cursor is where the next piece begins.
	Cursor, End api.Offset
	// Ripe is the offset below which the pass drops tombstones.
	Ripe api.Offset
}

// cleaning is the state of compaction.
type cleaning struct {
	// point is the clean point, though it may be below the log start.
	point  api.Offset
	pieces pieces
	newest api.Index
	// pass is the running pass. If there is none, only its Number is set.
	pass Pass
	// sealed is where the log ended when the last pass began. Later batches go into a new span.
	sealed api.Offset
	// ended has the clean point and the age at the end of the last pass.
	ended stamp
	// stamps ascend in both fields. There are at most maxStamps.
	stamps []stamp
	// tombstone is the first one that earlier passes have kept, and nextTombstone the first one that
	// the running pass has kept. Each may be noTombstone.
	tombstone, nextTombstone api.Offset
	// purged is above every tombstone that was dropped for its age. Below api.OperationsLevel it is not
	// saved, and equals point.
	purged api.Offset
}

// stamp says that the offsets below end were clean when the log had a certain age.
type stamp struct {
	end api.Offset
	age api.Milliseconds
}

const (
	maxStamps              = 16
	noTombstone api.Offset = math.MaxInt64
)

func newCleaning() cleaning { return cleaning{tombstone: noTombstone, nextTombstone: noTombstone} }

// CleanPoint is the offset below which pieces serve reads. No key occurs twice there. It is never
// below LogStart.
func (s *State) CleanPoint() api.Offset { return max(s.start, s.cleaning.point) }

// Compacted reports whether the partition is being compacted, or has cleaned offsets.
func (s *State) Compacted() bool { return s.settings.Compaction.On || s.cleaning.point > s.start }

// Pass returns the running pass, if there is one.
func (s *State) Pass() (Pass, bool) { return s.cleaning.pass, s.cleaning.runs() }

// Sizes returns about how many bytes the batches below the clean point have, and the others.
func (s *State) Sizes() (clean, dirty int64) { return s.cleaning.pieces.bytes, s.spans.bytes }

// Bounds describes the log to a reader that copies it.
func (s *State) Bounds() *api.LogBounds {
	b := &api.LogBounds{
		Start: int64(s.start), Stable: int64(s.Stable()), End: int64(s.end),
		Clean: int64(s.CleanPoint()), Successors: int64(min(s.cleaning.sealed, s.Stable())), Purged: int64(s.cleaning.purged),
	}
	for _, leap := range s.leaps {
		b.Leaps = append(b.Leaps, &api.OffsetLeap{From: int64(leap.From), To: int64(leap.To)})
	}
	return b
}

// Unstamped returns the offset for which the leader should propose EncodeStamp, if there is one.
func (s *State) Unstamped() (api.Offset, bool) {
	c := &s.cleaning
	return c.ended.end, c.ended.end > c.stampedBy(s.age)
}

func (c *cleaning) runs() bool { return c.pass.End > 0 }

func (s *State) beginPass(end api.Offset, out *Outcome) {
	if !s.settings.Compaction.On || end <= s.start || end < s.CleanPoint() || end > s.cleanable(s.age) {
		out.refuse(api.Code_OFFSET_OUT_OF_RANGE, "a pass cannot end at offset %d: the log or its settings have changed", end)
		return
	}
	s.endPass()
	c := &s.cleaning
	c.pass = Pass{Number: c.pass.Number + 1, Cursor: s.start, End: end, Ripe: s.ripe(s.age)}
	c.sealed = s.end
}

// takePiece applies a piece. Retention may have moved the cursor into it since it was proposed.
func (s *State) takePiece(index api.Index, p *Piece, out *Outcome) {
	c := &s.cleaning
	if p.Pass != c.pass.Number || max(p.From, s.start) != c.pass.Cursor || p.To <= c.pass.Cursor || p.To > c.pass.End {
		out.refuse(api.Code_OFFSET_OUT_OF_RANGE, "the piece from offset %d to %d is not the next one of a running pass", p.From, p.To)
		return
	}
	live, ok := p.describe(index, s.level)
	if !ok {
		out.refuse(api.Code_CORRUPT_BATCH, "the piece from offset %d to %d is malformed", p.From, p.To)
		return
	}
	if p.FirstTombstone != NoOffset {
		c.nextTombstone = min(c.nextTombstone, p.FirstTombstone)
	}
	c.pieces.replace(live, p.To)
	for n, bytes := range s.spans.within(s.CleanPoint(), p.To) {
		n.bytes -= bytes
		s.spans.bytes -= bytes
	}
	c.pass.Cursor, c.point, c.newest = p.To, max(c.point, p.To), index
	s.ledger.forget(c.point)
	switch ripe := min(c.pass.Ripe, p.To); {
	case s.level < api.OperationsLevel:
		c.purged = c.point
	case c.tombstone < ripe:
		c.purged = max(c.purged, ripe)
	}
}

// advancePass keeps the cursor within the log, and ends a pass that has nothing left to do.
func (s *State) advancePass() {
	if c := &s.cleaning; c.runs() {
		if c.pass.Cursor = max(c.pass.Cursor, s.start); c.pass.Cursor >= c.pass.End {
			s.endPass()
		}
	}
}

// endPass ends the running pass, if there is one. It may be abandoned at any cursor, because each
// piece leaves a correct log.
func (s *State) endPass() {
	c := &s.cleaning
	if !c.runs() {
		return
	}
	if c.pass.Cursor >= c.point {
		c.tombstone = noTombstone // no piece of an earlier pass is left
	}
	c.tombstone, c.nextTombstone = min(c.tombstone, c.nextTombstone), noTombstone
	c.pass, c.ended = Pass{Number: c.pass.Number}, stamp{c.point, s.age}
	c.pieces.rewind()
	s.mergeCleanSpans()
}

// addStamp notes that the offsets below end are clean now.
func (s *State) addStamp(end api.Offset) {
	c := &s.cleaning
	if end > c.point || end <= c.stampedBy(s.age) {
		return
	}
	// The next stamp covers the offsets of one that is removed. That can only delay a tombstone's end.
	list := append(c.stamps, stamp{end, s.age})
	for len(list) > 1 && s.age-list[1].age >= s.settings.Compaction.DeleteRetention {
		list = list[1:]
	}
	if len(list) > maxStamps {
		closest := 1
		for i := 2; i < maxStamps; i++ {
			if list[i+1].age-list[i-1].age < list[closest+1].age-list[closest-1].age {
				closest = i
			}
		}
		list = slices.Delete(list, closest, closest+1)
	}
	c.stamps = list
}

// stampedBy returns the offset below which the log is known to have been clean at an age.
func (c *cleaning) stampedBy(age api.Milliseconds) (end api.Offset) {
	for _, t := range c.stamps {
		if t.age <= age {
			end = t.end
		}
	}
	return end
}
