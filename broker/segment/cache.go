package segment

import (
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
)

// Cache limits the total memory of the stores' tails: the newest frames, which each store keeps for
// fast reads. Over the limit, whole tails are emptied round-robin, and their reads go to the disk.
type Cache struct {
	// MaxBytes is the limit. Set it before the Cache is used.
	MaxBytes int
	// Compute, unless it is nil, checks the frames of long reads beside the loop; see env.Workers.Run.
	Compute func(bytes int, work, done func())
	// PauseCopies, unless it is nil, is told whether copies and repairs have outrun the disk, whose calls wait
	// in memory. The node requests no pieces meanwhile.
	PauseCopies func(paused bool)

	// turns is the eviction queue. It has the tails that may hold frames. The first one is emptied
	// next.
	turns []*tail
	// bytes is the total size of these tails.
	bytes int

	// large lets the logs load one large frame at a time. Readers cannot reserve memory for it, because they
	// learn a frame's size only from its header. Urgent loads have a queue of their own, so that they never
	// wait for the budget of background work.
	large, largeUrgent loadQueue
	// verifying has the other loads of finished copies.
	verifying loadQueue
	// unwritten counts the bytes of copies and repairs that wait for the disk.
	unwritten int
}

// Backlog reports by how many bytes the cache's account is wrong, or above its limit, and the unfinished
// work of copies.
func (c *Cache) Backlog(note func(what string, amount int)) {
	held := 0
	for _, t := range c.turns {
		for i := range t.frames {
			held += cost(&t.frames[i])
		}
	}
	note("miscounted bytes of cached frames", c.bytes-held)
	note("bytes of cached frames above the limit", max(0, held-c.MaxBytes))
	note("copied bytes that wait for the disk", c.unwritten)
	note("loads that verify copies", c.verifying.running)
}

// newTail returns an empty cache for the newest frames of one log, which counts against c's memory
// limit. If c is nil, it gets a limit of its own.
func (c *Cache) newTail(l *limits.Node) *tail {
	if c == nil {
		c = &Cache{MaxBytes: l.TailBytes}
	}
	return &tail{cache: c, limits: l}
}

// charge records that t, the cache of one log, has changed in size by the given number of bytes. It
// then empties the logs' caches in turn until their total size is within MaxBytes.
func (c *Cache) charge(t *tail, bytes int) {
	c.bytes += bytes
	if !t.listed {
		t.listed = true
		c.turns = append(c.turns, t)
	}
	for c.bytes > c.MaxBytes {
		next := c.turns[0]
		c.turns = c.turns[1:]
		next.listed = false
		next.empty()
	}
}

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
	t.frames = nil
	t.size = 0
}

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

func cost(fr *Frame) int { return fr.bytes() + tailFrameBytes }

// loadQueue limits how many loads the logs of a node have under way.
type loadQueue struct {
	// waiting has at most one load for each read under way.
	waiting []func(ended func())
	running int
}

// inTurn calls load when those before it have begun, and fewer than most are running.
func (q *loadQueue) inTurn(most int, load func(ended func())) {
	if q.running >= most {
		q.waiting = append(q.waiting, load)
		return
	}
	q.running++
	load(q.ended)
}

func (q *loadQueue) ended() {
	if len(q.waiting) == 0 {
		q.running--
		return
	}
	load := q.waiting[0]
	q.waiting[0] = nil // so that the slice's array does not keep the load
	q.waiting = q.waiting[1:]
	// The next load takes the place of the one that has ended, so running stays the same.
	load(q.ended)
}
