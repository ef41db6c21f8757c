package partition

import (
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
)

// NoLimit is the value of a retention that keeps everything.
const NoLimit = -1

// Settings are the topic's settings for the log. They are part of the state, so that all replicas
// roll segments and drop records at the same places.
type Settings struct {
	// Version grows with each change; 0 means the settings that the partition began with.
	Version uint64
	// SegmentBytes is the size at which segments are rolled.
	SegmentBytes uint64
	// RetentionTime is the age at which records are dropped. It is NoLimit, or at least 0.
	RetentionTime api.Milliseconds
	// RetentionBytes is the least number of bytes that retention by size leaves in the log. It is
	// NoLimit, or at least 0.
	RetentionBytes int64
	Compaction     Compaction
}

func (t Settings) append(b []byte) []byte {
	b = codec.AppendUvarint(b, t.Version)
	b = codec.AppendUvarint(b, t.SegmentBytes)
	b = codec.AppendUvarint(b, uint64(t.RetentionTime)+1)
	return codec.AppendUvarint(b, uint64(t.RetentionBytes)+1)
}

func readSettings(r *codec.Reader) (Settings, bool) {
	t := Settings{
		Version: r.Uvarint(), SegmentBytes: r.Uvarint(),
		RetentionTime: api.Milliseconds(r.Uvarint() - 1), RetentionBytes: int64(r.Uvarint() - 1),
	}
	return t, t.RetentionTime >= NoLimit && t.RetentionBytes >= NoLimit
}

// Limits on spans, the offset ranges that retention deletes as a whole.
const (
	// maxSpans limits the spans of a partition. Beyond it, the two smallest neighbours are merged.
	// With 64 MiB each, maxSpans spans cover 256 GiB, and their state takes about 100 KB.
	maxSpans = 4096
	// A span takes new records for at most 1/spansPerRetention of the retention time. A record may
	// outlive the retention time by that much.
	spansPerRetention = 8
	// maxSpanBytes caps the total log size counted in spans.bytes, so that it cannot overflow.
	maxSpanBytes = 1 << 62

	bytesPerSpan = 24
)

// spans divide the log into ranges. Retention drops only whole spans. A new span begins when the
// last one is as large as a segment, or has been open for an eighth of the retention time. So a log
// that is seldom written to is dropped bit by bit, too.
//
// The age of a span does not depend on the time stamps of its records, because a producer's clock
// may be years off. Instead, leaders measure the age of the log with their monotonic clocks. Each
// leader continues from the age that the previous one has recorded. While there is no leader, the
// age stands still.
type spans struct {
	// list divides the log into consecutive offset ranges, oldest first, up to the end of the log.
	// It is empty if there are no records. The first range may begin below the log start.
	list []span
	// bytes is the total size of the batches from the clean point on.
	bytes int64
}

type span struct {
	end api.Offset
	// first and last are the times at which the first and last batch of this offset range were
	// appended, measured from the log's creation (see State.Age).
	first, last api.Milliseconds
	// bytes leaves out what is below the clean point, which the pieces count.
	bytes int64
	// latest is the greatest record time stamp in this offset range.
	latest api.Milliseconds
}

// Settings returns the present settings.
func (s *State) Settings() Settings { return s.settings }

// Age returns the time since the log began, by the monotonic clocks of its leaders.
func (s *State) Age() api.Milliseconds { return s.age }

// Due reports whether the leader should now propose an age command (EncodeAge). It returns true if
// the oldest records have expired, because applying that command drops them. It also returns true
// at intervals, because after a restart the log's age resumes from the last age written.
func (s *State) Due(age api.Milliseconds) bool {
	if s.compactionAwaits(age) {
		return true
	}
	keep := s.settings.RetentionTime
	if keep == NoLimit || len(s.spans.list) == 0 {
		return false
	}
	return s.exceedsTime(&s.spans.list[0], age) || s.ageIsStale(age, keep)
}

// ageIsStale reports whether a restart would noticeably prolong a wait of the given length.
func (s *State) ageIsStale(age, wait api.Milliseconds) bool {
	return age-s.age >= max(wait/spansPerRetention, minAgeInterval)
}

// minAgeInterval is the shortest interval between two periodic commands that record the elapsed
// time for retention (see EncodeAge).
const minAgeInterval api.Milliseconds = 1000

// Seek narrows down a search by time stamp. Starting at the offset from, it skips the pieces and
// spans whose records are all older than time. It returns the offset at which to start
// reading, or false if it has skipped every span.
func (s *State) Seek(from api.Offset, time api.Milliseconds) (api.Offset, bool) {
	at, p := max(from, s.start), &s.cleaning.pieces
	for i := p.search(at); i < p.count(); i++ {
		if p.at(i).latest >= time {
			return max(at, p.at(i).from), true
		}
	}
	at = max(at, s.CleanPoint())
	list := s.spans.above(at)
	for i := range list {
		if list[i].latest >= time {
			return at, true
		}
		at = list[i].end
	}
	return at, false
}

// HighestTime returns the highest timestamp of the spans and pieces that have none above a limit, and
// at least 0. A removed record counts until the rest of its span or piece is removed, too.
func (s *State) HighestTime(limit api.Milliseconds) (highest api.Milliseconds) {
	consider := func(latest api.Milliseconds) {
		if latest <= limit {
			highest = max(highest, latest)
		}
	}
	for i := range s.cleaning.pieces.count() {
		consider(s.cleaning.pieces.at(i).latest)
	}
	for _, p := range s.dirtySpans() {
		consider(p.latest)
	}
	return highest
}

// extend accounts for a newly appended batch in the last span (an offset range that retention
// deletes as a whole). If that span is full, it begins a new one.
func (s *State) extend(info batch.Info) {
	list := s.spans.list
	if n := len(list); n == 0 || s.spansFull(&list[n-1]) {
		s.beginSpan(info)
	}
	s.extendLastSpan(info)
}

func (s *State) beginSpan(info batch.Info) {
	s.spans.push(span{first: s.age, latest: info.MaxTimestamp})
}

func (s *State) extendLastSpan(info batch.Info) {
	last := &s.spans.list[len(s.spans.list)-1]
	last.end, last.last = s.end, s.age
	last.latest = max(last.latest, info.MaxTimestamp)
	n := min(int64(info.Length), maxSpanBytes-s.spans.bytes)
	last.bytes += n
	s.spans.bytes += n
}

// spansFull reports whether the span p can take no more batches: it has reached the segment size,
// is older than a pass, or has been open too long for the retention time or the minimum lag.
func (s *State) spansFull(p *span) bool {
	open, lag := s.age-p.first, s.settings.Compaction.MinLag
	return uint64(p.bytes) >= s.settings.SegmentBytes || p.end <= s.cleaning.sealed ||
		outlasts(open, s.settings.RetentionTime) || lag > 0 && outlasts(open, lag)
}

// outlasts reports whether a span covers too much time for a limit to apply to it as a whole.
func outlasts(open, limit api.Milliseconds) bool {
	return limit != NoLimit && open >= max(limit/spansPerRetention, 1)
}

// dropOldSpans applies retention, one span (offset range) at a time, oldest first. It drops a span
// if all records in it are too old, or if the later spans have at least RetentionBytes. The last
// span is still being written, so it is dropped only if it is too old.
func (s *State) dropOldSpans() {
	for list := s.spans.list; len(list) > 0; list = s.spans.list {
		first := &list[0]
		gone := first.end <= s.start || s.exceedsTime(first, s.age) || len(list) > 1 && s.exceedsBytes(first)
		if !gone {
			return
		}
		s.start = max(s.start, first.end)
		s.spans.bytes -= first.bytes
		s.spans.list = list[1:]
	}
	s.spans.list = nil
}

func (s *State) exceedsTime(p *span, age api.Milliseconds) bool {
	keep := s.settings.RetentionTime
	return keep != NoLimit && age-p.last >= keep
}

// exceedsBytes is false while there are pieces, because dropOldPieces comes first.
func (s *State) exceedsBytes(p *span) bool {
	keep := s.settings.RetentionBytes
	return keep != NoLimit && s.spans.bytes-p.bytes >= keep && s.cleaning.pieces.count() == 0
}

// above returns the spans that end above an offset.
func (p *spans) above(offset api.Offset) []span {
	return p.list[sort.Search(len(p.list), func(i int) bool { return p.list[i].end > offset }):]
}

// push appends an offset range to the list. If there are maxSpans already, it merges two of them
// first.
func (p *spans) push(next span) {
	if len(p.list) == maxSpans {
		p.merge()
	}
	p.list = append(p.list, next)
}

// merge joins the two adjacent offset ranges that together have the fewest bytes. If several pairs
// are equally small, it joins the oldest pair.
func (p *spans) merge() {
	least := 0
	for i := range len(p.list) - 1 {
		if p.list[i].bytes+p.list[i+1].bytes < p.list[least].bytes+p.list[least+1].bytes {
			least = i
		}
	}
	p.list[least+1].absorb(&p.list[least])
	p.list = slices.Delete(p.list, least, least+1)
}

// absorb extends a span over the one before it.
func (p *span) absorb(older *span) {
	p.first, p.bytes, p.latest = older.first, older.bytes+p.bytes, max(older.latest, p.latest)
}

func (p *spans) append(b []byte, start api.Offset) []byte {
	b = codec.AppendUvarint(b, uint64(len(p.list)))
	for _, n := range p.list {
		b = codec.AppendUvarint(b, uint64(n.end-start))
		b = codec.AppendUvarint(b, uint64(n.first))
		b = codec.AppendUvarint(b, uint64(n.last))
		b = codec.AppendUvarint(b, uint64(n.bytes))
		b = codec.AppendUvarint(b, uint64(n.latest))
		start = n.end
	}
	return b
}

// readSpans decodes retention's list of offset ranges from a saved state, and reports whether the
// list is valid. s.start, s.end and s.age must be decoded already.
func readSpans(r *codec.Reader, s *State) (spans, bool) {
	const leastBytes = 5
	var p spans
	end, age := s.start, api.Milliseconds(0)
	count := r.Count(leastBytes)
	for range min(count, maxSpans) {
		step := r.Uvarint()
		n := span{
			first: api.Milliseconds(r.Uvarint()), last: api.Milliseconds(r.Uvarint()),
			bytes: int64(r.Uvarint()), latest: api.Milliseconds(r.Uvarint()),
		}
		if step < 1 || step > uint64(s.end-end) || n.first < age || n.last < n.first || n.bytes < 0 || n.bytes > maxSpanBytes-p.bytes {
			return p, false
		}
		end, age = end+api.Offset(step), n.last
		n.end = end
		p.bytes += n.bytes
		p.list = append(p.list, n)
	}
	return p, r.Err() == nil && count <= maxSpans && end == s.end && age <= s.age
}
