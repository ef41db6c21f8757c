package partition

import (
	"fmt"
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/segment"
)

// maxRestoredEnd limits the offsets of a restore, so that any gap needs only one leap.
const maxRestoredEnd = segment.LeapOffsets*segment.LeapOffsets - 1

// Range is a part of a backup, or of a leap: the offsets from From up to, but not including, To. It has fewer than
// segment.LeapOffsets, or else is a gap with a multiple of that.
type Range struct {
	// Source identifies what is restored.
	Source   uint64
	From, To api.Offset
	// LogStart is the source's. The offsets below it are deleted as they arrive.
	LogStart api.Offset
	// Batches are plain batches with ascending base offsets, or a Filler. The last one ends at To, so a
	// read from any offset of the range finds a batch.
	Batches []byte
}

// origin says that the offsets below end are from one source. It is zero if nothing was restored.
type origin struct {
	source uint64
	end    api.Offset
}

// Filler returns the batch of a range without records that ends at an offset above 0. Kafka's clients
// advance only by batches, so they need one to reach the end of a log. It is a marker, which all
// clients skip, without a timestamp and of a producer id that is never given out.
func Filler(to api.Offset) []byte {
	data := batch.EncodeMarker(batch.Marker{Producer: math.MaxInt64, Commit: true}, -1)
	batch.SetBaseOffset(data, to-1)
	return data
}

// EncodeRange makes the command that appends a range.
func EncodeRange(tag Tag, now, age api.Milliseconds, r Range) []byte {
	return encodeRange(kindRange, tag, now, age, r)
}

func encodeRange(kind byte, tag Tag, now, age api.Milliseconds, r Range) []byte {
	b := codec.AppendUvarint(encodeWithAge(kind, tag, now, age), r.Source)
	return codec.AppendBytes(appendOffsets(b, r.From, r.To, r.LogStart), r.Batches)
}

// RangeOf returns the range of a restore or a leap. Its batches are a part of data, not a copy.
func RangeOf(data []byte) (Range, bool) {
	c, ok := decode(data)
	return c.restored, ok && (c.head.Kind == kindRange || c.head.Kind == kindLeap)
}

// Leaps reports whether data is a command with a range of at least segment.LeapOffsets.
func Leaps(data []byte) bool {
	r, ok := RangeOf(data)
	return ok && r.leaps()
}

func (r *Range) leaps() bool { return r.To-r.From >= segment.LeapOffsets }

// Check returns an error if the range is malformed. It does not look at the records of its batches.
func (r *Range) Check() error {
	_, err := r.describe(api.SettingsLevel)
	return err
}

// describe checks a range, and sums up its batches in Length, MaxTimestamp and Control.
func (r *Range) describe(level api.Level) (batch.Info, error) {
	all, at := batch.Info{Length: len(r.Batches), MaxTimestamp: math.MinInt64}, r.From
	if r.From < 0 || r.To <= r.From || r.To > maxRestoredEnd || r.LogStart < 0 {
		return all, fmt.Errorf("offsets must ascend, from 0 to at most %d", api.Offset(maxRestoredEnd))
	}
	for rest := r.Batches; len(rest) > 0; {
		var data []byte
		data, rest, _ = batch.Next(rest) // after an error, Parse refuses the empty data
		info, err := parseAt(level, data)
		if err != nil {
			return all, err
		}
		all.Control = info.Control && info.Length == all.Length
		if info.BaseOffset < at || info.Transactional && !all.Control {
			return all, fmt.Errorf("the batch at offset %d is out of order, or part of a transaction", info.BaseOffset)
		}
		at, all.MaxTimestamp = batch.End(data), max(all.MaxTimestamp, info.MaxTimestamp)
	}
	switch {
	case at != r.To:
		return all, fmt.Errorf("the batches end at offset %d", at)
	case r.leaps() && (!all.Control || (r.To-r.From)%segment.LeapOffsets != 0):
		return all, fmt.Errorf("so long a range must have no records, and a multiple of %d offsets", api.Offset(segment.LeapOffsets))
	}
	return all, nil
}

// RestoredEnd returns the offset below which the log is from a source, or 0.
func (s *State) RestoredEnd(source uint64) api.Offset {
	if source != s.restored.source {
		return 0
	}
	return s.restored.end
}

// PastRange is Past for a range: it is a duplicate, or something else has taken its place.
func (s *State) PastRange(r *Range) (out Outcome, certain bool) {
	out = Outcome{Base: NoOffset, LogStart: s.start}
	certain = s.hasPassed(r, &out)
	return out, certain
}

func (s *State) hasPassed(r *Range, out *Outcome) bool {
	switch end := s.RestoredEnd(r.Source); {
	case r.To <= end:
		out.Base, out.Duplicate = r.From, true
	case s.end > end:
		out.refuse(api.Code_RESTORE_CONFLICT,
			"the record at offset %d is not from this backup; restore the topic under another name with --as", end)
	case r.From < end:
		out.refuse(api.Code_RESTORE_CONFLICT, "another restore of this backup has reached offset %d; run one at a time", end)
	default:
		return false
	}
	return true
}

// takeRange appends a range if it is the next one.
func (s *State) takeRange(r *Range, out *Outcome) {
	switch all, err := r.describe(s.level); {
	case err != nil:
		out.refuse(api.Code_CORRUPT_BATCH, "the range from offset %d to %d is malformed: %v", r.From, r.To, err)
	case s.hasPassed(r, out):
	case r.From > s.end:
		out.refuse(api.Code_OVERLOADED, "the offsets from %d to %d have yet to be restored; retry after them", s.end, r.From)
	default:
		s.appendRange(r, all, out)
	}
}

func (s *State) appendRange(r *Range, all batch.Info, out *Outcome) {
	// A leap in the source arrives as a long gap and its remainder.
	wasLeap := all.Control && (r.leaps() || s.endsInLeap())
	if wasLeap && s.level >= api.SafetyLevel {
		s.leaps = s.leaps.Add(Gap{r.From, r.To})
	}
	s.advance(r, out)
	s.extend(all)
	s.restored = origin{r.Source, r.To}
	deleted := min(r.LogStart, r.To)
	s.start = max(s.start, deleted)
	if all.Control {
		// Deleted offsets may have had records. A reader below them must not take them for a gap.
		s.ledger.committedEnd = max(s.ledger.committedEnd, deleted)
	} else {
		s.ledger.committedEnd = r.To
	}
}

// advance gives a range its offsets.
func (s *State) advance(r *Range, out *Outcome) {
	count := r.To - r.From
	if r.leaps() {
		count /= segment.LeapOffsets
	}
	out.Base, out.Count = r.From, int32(count)
	s.end = r.To
}

func readRange(r *codec.Reader) Range {
	return Range{
		Source: r.Uvarint(), From: api.Offset(r.Uvarint()), To: api.Offset(r.Uvarint()),
		LogStart: api.Offset(r.Uvarint()), Batches: r.Bytes(),
	}
}

func (r origin) append(b []byte) []byte {
	return appendOffsets(codec.AppendUvarint(b, r.source), r.end)
}

func (s *State) readRestored(from *codec.Reader) bool {
	r := rangeReader{Reader: from}
	s.restored = origin{r.Uvarint(), r.offset(1, s.end)}
	return r.ok()
}
