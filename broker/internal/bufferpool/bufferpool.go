// Package bufferpool reuses the memory of messages. It never clears a buffer.
package bufferpool

import (
	"math/bits"
	"sync"

	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// Pooled buffers have a power of two as their size, from 1<<minClass to 1<<maxClass bytes. Smaller
// buffers are cheap to allocate, and larger ones are rare.
const (
	minClass = 11
	maxClass = 23
)

// Pool lends memory for messages on their way from or to a socket. It replaces gRPC's pool,
// which wastes time on clearing each buffer, and lends a megabyte for anything above 32 KiB.
type Pool struct {
	classes [maxClass + 1]sync.Pool
}

// Shared is the pool of the whole process, so that a buffer can pass from a disk read to a socket.
var Shared Pool

// Get returns a buffer with the old contents of another message. The caller must overwrite all of
// it.
func (p *Pool) Get(length int) *[]byte {
	class, pooled := classOf(length)
	if !pooled {
		return new(pages.Make(length))
	}
	b, ok := p.classes[class].Get().(*[]byte)
	if !ok {
		return new(make([]byte, length, 1<<class))
	}
	*b = (*b)[:length]
	return b
}

// Put takes back a buffer that nobody uses any more.
func (p *Pool) Put(b *[]byte) {
	if class, pooled := classOf(cap(*b)); pooled && cap(*b) == 1<<class {
		p.classes[class].Put(b)
	}
}

func classOf(length int) (class int, pooled bool) {
	class = bits.Len(uint(length - 1))
	return class, minClass <= class && class <= maxClass
}
