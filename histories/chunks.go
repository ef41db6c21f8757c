package histories

import (
	"io"
	"slices"
)

// Each calls do(0) to do(n-1) in any order, perhaps concurrently, and returns when all calls have
// returned. Packages that start no goroutines themselves take an Each, so that their caller can run
// the work in parallel.
type Each func(n int, do func(i int))

// InOrder is the Each that makes one call after the other.
func InOrder(n int, do func(i int)) {
	for i := range n {
		do(i)
	}
}

// readAll reads chunksPerRound chunks of lines at a time, and then parses them, possibly in
// parallel. It adds whole lines to a chunk until the chunk has at least chunkBytes.
const (
	chunksPerRound = 32
	chunkBytes     = 256 << 10
)

// chunk holds consecutive lines of a history. Different chunks can be parsed concurrently.
type chunk struct {
	text   []byte
	lines  []chunkLine
	events []Event // one for each line
}

type chunkLine struct {
	number     int
	start, end int  // in chunk.text
	parsed     bool // the fast parser has understood the line
}

// readAll returns the same events and the same error as repeated calls of Next.
func (r *Reader) readAll(each Each) ([]Event, error) {
	var parts [][]Event // joined at the end, because one large slice would be copied whenever it grows
	var chunks [chunksPerRound]chunk
	var ended error
	for ended == nil {
		n := 0
		for ; n < len(chunks) && ended == nil; n++ {
			ended = chunks[n].fill(r)
		}
		each(n, func(i int) { chunks[i].parse() })
		for i := range n {
			if err := chunks[i].check(r); err != nil {
				return nil, err
			}
			parts = append(parts, chunks[i].events)
		}
	}
	if ended != io.EOF {
		return nil, ended
	}
	return slices.Concat(parts...), nil
}

// fill empties the chunk and reads the next lines from r into it. On an error, io.EOF included, the
// chunk holds the lines read so far.
func (c *chunk) fill(r *Reader) error {
	c.text, c.lines = c.text[:0], c.lines[:0]
	for len(c.text) < chunkBytes {
		line, err := r.nextLine()
		if err != nil {
			return err
		}
		c.lines = append(c.lines, chunkLine{number: r.line, start: len(c.text), end: len(c.text) + len(line)})
		c.text = append(c.text, line...)
	}
	return nil
}

func (c *chunk) parse() {
	var plain plainFields
	c.events = make([]Event, len(c.lines))
	for i, l := range c.lines {
		c.lines[i].parsed = plain.parsePlain(c.text[l.start:l.end:l.end], &c.events[i])
	}
}

func (c *chunk) check(r *Reader) error {
	for i, l := range c.lines {
		if err := r.accept(&c.events[i], l.parsed, c.text[l.start:l.end:l.end], l.number); err != nil {
			return err
		}
	}
	return nil
}
