package segment

// Cache limits the total memory of the stores' tails: the newest frames, which each store keeps for
// fast reads. Over the limit, whole tails are emptied round-robin, and their reads go to the disk.
type Cache struct {
	// MaxBytes is the limit. Set it before the Cache is used.
	MaxBytes int

	// turns is a FIFO queue of the tails that may hold frames; the first is emptied next. bytes is
	// their total size.
	turns []*tail
	bytes int
}

// newTail returns an empty tail. If c is nil, the tail gets a Cache of its own.
func (c *Cache) newTail() *tail {
	if c == nil {
		c = &Cache{MaxBytes: tailBytes}
	}
	return &tail{cache: c}
}

// charge counts a change in the size of a tail, and empties tails while the cache is too full.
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
