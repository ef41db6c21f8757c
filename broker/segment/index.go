package segment

import (
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
)

// segment is one file of the log.
type segment struct {
	name   string
	limits *limits.Node
	// index and base are the raft index and base offset in the file's first frame. The index also
	// names the file.
	index api.Index
	base  api.Offset
	// previous is the raft index that names the previous segment, even if retention has dropped
	// that segment. It is 0 if the log began with this one.
	previous api.Index
	// state is the length of the file's first frame, which holds the saved state.
	// length is the length of the whole file.
	// synced is how many bytes of the file are known to be synced.
	state, length, synced int64
	// nameChange is the value of Store.nameChanges just after the store created the file, or 0 if the store
	// found the file. repaired is set once a repair has set length. Only assertions read these two.
	nameChange uint64
	repaired   bool
	// points are a sparse index, like Kafka's offset index. Two points are
	// about pointSpacing bytes apart. In an old segment, points are added when the file is read.
	points       []place
	pointSpacing int64
	// edge is the place up to which the file is indexed.
	edge place
	// hadWrongOffsets is set if a read has met a wrong header, which the index may have believed.
	hadWrongOffsets bool
}

// newSegment returns a segment that holds only its first frame, the saved state. bytes is that
// frame's encoded length.
func (s *Store) newSegment(state *Frame, bytes int64) *segment {
	g := &segment{
		name:     fileName(s.folder, state.Index),
		limits:   s.limits,
		index:    state.Index,
		base:     state.Base,
		previous: previousSegment(state),
		state:    bytes,
		length:   bytes,
	}
	g.dropPoints()
	return g
}

// dropPoints empties the segment's sparse index, so that indexing starts again at the first entry.
func (g *segment) dropPoints() {
	g.points = nil
	g.pointSpacing = int64(g.limits.PointSpacingBytes)
	g.edge = place{g.state, g.index + 1, g.base}
}

// noteFrame extends the sparse index over a frame that was read or written, and that reaches from
// at to next. It ignores the frame unless it begins exactly where the indexed part of the file ends
// (g.edge).
func (g *segment) noteFrame(at, next place) {
	if at.position != g.edge.position {
		return
	}
	n := len(g.points)
	if n == 0 || at.position-g.points[n-1].position >= g.pointSpacing {
		g.addPoint(at)
	}
	g.edge = next
}

func (g *segment) addPoint(at place) {
	if n := len(g.points); n >= g.limits.Points {
		// A full index keeps every second point, so that its memory is bounded for a segment of any size.
		for i := range n / 2 {
			g.points[i] = g.points[2*i]
		}
		g.points = g.points[:n/2]
		g.pointSpacing *= 2
	}
	g.points = append(g.points, at)
}

// nearest returns the last indexed place that is not beyond the target.
func (g *segment) nearest(to target) place {
	if to(g.edge) <= 0 {
		return g.edge
	}
	n := sort.Search(len(g.points), func(i int) bool { return to(g.points[i]) > 0 })
	if n == 0 {
		return place{g.state, g.index + 1, g.base}
	}
	return g.points[n-1]
}

// DropCaches frees memory if nothing was read or appended since the last call. It drops the cached
// copies of the newest frames, and the sparse indexes of old segments.
func (s *Store) DropCaches() {
	if !s.used {
		s.tail.empty()
		for _, g := range s.indexed {
			g.dropPoints()
		}
		s.indexed = nil
	}
	s.used = false
}

// touch marks an old segment as recently used. Only the most recently used segments keep their
// sparse index in memory.
func (s *Store) touch(g *segment) {
	// The active segment always keeps its index, which appends extend and summaries save.
	if g == s.active() {
		return
	}

	if i := slices.Index(s.indexed, g); i >= 0 {
		s.indexed = slices.Delete(s.indexed, i, i+1)
	}
	s.indexed = append(s.indexed, g)
	if len(s.indexed) > s.limits.IndexedSegments {
		s.indexed[0].dropPoints()
		s.indexed = slices.Delete(s.indexed, 0, 1)
	}
}

// place is the beginning of a frame in a file.
type place struct {
	position int64
	// index and offset are the raft index and base offset that the frame at this position must
	// have.
	index  api.Index
	offset api.Offset
}

// fits reports whether fr has the kind, index and offset of the entry that belongs at p.
func (p place) fits(fr *Frame) bool {
	return fr.Kind != KindState && fr.Index == p.index && fr.Base == p.offset
}

// after returns the place of the frame that follows fr. The frame fr begins at p.
func (p place) after(fr *Frame) place {
	return place{p.position + int64(fr.bytes()), p.index + 1, fr.nextOffset()}
}
