package segment

import (
	"cmp"
	"errors"
	"fmt"
	"sort"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

// Entries reads raft entries starting at index lo, which must not exceed s.Last(). It reads at
// least one entry, and stops at maxBytes or at the end of a segment. If retention has dropped the
// first entry, the error is ErrGone. The callback may run before Entries returns.
func (s *Store) Entries(lo api.Index, maxBytes int, done func([]*raftpb.Entry, error)) {
	s.EntriesUnless(nil, lo, maxBytes, done)
}

// EntriesUnless is Entries, but asks declines just before it loads a large entry; see ErrDeclined.
func (s *Store) EntriesUnless(declines func() bool, lo api.Index, maxBytes int, done func([]*raftpb.Entry, error)) {
	if lo > s.last {
		panic(fmt.Sprintf("segment: entry %d asked for, the last is %d", lo, s.last))
	}
	if lo <= s.First() {
		done(nil, ErrGone)
		return
	}
	r := &logRead{
		s: s, max: maxBytes, declines: declines,
		wanted: func(fr *Frame) bool { return fr.Index >= lo },
		done:   func(frames []Frame, _ *Loan, err error) { done(entries(frames), err) },
	}
	s.used = true
	if cached := s.tail.fromIndex(lo); cached != nil {
		r.addWanted(cached)
		r.done(r.frames, nil, nil)
		return
	}
	n := sort.Search(len(s.segments), func(i int) bool { return s.segments[i].index >= lo })
	r.start(s.segments[n-1], func(p place) int { return cmp.Compare(p.index, lo) })
}

// Read reads the frames that hold records, starting with the one that contains the given offset,
// which must be below s.Next(). It reads at least one frame, and stops at maxBytes or at the end of
// a segment. If retention has dropped the offset, the error is ErrGone. The callback may run before
// Read returns. The data of the frames is valid only until the callback returns.
func (s *Store) Read(from api.Offset, maxBytes int, done func([]Frame, error)) {
	s.Borrow(from, maxBytes, func(frames []Frame, _ *Loan, err error) { done(frames, err) })
}

// Loan is the memory of frames that were read from the disk.
type Loan struct{ loads [][]byte }

// Keep makes the frames outlast the read's callback, and returns their memory. The caller may change and
// recycle it. There is none if the Loan is nil: then the frames are cached, and never change.
func (l *Loan) Keep() (loads [][]byte) {
	if l != nil {
		loads, l.loads = l.loads, nil
	}
	return loads
}

// Borrow is Read for a caller that may want to keep the frames.
func (s *Store) Borrow(from api.Offset, maxBytes int, done func([]Frame, *Loan, error)) {
	if from >= s.next {
		panic(fmt.Sprintf("segment: offset %d asked for, the next is %d", from, s.next))
	}
	if from < s.Start() {
		done(nil, nil, ErrGone)
		return
	}
	r := &logRead{
		s: s, max: maxBytes, done: done, lends: true,
		wanted: func(fr *Frame) bool { return fr.nextOffset() > max(from, fr.Base) },
	}
	s.used, s.hasReader = true, true
	if cached := s.tail.fromOffset(from); cached != nil {
		r.addWanted(cached)
		r.done(r.frames, nil, nil)
		return
	}
	r.start(s.segments[s.firstAbove(from)-1], func(p place) int { return cmp.Compare(p.offset, from) })
}

// Recent reports whether the record at an offset is in memory, so that Read needs no disk.
func (s *Store) Recent(from api.Offset) bool { return s.tail.fromOffset(from) != nil }

// logRead holds the state of a Store.Entries or Store.Read call in progress.
type logRead struct {
	s *Store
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
	return len(r.frames) == 0 || r.size < r.max && r.skipped < max(r.max, r.s.limits.MinLoadBytes)
}

// fits reports whether the read has room for another frame. The first frame always fits.
func (r *logRead) fits(bytes int) bool { return len(r.frames) == 0 || r.size+bytes <= r.max }

// start begins to read segment g from disk, as close as possible to the first requested frame.
func (r *logRead) start(g *segment, to target) {
	r.segment = g
	r.s.touch(g)
	r.s.seek(g, to, r.readFrom)
}

func (r *logRead) readFrom(at place) {
	g := r.segment
	w := &walk{
		f: r.s.f, group: r.s.group, name: g.name, at: at, end: g.length,
		load: r.loadBytes(at),
		fits: r.fits, done: r.ended, store: r.s, declines: r.declines,
	}
	w.visit = func(at place, raw []byte, frames []Frame) bool {
		if len(r.frames) == 0 {
			r.recycle() // the earlier loads had nothing for this read
		}
		if r.lends {
			r.loan.loads = append(r.loan.loads, raw)
		}
		for i := range frames {
			next := at.after(&frames[i])
			g.noteFrame(at, next)
			at = next
		}
		more := r.addWanted(frames)
		if w.load > headerBytes { // otherwise a load has failed, and the walk goes frame by frame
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
	end := at.position + min(int64(max(r.max-r.size, g.limits.MinLoadBytes))+g.pointSpacing, int64(g.limits.MaxLoadBytes))
	if end < g.edge.position && g.pointSpacing == int64(g.limits.PointSpacingBytes) {
		// The index is not thinned, so no frame begins more than pointSpacing after its point.
		last := g.nearest(func(p place) int { return cmp.Compare(p.position, end) })
		end = min(end, max(last.position, at.position)+g.pointSpacing+headerBytes)
	}
	return int(end - at.position)
}

// ended completes the read. If no frame was read, either retention has dropped the segment
// meanwhile, or it is damaged. The error argument cannot distinguish the two.
func (r *logRead) ended(err error) {
	defer r.recycle()
	if len(r.frames) > 0 {
		r.done(r.frames, &r.loan, nil) // these frames are valid; the next read finds any damage after them
		return
	}
	if errors.Is(err, ErrDeclined) {
		r.done(nil, nil, err)
		return
	}
	if _, held := r.s.find(r.segment.index); !held {
		r.done(nil, nil, ErrGone)
		return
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
