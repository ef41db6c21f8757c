package partition

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/segment"
)

// This file keeps a recovered partition from giving out an offset twice. The recovery sets a floor, and the log leaps
// to it before the next batch. Until then a restore can still fill the offsets below. docs/design/recovery.md has the reasons.

// leastLeap is more than the offsets by which a surviving replica can be behind the lost ones.
const leastLeap api.Offset = 1 << 36

// floor is what the latest recovery has left. It is zero if there was none.
type floor struct {
	term api.Term
	// kept is where the log ended then. No batch is appended below offset.
	kept, offset api.Offset
}

// Floor is the last step of a partition's recovery.
type Floor struct {
	// Term is that of the recovery.
	Term api.Term
	// Offset is the lowest that a new record may get. The partition raises it to far above its own end.
	Offset api.Offset
	// Shares are share groups that begin at the end of the log, if the recovery has lost their progress.
	Shares []string
}

// FloorAt returns an offset above all that were given out before a recovery, for a partition whose end is unknown.
// recoveries must grow with each recovery of the partition.
//
// Only the time, in microseconds, orders recoveries that know nothing of each other, such as those of two copies of a
// folder. The count covers clocks that disagree, by 19 hours each. The sum is exact as a JSON number.
func FloorAt(now api.Milliseconds, recoveries uint64) api.Offset {
	const part = maxRestoredEnd / 2
	micros := min(max(api.Offset(now), 0), part/1000) * 1000
	return micros + api.Offset(min(recoveries, uint64(part/leastLeap)))*leastLeap
}

// EncodeFloor makes the command that sets a floor. It needs api.SafetyLevel.
func EncodeFloor(tag Tag, now api.Milliseconds, f Floor) []byte {
	b := command.Append(nil, command.Head{Kind: kindFloor, Tag: tag, Now: now})
	b = appendOffsets(codec.AppendUvarint(b, uint64(f.Term)), f.Offset)
	b = codec.AppendUvarint(b, uint64(len(f.Shares)))
	for _, group := range f.Shares {
		b = codec.AppendBytes(b, []byte(group))
	}
	return b
}

// FloorOf returns the floor of a command, if it has one.
func FloorOf(data []byte) (Floor, bool) {
	c, ok := decode(data)
	return c.floor, ok && c.head.Kind == kindFloor
}

// EncodeLeap makes the command that appends one of the ranges of LeapToFloor.
func EncodeLeap(tag Tag, now, age api.Milliseconds, r Range) []byte {
	return encodeRange(kindLeap, tag, now, age, r)
}

// Reach is the highest offset at which a reader may wait. Before a leap it is above End, because readers may
// have passed records that the recovery has lost.
func (s *State) Reach() api.Offset { return max(s.end, s.floor.offset) }

// MustLeap reports whether the log has yet to reach its floor. It refuses batches until then.
func (s *State) MustLeap() bool { return s.end < s.floor.offset }

// LeapToFloor returns the ranges that take the log to its floor. It takes two, because a frame counts either single
// offsets or units of segment.LeapOffsets.
func (s *State) LeapToFloor() (ranges []Range) {
	from := s.end
	for _, to := range []api.Offset{from + (s.Reach()-from)%segment.LeapOffsets, s.Reach()} {
		if to > from {
			ranges = append(ranges, Range{From: from, To: to, Batches: Filler(to)})
			from = to
		}
	}
	return ranges
}

// EndOfTerm corrects the offset of the first batch after a term. The batch of a leap is at its end, but the lost
// records were at its beginning.
func (s *State) EndOfTerm(term api.Term, nextBatch api.Offset) api.Offset {
	if term < s.floor.term {
		return min(nextBatch, s.floor.kept)
	}
	return nextBatch
}

// Distance counts the offsets from one up to another, without those that the log has leapt over.
func (s *State) Distance(from, to api.Offset) api.Offset {
	return max(to-from, 0) - s.leaps.Within(from, to)
}

func (s *State) setFloor(f *Floor) {
	// The command may be repeated.
	if f.Term > s.floor.term {
		aboveEnd := min(s.end, maxRestoredEnd) + leastLeap
		offset := min(max(f.Offset, aboveEnd, s.floor.offset), maxRestoredEnd)
		s.floor = floor{term: f.Term, kept: s.end, offset: offset}
	}

	for _, group := range f.Shares {
		if _, survives := s.shares.Get(group); !survives {
			// A partition that has too many groups refuses this one's fetches too.
			_, _ = s.shares.Apply(&share.Change{Kind: share.Reset, Group: group, Position: share.Position{Next: s.end}})
		}
	}
}

// takeLeap appends a range of LeapToFloor, unless a marker or a restore has overtaken it.
func (s *State) takeLeap(r *Range, out *Outcome) {
	all, err := r.describe(s.level)
	if err != nil || !all.Control || r.From != s.end || r.To > s.floor.offset {
		out.refuse(api.Code_NOT_READY, "the log cannot leap from offset %d to %d; retry after a pause", r.From, r.To)
		return
	}
	if !s.endsInLeap() {
		// The leap shares its span with the next records. If retention took it with older ones, a reader in it would
		// be out of range, although it has missed nothing.
		s.beginSpan(all)
	}
	s.advance(r, out)
	s.extendLastSpan(all)
	s.leaps = s.leaps.Add(Gap{r.From, r.To})
}

func (s *State) endsInLeap() bool { return len(s.leaps.reaching(s.end)) > 0 }

func (s *State) hasLeaps() bool { return s.floor.term > 0 || len(s.leaps) > 0 }

func readFloor(r *codec.Reader) Floor {
	f := Floor{Term: api.Term(r.Uvarint()), Offset: api.Offset(r.Uvarint())}
	for range r.Count(1) {
		f.Shares = append(f.Shares, string(r.Bytes()))
	}
	return f
}

func (s *State) appendLeaps(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(s.floor.term))
	return s.leaps.append(appendOffsets(b, s.floor.kept, s.floor.offset))
}

func (s *State) readLeaps(from *codec.Reader) bool {
	r := &rangeReader{Reader: from}
	s.floor = floor{term: api.Term(r.Uvarint()), kept: r.offset(0, s.end), offset: r.offset(0, maxRestoredEnd)}
	s.leaps = r.gaps(s.end)
	return r.ok() && s.hasLeaps()
}
