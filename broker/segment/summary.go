package segment

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/env"
)

// summaryName is the summary's file in the folder of a log.
const summaryName = "summary"

// summaryFactor bounds the cost of summaries: a segment grows by so many times the size of one before the
// next is due.
const summaryFactor = 16

// Summary has all that a replay of the active segment up to some entry gives.
type Summary struct {
	// covers is the part of the segment that needs no replay.
	covers File
	frame  []byte
}

// summaryFile is what a store knows of its summary on the disk.
type summaryFile struct {
	exists bool
	covers File
	bytes  int64
}

// SummaryDue reports whether the next checkpoint should come with a summary.
func (s *Store) SummaryDue() bool { return s.worthSummary(s.active().length) }

// SummaryOverdue reports whether the last checkpoint lacks a summary, as after a copy or an upgrade.
func (s *Store) SummaryOverdue() bool {
	return s.checkpointed.Segment == s.active().index && s.worthSummary(s.checkpointed.Length)
}

// Summarize returns the summary of the log as it is now. st is the state after the last entry.
func (s *Store) Summarize(st State) *Summary {
	a := s.active()
	fr := encodeState(&st, int32(s.last-a.index), s.termStartAt(a.index), s.startsAbove(a.index))

	b := codec.AppendBytes(nil, fr.Data)
	b = codec.AppendUvarint(b, uint64(st.ConfIndex))
	b = codec.AppendUvarint(b, uint64(a.length))
	b = codec.AppendUvarint(b, uint64(a.pointSpacing))
	fr.Data = appendPoints(b, a.points)
	return &Summary{File{a.index, a.length}, appendFrame(s.group, nil, &fr)}
}

// WriteSummary replaces the summary on the disk. Call it when the journal has synced a checkpoint that
// covers it, because Open ignores it until then.
func (s *Store) WriteSummary(m *Summary) {
	if !s.summary.exists {
		s.f.Create(s.folder+summaryName, 0)
	}
	// The file is never synced, because its loss only costs time at the next start.
	s.f.WriteAt(s.folder+summaryName, 0, m.frame)
	s.summary = summaryFile{exists: true, covers: m.covers, bytes: int64(len(m.frame))}
}

// Summarized returns the length of the segment that the last summary covers, or 0.
func (s *Store) Summarized() int64 { return s.summary.covers.Length }

func (s *Store) worthSummary(length int64) bool {
	covered := s.active().state
	if s.summary.covers.Segment == s.active().index {
		covered = s.summary.covers.Length
	}
	return length-covered >= max(int64(s.limits.SummaryBytes), summaryFactor*s.summary.bytes)
}

// skipSummarized moves a store that has read only the state frame of its active segment to the end of a
// summary, and returns the state there. It returns false, and changes nothing, unless data is a valid
// summary of at most limit bytes of that segment.
func (s *Store) skipSummarized(data []byte, limit int64) (State, bool) {
	a := s.active()
	fr, _, err := DecodeFrame(s.group, data)
	// A roll leaves the summary of the previous segment on the disk.
	ofActiveSegment := fr.Kind == KindState && previousSegment(&fr) == a.index
	if err != nil || !ofActiveSegment {
		return State{}, false
	}

	size := int64(fr.bytes())
	r := codec.NewReader(fr.Data)
	fr.Data = r.Bytes()
	st, starts, err := decodeState(&fr, s.termStartAt(a.index))
	st.ConfIndex = api.Index(r.Uvarint())
	length := int64(r.Uvarint())
	spacing := int64(r.Uvarint())
	points := readPoints(r)
	wellFormed := err == nil && r.Close() == nil && spacing > 0
	inSegment := length > a.state && length <= limit
	if !wellFormed || !inSegment {
		return State{}, false
	}

	a.length = length
	a.points = points
	a.pointSpacing = spacing
	a.edge = place{length, st.Index + 1, st.Next}

	s.last = st.Index
	s.next = st.Next
	s.terms = append(s.terms, starts...)
	s.summary.covers = File{a.index, length}
	s.summary.bytes = size
	return st, true
}

// findSummary returns the size of the summary among the entries of a folder.
func findSummary(folder string, entries []env.FileInfo) (size int64, exists bool) {
	i := slices.IndexFunc(entries, func(e env.FileInfo) bool { return e.Name == folder+summaryName })
	if i < 0 {
		return 0, false
	}
	return entries[i].Size, true
}

func appendPoints(b []byte, points []place) []byte {
	b = codec.AppendUvarint(b, uint64(len(points)))
	var last place
	for _, p := range points {
		b = codec.AppendUvarint(b, uint64(p.position-last.position))
		b = codec.AppendUvarint(b, uint64(p.index-last.index))
		b = codec.AppendUvarint(b, uint64(p.offset-last.offset))
		last = p
	}
	return b
}

func readPoints(r *codec.Reader) []place {
	points := make([]place, r.Count(3))
	var p place
	for i := range points {
		p.position += int64(r.Uvarint())
		p.index += api.Index(r.Uvarint())
		p.offset += api.Offset(r.Uvarint())
		points[i] = p
	}
	return points
}
