package client

import (
	"context"
	"slices"
	"sync"
)

// budget limits the number of produces in flight, and their bytes. Further produces wait, and get
// room in the order of their arrival.
type budget struct {
	mu sync.Mutex
	// limit is how many bytes may be in flight; a produce above the limit runs alone. The fields
	// bytes and calls are the size and the number of the produces now in flight.
	limit, bytes, calls int
	waiting             []*claim
	closed              bool
	// full is called when a produce has to wait.
	full func()
	// changed is called with each change of the bytes in flight. The change is negative when a
	// produce ends.
	changed func(bytes int)
	// idle is closed once the budget is closed and no operation is in flight.
	idle chan struct{}
}

// A claim is a produce call that is waiting for buffer space. Its channel receives nil once the
// space is reserved, or ErrClosed.
type claim struct {
	bytes  int
	answer chan error
}

func newBudget(limit int, full func(), changed func(bytes int)) *budget {
	return &budget{limit: limit, full: full, changed: changed, idle: make(chan struct{})}
}

// acquire reserves room for one produce of the given size. It blocks until there is room, the
// budget is closed, or ctx ends.
func (b *budget) acquire(ctx context.Context, bytes int) error {
	if b.tryAcquire(bytes) {
		return nil
	}
	c := &claim{bytes: bytes, answer: make(chan error, 1)}
	b.claim(c)
	select {
	case err := <-c.answer:
		return err
	default:
		b.full()
	}
	select {
	case err := <-c.answer:
		return err
	case <-ctx.Done():
		b.withdraw(c)
		return ctx.Err()
	}
}

// tryAcquire reserves buffer space for one produce without blocking, and reports whether it could.
func (b *budget) tryAcquire(bytes int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || len(b.waiting) > 0 || !b.hasRoom(bytes) {
		return false
	}
	b.calls++
	b.take(bytes)
	return true
}

func (b *budget) hasRoom(bytes int) bool {
	return b.calls == 0 || b.calls < maxCalls && b.bytes+bytes <= b.limit
}

func (b *budget) claim(c *claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		c.answer <- ErrClosed
		return
	}
	b.waiting = append(b.waiting, c)
	b.grant()
}

// withdraw removes a waiting produce from the queue. If buffer space was reserved for it in the
// meantime, withdraw releases that space.
func (b *budget) withdraw(c *claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if at := slices.Index(b.waiting, c); at >= 0 {
		b.waiting = slices.Delete(b.waiting, at, at+1)
		b.grant()
		return
	}
	if err := <-c.answer; err == nil {
		b.free(c.bytes)
	}
}

// release frees the buffer space that an operation reserved.
func (b *budget) release(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free(bytes)
}

func (b *budget) free(bytes int) {
	b.calls--
	b.take(-bytes)
	b.grant()
}

// grant reserves buffer space for waiting produces, oldest first, until one does not fit.
func (b *budget) grant() {
	for len(b.waiting) > 0 {
		c := b.waiting[0]
		if !b.hasRoom(c.bytes) {
			return
		}
		b.waiting = b.waiting[1:]
		b.calls++
		b.take(c.bytes)
		c.answer <- nil
	}
	if b.closed && b.calls == 0 {
		b.closeIdle()
	}
}

func (b *budget) take(bytes int) {
	b.bytes += bytes
	b.changed(bytes)
}

func (b *budget) closeIdle() {
	select {
	case <-b.idle:
	default:
		close(b.idle)
	}
}

// close refuses all produces that wait for buffer space or come later. The returned channel is
// closed when no operation is in flight.
func (b *budget) close() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	for _, c := range b.waiting {
		c.answer <- ErrClosed
	}
	b.waiting = nil
	b.grant()
	return b.idle
}

// abandon calls the b.changed callback one last time, to bring the metric of buffered bytes back to
// zero. It is called when the client has stopped, because the produces in flight will never release
// their bytes.
func (b *budget) abandon() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.changed(-b.bytes)
	b.changed = func(int) {}
}

func (b *budget) isClosed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.closed
}
