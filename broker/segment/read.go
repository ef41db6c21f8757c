package segment

import (
	"cmp"
	"errors"
	"fmt"
	"sort"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

// ErrDeclined means that the caller of Store.EntriesUnless had no room for a large entry. Ask again later.
var ErrDeclined = errors.New("segment: no room for a large entry")

// Entries reads raft entries starting at index lo, which must not exceed s.Last(). It reads at
// least one entry, and stops at maxBytes or at the end of a segment. If retention has dropped the
// first entry, the error is ErrGone. The callback may run before Entries returns.
func (s *Store) Entries(lo api.Index, maxBytes int, done func([]*raftpb.Entry, error)) {
	s.EntriesFor(files.Work{}, lo, maxBytes, done)
}

// EntriesFor is Entries for background work. The error may also be files.ErrDropped.
func (s *Store) EntriesFor(work files.Work, lo api.Index, maxBytes int, done func([]*raftpb.Entry, error)) {
	s.readEntries(&logRead{s: s, work: work, max: maxBytes}, lo, done)
}

// EntriesUnless is Entries, but asks declines just before it loads a large entry; see ErrDeclined.
func (s *Store) EntriesUnless(declines func() bool, lo api.Index, maxBytes int, done func([]*raftpb.Entry, error)) {
	s.readEntries(&logRead{s: s, max: maxBytes, declines: declines}, lo, done)
}

func (s *Store) readEntries(r *logRead, lo api.Index, done func([]*raftpb.Entry, error)) {
	if lo > s.last {
		panic(fmt.Sprintf("segment: entry %d asked for, the last is %d", lo, s.last))
	}
	if lo <= s.First() {
		done(nil, ErrGone)
		return
	}

	r.wanted = func(fr *Frame) bool { return fr.Index >= lo }
	r.done = func(frames []Frame, _ *Loan, err error) { done(entries(frames), err) }
	s.used = true
	if cached := s.tail.fromIndex(lo); cached != nil {
		r.addWanted(cached)
		r.done(r.frames, nil, nil)
		return
	}

	// A segment is named after the last entry before it, so the entry lo is in the segment before the nth.
	n := sort.Search(len(s.segments), func(i int) bool { return s.segments[i].index >= lo })
	r.start(s.segments[n-1], func(p place) int { return cmp.Compare(p.index, lo) })
}

// Read reads the frames that hold records, starting with the one that contains the given offset,
// which must be below s.Next(). It reads at least one frame, and stops at maxBytes or at the end of
// a segment. If retention has dropped the offset, the error is ErrGone. The callback may run before
// Read returns. The data of the frames is valid only until the callback returns.
func (s *Store) Read(from api.Offset, maxBytes int, done func([]Frame, error)) {
	s.Borrow(files.Work{}, from, maxBytes, func(frames []Frame, _ *Loan, err error) { done(frames, err) })
}

// Borrow is Read for a caller that may want to keep the frames. The error may also be files.ErrDropped.
func (s *Store) Borrow(work files.Work, from api.Offset, maxBytes int, done func([]Frame, *Loan, error)) {
	if from >= s.next {
		panic(fmt.Sprintf("segment: offset %d asked for, the next is %d", from, s.next))
	}
	if from < s.Start() {
		done(nil, nil, ErrGone)
		return
	}

	r := &logRead{
		s:     s,
		work:  work,
		max:   maxBytes,
		done:  done,
		lends: true,
		// A frame without records ends at its base, so the read never wants it.
		wanted: func(fr *Frame) bool { return fr.nextOffset() > max(from, fr.Base) },
	}
	s.used = true
	s.hasReader = true
	if cached := s.tail.fromOffset(from); cached != nil {
		r.addWanted(cached)
		r.done(r.frames, nil, nil)
		return
	}
	r.start(s.segments[s.firstAbove(from)-1], func(p place) int { return cmp.Compare(p.offset, from) })
}

// Recent reports whether the record at an offset is in memory, so that Read needs no disk.
func (s *Store) Recent(from api.Offset) bool { return s.tail.fromOffset(from) != nil }

// Locate returns the first offset of the segment that has an offset, which must not be below Start,
// and the number of later segments.
func (s *Store) Locate(offset api.Offset) (base api.Offset, later int) {
	n := s.firstAbove(offset)
	return s.segments[n-1].base, len(s.segments) - n
}

// ReadState reads the state frame of one of the later segments that Locate counts; n is 0 for the
// next one. The error is ErrGone or ErrDamaged.
func (s *Store) ReadState(offset api.Offset, n int, done func(State, error)) {
	g := s.segments[s.firstAbove(offset)+n]
	s.f.LoadFor(files.Work{Class: files.Lookups}, g.name, 0, int(g.state), func(data []byte, err error) {
		if _, held := s.find(g.index); !held {
			done(State{}, ErrGone)
			return
		}

		fr, _, badFrame := DecodeFrame(s.group, data)
		st, _, badState := decodeState(&fr, termStart{})
		decodes := err == nil && badFrame == nil && badState == nil
		beginsSegment := fr.Kind == KindState && fr.Index == g.index
		if !decodes || !beginsSegment {
			s.reportDamage(g)
			done(State{}, fmt.Errorf("%w: state frame of %s", ErrDamaged, g.name))
			return
		}
		done(st, nil)
	})
}

// firstAbove returns the position in s.segments of the first segment that begins above an offset.
func (s *Store) firstAbove(offset api.Offset) int {
	return sort.Search(len(s.segments), func(i int) bool { return s.segments[i].base > offset })
}

// Loan is the memory of frames that were read from the disk.
type Loan struct{ loads [][]byte }

// Keep makes the frames outlast the read's callback, and returns their memory. The caller may change and
// recycle it. There is none if the Loan is nil: then the frames are cached, and never change.
func (l *Loan) Keep() (loads [][]byte) {
	if l != nil {
		loads = l.loads
		l.loads = nil
	}
	return loads
}

// logRead holds the state of a Store.Entries or Store.Read call in progress.
type logRead struct {
	s    *Store
	work files.Work
	// segment is the segment that is being read.
	segment  *segment
	wanted   func(*Frame) bool
	max      int
	declines func() bool
	// frames holds the matching frames found so far, and size is their total size in bytes.
	frames []Frame
	size   int
	// skipped is the size of the unwanted frames after the first wanted one. It ends the read early,
	// because compaction writes long runs of large entries without records.
	skipped int
	done    func([]Frame, *Loan, error)
	// lends: what is left in loan is recycled after done.
	lends bool
	loan  Loan
}

// addWanted adds the wanted frames to r.frames, and reports whether there is room for more.
func (r *logRead) addWanted(frames []Frame) bool {
	for i := range frames {
		fr := &frames[i]
		if !r.wanted(fr) {
			if len(r.frames) > 0 {
				r.skipped += fr.bytes()
			}
			continue
		}
		if !r.fits(fr.bytes()) {
			return false
		}
		r.frames = append(r.frames, *fr)
		r.size += fr.bytes()
	}

	if len(r.frames) == 0 {
		return true
	}
	skippedTooMuch := r.skipped >= max(r.max, r.s.limits.MinLoadBytes)
	return r.size < r.max && !skippedTooMuch
}

// fits reports whether the read has room for another frame. The first frame always fits.
func (r *logRead) fits(bytes int) bool { return len(r.frames) == 0 || r.size+bytes <= r.max }

// start begins to read segment g from disk, as close as possible to the first requested frame.
func (r *logRead) start(g *segment, to target) {
	r.segment = g
	r.s.touch(g)
	r.s.seek(r.work, g, to, r.readFrom)
}

func (r *logRead) readFrom(at place) {
	g := r.segment
	w := &walk{
		f:        r.s.f,
		group:    r.s.group,
		name:     g.name,
		work:     r.work,
		at:       at,
		end:      g.length,
		load:     r.loadBytes(at),
		fits:     r.fits,
		done:     r.ended,
		store:    r.s,
		declines: r.declines,

		serves:    true,
		endOffset: r.s.EndOf(g.index),
	}
	w.visit = func(at place, raw []byte, frames []Frame) bool {
		if len(r.frames) == 0 {
			r.recycle() // the earlier loads had nothing for this read
		}
		// The memory of raft's entries is never recycled, because raft sends or applies them after the read.
		if r.lends {
			r.loan.loads = append(r.loan.loads, raw)
		}

		for i := range frames {
			next := at.after(&frames[i])
			g.noteFrame(at, next)
			at = next
		}

		more := r.addWanted(frames)
		// After a failed load, the walk goes frame by frame, and must keep its small loads.
		if w.load > headerBytes {
			w.load = r.loadBytes(at)
		}
		return more
	}
	w.loadNext(0)
}

// loadBytes returns how much to load at a place. As far as the index can tell, that leaves out the data of
// a frame that the load would cut.
func (r *logRead) loadBytes(at place) int {
	g := r.segment
	room := int64(max(r.max-r.size, g.limits.MinLoadBytes))
	end := at.position + min(room+g.pointSpacing, int64(g.limits.MaxLoadBytes))

	indexed := end < g.edge.position
	thinned := g.pointSpacing != int64(g.limits.PointSpacingBytes)
	if indexed && !thinned {
		// The index is not thinned, so no frame begins more than pointSpacing after its point.
		last := g.nearest(func(p place) int { return cmp.Compare(p.position, end) })
		end = min(end, max(last.position, at.position)+g.pointSpacing+headerBytes)
	}
	return int(end - at.position)
}

// ended completes the read.
func (r *logRead) ended(err error) {
	defer r.recycle()
	if len(r.frames) > 0 {
		// These frames are valid whatever the error is. The next read finds any damage after them.
		r.done(r.frames, &r.loan, nil)
		return
	}
	if errors.Is(err, ErrDeclined) || errors.Is(err, files.ErrDropped) {
		r.done(nil, nil, err)
		return
	}

	// Either retention has dropped the segment meanwhile, or it is damaged. The error cannot tell which.
	if _, held := r.s.find(r.segment.index); !held {
		r.done(nil, nil, ErrGone)
		return
	}
	if errors.Is(err, errWrongOffsets) {
		r.segment.hadWrongOffsets = true
	}
	r.s.reportDamage(r.segment)
	r.done(nil, nil, fmt.Errorf("%w: read of %s", ErrDamaged, r.segment.name))
}

func (r *logRead) recycle() {
	for _, data := range r.loan.Keep() {
		r.s.f.Recycle(data)
	}
}

func entries(frames []Frame) []*raftpb.Entry {
	es := make([]*raftpb.Entry, len(frames))
	for i, fr := range frames {
		es[i] = raftentry.New(uint64(fr.Term), uint64(fr.Index), fr.Type, fr.Data).WithSum(fr.Sum())
	}
	return es
}

// target compares a place with the raft index or the offset that a read wants. The result is
// negative if the place lies before it, and positive if the place lies beyond it.
type target func(place) int

// seek finds the place in g from which to read for a target. Beyond the indexed part of the file, it
// goes from header to header, and extends the index. It does not read the data of large frames.
func (s *Store) seek(work files.Work, g *segment, to target, done func(place)) {
	at := g.nearest(to)
	indexed := at != g.edge || to(at) == 0
	if indexed {
		done(at)
		return
	}
	if work.Class == files.Reads {
		work.Class = files.Lookups
	}
	s.skipFrames(work, g, g.edge, s.limits.MinLoadBytes, to, done)
}

// skipFrames loads the given number of bytes at a place, and skips the frames whose headers are in
// them. The search continues with further loads, up to the frame that holds the target.
func (s *Store) skipFrames(work files.Work, g *segment, at place, load int, to target, done func(place)) {
	start := at.position
	s.f.LoadFor(work, g.name, start, int(min(int64(load), g.length-start)), func(data []byte, err error) {
		// The search just stops at anything that it cannot read. The read that follows then finds the damage.
		if err != nil || len(data) < headerBytes {
			done(at)
			return
		}

		var h header
		for at.position-start+headerBytes <= int64(len(data)) {
			h, err = decodeHeader(s.group, data[at.position-start:])
			next := place{at.position + int64(h.bytes()), at.index + 1, h.frame.nextOffset()}
			valid := err == nil && at.fits(&h.frame)
			isLast := next.position >= g.length
			if !valid || isLast || to(next) > 0 {
				done(at)
				return
			}
			g.noteFrame(at, next)
			at = next
		}

		// The next frames are probably about as large as the last one.
		if h.bytes() >= s.limits.SkippedBytes {
			s.skipFrames(work, g, at, headerBytes, to, done)
		} else {
			s.skipFrames(work, g, at, min(4*max(load, s.limits.MinLoadBytes), s.limits.MaxLoadBytes), to, done)
		}
	})
}
