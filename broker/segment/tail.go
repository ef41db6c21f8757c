package segment

import (
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
)

// tailFrameBytes is the memory that a frame takes in addition to its bytes.
const tailFrameBytes = 64

// tail caches a log's newest frames (entries) in order. They are not copied: they share the buffers
// from which they were written to the disk.
type tail struct {
	cache  *Cache
	limits *limits.Node
	// listed is set while the tail is in the cache's eviction queue, cache.turns.
	listed bool
	frames []Frame
	// size is the memory that the frames take, at most Limits.TailBytes.
	size int
}

// add adds a frame, whose data must not change later. It drops the oldest frames while the size is
// above Limits.TailBytes.
func (t *tail) add(fr Frame) {
	before := t.size
	t.frames = append(t.frames, fr)
	t.size += cost(&fr)
	n := 0
	for ; t.size > t.limits.TailBytes; n++ {
		t.size -= cost(&t.frames[n])
		t.frames[n] = Frame{} // so that the slice's array does not keep the data
	}
	t.frames = t.frames[n:]
	t.cache.charge(t, t.size-before)
}

// empty drops all frames.
func (t *tail) empty() {
	t.cache.bytes -= t.size
	t.frames, t.size = nil, 0
}

func cost(fr *Frame) int { return fr.bytes() + tailFrameBytes }

// fromIndex returns the cached frames from raft index i on, or nil if i is older than the cache.
func (t *tail) fromIndex(i api.Index) []Frame {
	if len(t.frames) == 0 || i < t.frames[0].Index {
		return nil
	}
	return t.frames[i-t.frames[0].Index:]
}

// fromOffset returns the cached frames from offset o on, or nil if o is older than the cache.
func (t *tail) fromOffset(o api.Offset) []Frame {
	if len(t.frames) == 0 || o < t.frames[0].Base {
		return nil
	}
	n := sort.Search(len(t.frames), func(i int) bool { return t.frames[i].nextOffset() > o })
	return t.frames[n:]
}
