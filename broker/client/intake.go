package client

import (
	"runtime"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/client/hosted"
	"github.com/reprise-mq/reprise/broker/env"
)

// intake passes produce calls to the driver's goroutine. Calls that arrive while the driver is busy
// are started together, with one call of Driver.Post and one reading of the clock.
type intake struct {
	driver hosted.Driver
	// separate: each produce is posted by itself, so that a simulator can order concurrent calls.
	separate bool
	// clock is the core's clock. Only the driver's goroutine may use it and the next two fields.
	clock heldClock
	// spare is an empty slice that startAll swaps with queue, to reuse its memory.
	spare []*production
	// answered counts the produces that have finished since the last startAll.
	answered int

	mu sync.Mutex
	// queue has the produces that wait for the driver; Client.budget bounds their number. Whenever
	// the queue has entries, a call of startAll is pending.
	queue []*production
}

// add queues a produce. It returns false if it finds that the driver has stopped.
func (n *intake) add(p *production) bool {
	if n.separate {
		return n.driver.Post(func() { p.run(p.start, p.finish) })
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	// Post may block while this goroutine holds n.mu. That cannot deadlock: the driver takes n.mu
	// only in startAll, and no startAll is pending while the queue is empty.
	if len(n.queue) == 0 && !n.driver.Post(n.startAll) {
		return false
	}
	n.queue = append(n.queue, p)
	return true
}

// startAll begins the queued produces in the core, in their order.
func (n *intake) startAll() {
	n.gather()
	n.mu.Lock()
	queue := n.queue
	n.queue = n.spare
	n.mu.Unlock()
	n.clock.hold()
	for _, p := range queue {
		p.run(p.start, p.finish)
	}
	n.clock.release()
	clear(queue)
	n.spare = queue[:0]
}

// gather yields the processor if several produces have just finished, so that their callers can
// queue their next records. Otherwise the first caller's record would get a batch of its own,
// because Go runs the driver right after the goroutine that woke it.
func (n *intake) gather() {
	if n.answered > 1 {
		runtime.Gosched()
	}
	n.answered = 0
}

// heldClock is a clock that stands still between hold and release.
type heldClock struct {
	env.Clock
	held bool
	now  env.Time
	wall time.Time
}

func (c *heldClock) hold()    { c.held, c.now, c.wall = true, c.Clock.Now(), time.Now() }
func (c *heldClock) release() { c.held = false }

// Now implements env.Clock.
func (c *heldClock) Now() env.Time {
	if c.held {
		return c.now
	}
	return c.Clock.Now()
}

// Wall implements env.Clock.
func (c *heldClock) Wall() int64 {
	if c.held {
		return c.wall.UnixMilli()
	}
	return c.Clock.Wall()
}

// until is the time from Now to a deadline.
func (c *heldClock) until(deadline time.Time) time.Duration {
	if c.held {
		return deadline.Sub(c.wall)
	}
	return time.Until(deadline)
}
