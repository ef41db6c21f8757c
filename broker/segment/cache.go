package segment

// Cache limits the memory that the newest frames of many stores take together. When it is full, the
// stores give up their frames in turn, and read them from the disk if they are needed again.
type Cache struct {
	// MaxBytes is the limit. Set it before the Cache is used.
	MaxBytes int

	// turns has the tails that have grown since their last turn, next turn first. bytes is the sum
	// of their sizes.
	turns []*tail
	bytes int
}

// newTail returns an empty tail. A nil Cache gives a tail that shares its limit with no other.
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
