package osenv

import "sync/atomic"

// maxIdle limits the goroutines that a crew keeps without work.
const maxIdle = 16

// crew runs functions on goroutines that it uses again. A new goroutine would first have to grow its
// stack, which costs about as much as the check of a small batch.
type crew struct {
	// next is read by the idle goroutines. It is unbuffered, so a send succeeds only if one is idle.
	next chan func()
	idle atomic.Int32
	// ended dismisses the idle goroutines when it is closed.
	ended <-chan struct{}
}

func newCrew(ended <-chan struct{}) *crew { return &crew{next: make(chan func()), ended: ended} }

// run is like "go f()".
func (c *crew) run(f func()) {
	select {
	case c.next <- f:
	default:
		go c.serve(f)
	}
}

func (c *crew) serve(f func()) {
	for ; f != nil; f = c.await() {
		f()
	}
}

// await returns the goroutine's next function, or nil if the goroutine is no longer needed.
func (c *crew) await() (f func()) {
	defer c.idle.Add(-1)
	if c.idle.Add(1) <= maxIdle {
		select {
		case f = <-c.next:
		case <-c.ended:
		}
	}
	return f
}
