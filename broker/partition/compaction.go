package partition

import (
	"iter"
	"math/bits"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// RatioScale is the Compaction.DirtyRatio that stands for 1.
const RatioScale = 1_000_000

// Compaction has the settings of a compacted topic, or is zero. No number is negative. Times are
// measured by the log's age.
type Compaction struct {
	On bool
	// DeleteRetention is how long a tombstone stays after the first pass over it.
	DeleteRetention api.Milliseconds
	// A record is not cleaned before it is MinLag old. It makes a pass due when it is MaxLag old.
	MinLag, MaxLag api.Milliseconds
	// Otherwise a pass is due when the dirty bytes reach DirtyRatio of all that it would read. As in
	// Kafka, they must also fill a segment, or the first of them must be SegmentTime old.
	SegmentTime api.Milliseconds
	DirtyRatio  int64
}

// PassDue reports whether the leader should begin a pass, and returns the highest end that it may
// have. No pass is due while one runs.
func (s *State) PassDue(age api.Milliseconds) (end api.Offset, due bool) {
	if !s.settings.Compaction.On || s.cleaning.runs() {
		return 0, false
	}
	end = s.cleanable(age)
	return end, end > s.CleanPoint() && s.dirtyDue(end, age) || s.tombstonesDue(age)
}

// EndsEarly reports whether a pass would leave records for later that were there when the last pass
// began, because they are too young or a transaction is open. Only the oldest files can be dropped, so
// such a record keeps the pieces of all passes since then on disk.
func (s *State) EndsEarly(end api.Offset) bool {
	sealed := s.cleaning.sealed
	return end < min(sealed, s.cleanLimit()) || s.Stable() < sealed
}

// cleanLimit returns the offset from which nothing is cleaned, whatever its age. The last batch below
// the stable offset always stays, because Kafka's clients reach the end of the log only by its batches.
func (s *State) cleanLimit() api.Offset {
	if s.level < api.FlowLevel {
		return s.CommittedEnd()
	}
	return max(s.CommittedEnd(), s.Stable()-1)
}

// cleanable returns the highest end of a pass.
func (s *State) cleanable(age api.Milliseconds) api.Offset {
	list, lag := s.spans.list, s.settings.Compaction.MinLag
	old := sort.Search(len(list), func(i int) bool { return age-list[i].last < lag })
	if old == 0 {
		return s.CleanPoint()
	}
	return max(s.CleanPoint(), min(list[old-1].end, s.cleanLimit()))
}

func (s *State) dirtyDue(end api.Offset, age api.Milliseconds) bool {
	dirty := int64(0)
	for _, bytes := range s.spans.within(s.CleanPoint(), end) {
		dirty += bytes
	}
	// Survivors often have a batch each. The headers must not make room for as much more dirty
	// data. But half of the bytes count in any case, which bounds the cost of passes.
	p := &s.cleaning.pieces
	clean := max(p.bytes-p.batches*batch.Overhead, p.bytes/2)
	t, waited := &s.settings.Compaction, age-s.dirtySpans()[0].first
	enough := uint64(dirty) >= s.settings.SegmentBytes || waited >= t.SegmentTime
	return waited >= t.MaxLag || enough && dirty >= fraction(dirty+clean, t.DirtyRatio, RatioScale)
}

// tombstonesDue reports whether ripe tombstones call for a pass. It waits until all are ripe, so that
// an idle log is rewritten only once for them.
func (s *State) tombstonesDue(age api.Milliseconds) bool {
	c := &s.cleaning
	since := age - s.settings.Compaction.DeleteRetention
	return s.hasTombstones() && c.ended.age <= since && c.stampedBy(since) == c.point
}

// hasTombstones reports whether the pieces may have a tombstone that will become ripe.
func (s *State) hasTombstones() bool {
	return s.cleaning.pieces.count() > 0 && s.cleaning.tombstone < s.lastRecord()
}

// ripe returns the offset below which tombstones may be dropped.
func (s *State) ripe(age api.Milliseconds) api.Offset {
	return min(s.cleaning.stampedBy(age-s.settings.Compaction.DeleteRetention), max(s.lastRecord(), 0))
}

// lastRecord is the offset of the last committed record. It stays even if it is a tombstone, so that
// a reader's position reaches the end.
func (s *State) lastRecord() api.Offset { return s.CommittedEnd() - 1 }

// compactionAwaits is State.Due for the times of compaction. The age is written only while one of
// them is running, so an idle log comes to rest.
func (s *State) compactionAwaits(age api.Milliseconds) bool {
	t := &s.settings.Compaction
	awaits := func(since, wait api.Milliseconds) bool { return s.age-since < wait && s.ageIsStale(age, wait) }
	switch {
	case !t.On:
		return false
	case s.hasTombstones() && !s.tombstonesDue(s.age) && s.ageIsStale(age, t.DeleteRetention):
		return true
	case s.CleanPoint() >= s.cleanLimit():
		return false
	}
	dirty := s.dirtySpans()
	return awaits(dirty[0].first, t.MaxLag) || awaits(dirty[0].first, t.SegmentTime) || awaits(dirty[len(dirty)-1].last, t.MinLag)
}

// dirtySpans returns the spans that end above the clean point.
func (s *State) dirtySpans() []span { return s.spans.above(s.CleanPoint()) }

// dropOldPieces applies retention by size below the clean point, where it drops piece by piece. The
// first dirty span does not count, because its size may be an estimate.
func (s *State) dropOldPieces() {
	p, keep := &s.cleaning.pieces, s.settings.RetentionBytes
	if p.trim(s.start); keep == NoLimit {
		return
	}
	dirty := s.spans.bytes
	if list := s.dirtySpans(); len(list) > 0 {
		dirty -= list[0].bytes
	}
	for p.count() > 0 && dirty+p.bytes-p.at(0).bytes >= max(keep, 1) {
		s.start = p.at(0).to
		p.trim(s.start)
	}
	s.dropOldSpans()
}

// mergeCleanSpans joins the spans below the clean point, as far as retention by time allows.
// Otherwise each pass would add a span to the state for ever.
func (s *State) mergeCleanSpans() {
	keep, merged := s.settings.RetentionTime, s.spans.list[:0]
	for _, n := range s.spans.list {
		if i := len(merged) - 1; i >= 0 && n.end <= s.cleaning.point && !outlasts(n.last-merged[i].first, keep) {
			n.absorb(&merged[i])
			merged = merged[:i]
		}
		merged = append(merged, n)
	}
	s.spans.list = merged
}

// within yields the spans that have offsets from the clean point up to an offset, each with the
// bytes that it has there. A part of a span is estimated by its share of the offsets.
func (p *spans) within(point, to api.Offset) iter.Seq2[*span, int64] {
	return func(yield func(*span, int64) bool) {
		for list, at := p.above(point), point; at < to; list, at = list[1:], list[0].end {
			if n := &list[0]; !yield(n, fraction(n.bytes, int64(min(to, n.end)-at), int64(n.end-at))) {
				return
			}
		}
	}
}

// fraction returns n * part / whole without overflow. part must not exceed whole.
func fraction(n, part, whole int64) int64 {
	high, low := bits.Mul64(uint64(n), uint64(part))
	quotient, _ := bits.Div64(high, low, uint64(whole))
	return int64(quotient)
}
