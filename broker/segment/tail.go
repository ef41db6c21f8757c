package segment

import (
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
)

const (
	// tailFrameBytes is the memory that a frame takes in addition to its bytes.
	tailFrameBytes = 64
	// Frames are encoded into chunks of memory. The first chunk is small, because most raft groups
	// are idle. Each further chunk is twice as large, up to Limits.ChunkBytes.
	minChunkBytes = 512
)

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
	// chunk is the memory into which the next frame is encoded. It also holds earlier frames, so
	// its used bytes must never change.
	chunk []byte
}

// encode encodes a frame into the current chunk, and returns the encoded bytes. It repoints fr.Data
// into the chunk, so that the cached frame and the disk write share one copy of the data.
func (t *tail) encode(group api.GroupID, fr *Frame) []byte {
	n := fr.bytes()
	if cap(t.chunk)-len(t.chunk) < n {
		size := min(max(2*cap(t.chunk), minChunkBytes), t.limits.ChunkBytes)
		t.chunk = make([]byte, 0, max(size, n))
	}
	start := len(t.chunk)
	t.chunk = appendFrame(group, t.chunk, fr)
	b := t.chunk[start:len(t.chunk):len(t.chunk)]
	if len(fr.Data) > 0 {
		fr.Data = b[headerBytes:]
	}
	return b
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
	t.frames, t.size, t.chunk = nil, 0, nil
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
