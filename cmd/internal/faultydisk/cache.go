package faultydisk

import (
	"io"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// A cache that exceeds one of these bounds stores its oldest writes, as a real disk does.
	maxCachedBytes  = 16 << 20
	maxCachedWrites = 4096
	// sectorBytes is the unit that a power failure cannot tear.
	sectorBytes = 512
	// lyingTime is how long a lying disk keeps a write in its cache.
	lyingTime = 2 * time.Second
)

// medium is the storage that survives a power failure.
type medium interface {
	io.ReaderAt
	io.WriterAt
}

// cache is the volatile write cache in front of a medium.
type cache struct {
	medium medium
	lying  bool
	// writes are not on the medium yet. The oldest is first, and bytes is the sum of their lengths.
	writes []cachedWrite
	bytes  int
}

type cachedWrite struct {
	position int64
	data     []byte
	arrived  time.Time
}

func (c *cache) read(into []byte, position int64) error {
	if _, err := c.medium.ReadAt(into, position); err != nil {
		return err
	}
	for _, w := range c.writes {
		from := max(position, w.position)
		to := min(position+int64(len(into)), w.position+int64(len(w.data)))
		if from < to {
			copy(into[from-position:to-position], w.data[from-w.position:])
		}
	}
	return nil
}

func (c *cache) write(data []byte, position int64) error {
	c.writes = append(c.writes, cachedWrite{position, slices.Clone(data), time.Now()})
	c.bytes += len(data)
	return c.storeWhile(func(cachedWrite) bool { return c.bytes > maxCachedBytes || len(c.writes) > maxCachedWrites })
}

func (c *cache) flush() error {
	return c.storeWhile(func(oldest cachedWrite) bool { return !c.lying || time.Since(oldest.arrived) > lyingTime })
}

// storeWhile moves writes to the medium in the order of their arrival.
func (c *cache) storeWhile(due func(oldest cachedWrite) bool) error {
	for len(c.writes) > 0 && due(c.writes[0]) {
		oldest := c.writes[0]
		if _, err := c.medium.WriteAt(oldest.data, oldest.position); err != nil {
			return err
		}
		c.writes[0] = cachedWrite{} // frees the data
		c.writes = c.writes[1:]
		c.bytes -= len(oldest.data)
	}
	return nil
}

// losePower empties the cache. Each write is lost, torn or kept, whatever becomes of the others.
func (c *cache) losePower(seed uint64) (u Unflushed, err error) {
	random := rand.New(rand.NewPCG(seed, 0))
	// In one failure of four, nothing survives. A lying disk always loses all: it has ignored the flushes by which
	// ext4 orders its writes, so a mix would wreck the file system, and hide the loss of records behind that.
	losesAll := c.lying || random.IntN(4) == 0
	for _, w := range c.writes {
		fate := random.IntN(3)
		switch {
		case losesAll || fate == 0:
			u.Lost++
		case fate == 1 && len(w.data) > sectorBytes:
			u.Torn++
			err = c.tear(w, random)
		default:
			u.Kept++
			_, err = c.medium.WriteAt(w.data, w.position)
		}
		if err != nil {
			return u, err
		}
	}
	c.writes = nil
	c.bytes = 0
	return u, nil
}

// tear stores some sectors of a write, and not necessarily the first ones.
func (c *cache) tear(w cachedWrite, random *rand.Rand) error {
	position := w.position
	for sector := range slices.Chunk(w.data, sectorBytes) {
		if random.IntN(2) == 0 {
			if _, err := c.medium.WriteAt(sector, position); err != nil {
				return err
			}
		}
		position += sectorBytes
	}
	return nil
}
