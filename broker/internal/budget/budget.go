// Package budget lends a node's memory to its clients, whatever protocol they speak. A client decides how
// long it holds such memory: it may send half a request, or never read its answer. So a budget also evicts
// the clients that stall while others wait. It never touches a socket.
package budget

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// FreeBytes is how much a request, or a connection's answers, may take outside the budgets. So
	// heartbeats and the like never wait.
	FreeBytes = 32 << 10
	// A lease is stalled when its time is up. It begins with stallTime, and gains as much for each
	// SteadyBytes that its client moves, or for one of stallParts parts of it if that is less. So a trickle
	// counts as a stall, too.
	stallTime  = time.Second
	stallParts = 16
	// SteadyBytes is the progress in one stallTime with which no lease stalls.
	SteadyBytes = 128 << 10
	// maxSaved limits the further time that a client can save up. It needs some, because TCP shows a steady
	// reader's progress in bursts.
	maxSaved = 4 * stallTime
	// sweepPause is the time between two searches for stalled leases.
	sweepPause = stallTime / 10
)

// Budget is memory that connections share. It grants a lease of any size while it is below its limit,
// so the last lease may overdraw it. A client may stall for as long as nobody needs its memory.
type Budget struct {
	limit int

	mu   sync.Mutex
	used int
	// holders are the leases with bytes.
	holders map[*Lease]struct{}
	// waiting is empty unless the budget is used up; oldest first. turn counts those that were served.
	waiting []*waiter
	turn    int
	// overrun: a lease has grown since the budget was used up. sweeping: a call of sweep is due.
	overrun, sweeping bool
	// refused: since the last sweep, a client has found no room and has gone elsewhere.
	refused bool
}

// Lease is one connection's part of a budget. The budget's mutex guards it.
type Lease struct {
	budget *Budget
	// evict closes the connection, which then releases the lease.
	evict func()
	bytes int
	// begun is when the lease first had bytes. From stallsAt on it counts as stalled.
	begun, stallsAt time.Time
	// pinned: the lease waits for the node and not for the client, so it never counts as stalled.
	pinned bool
}

type waiter struct {
	lease   *Lease
	bytes   int
	granted chan struct{}
}

func newBudget(limit int) *Budget { return &Budget{limit: limit, holders: make(map[*Lease]struct{})} }

func (b *Budget) inUse() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// Free returns the bytes that are not lent.
func (b *Budget) Free() int { return max(0, b.limit-b.inUse()) }

// Pinned returns an empty lease that is never evicted, for memory that others can do without.
func (b *Budget) Pinned() *Lease { return &Lease{budget: b, pinned: true} }

// Acquire waits for a lease. It returns nil if cancel is closed first.
func (b *Budget) Acquire(bytes int, evict func(), cancel <-chan struct{}) *Lease {
	l := &Lease{budget: b, evict: evict}
	b.mu.Lock()
	if b.used < b.limit {
		defer b.mu.Unlock()
		b.set(l, bytes)
		return l
	}
	w := &waiter{l, bytes, make(chan struct{})}
	b.waiting = append(b.waiting, w)
	b.settle()
	b.mu.Unlock()
	select {
	case <-w.granted:
		return w.lease
	case <-cancel:
	}
	b.mu.Lock()
	b.waiting = slices.DeleteFunc(b.waiting, func(other *waiter) bool { return other == w })
	b.mu.Unlock()
	w.lease.Release()
	return nil
}

// tryAcquire returns a pinned lease if Acquire would not have to wait, and otherwise nil.
func (b *Budget) tryAcquire(bytes int) *Lease {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used >= b.limit {
		return nil
	}
	l := b.Pinned()
	b.set(l, bytes)
	return l
}

// Resize changes a lease without waiting, for memory that is already taken.
func (l *Lease) Resize(bytes int) {
	l.change(func(b *Budget) {
		b.overrun = b.overrun || bytes > l.bytes && b.used >= b.limit
		b.set(l, bytes)
		b.settle()
	})
}

// TryResize is Resize, unless the lease would grow beyond the budget's limit.
func (l *Lease) TryResize(bytes int) (ok bool) {
	l.change(func(b *Budget) {
		if ok = bytes <= l.bytes || b.used+bytes-l.bytes <= b.limit; ok {
			b.set(l, bytes)
			b.settle()
		}
	})
	return ok
}

// Release gives the memory back. Further calls do nothing.
func (l *Lease) Release() { l.Resize(0) }

// Pin says that the lease now waits for the node, and not for the client.
func (l *Lease) Pin() { l.change(func(*Budget) { l.pinned = true }) }

// Unpin undoes Pin. The client's time begins anew.
func (l *Lease) Unpin() {
	l.change(func(*Budget) {
		l.pinned = false
		l.stallsAt = time.Now().Add(stallTime)
	})
}

// Extend gives a new lease all the time that a client can save up.
func (l *Lease) Extend() {
	l.change(func(*Budget) { l.begun, l.stallsAt = l.begun.Add(-maxSaved), l.stallsAt.Add(maxSaved) })
}

// Progress notes that the client has sent or taken some bytes, out of a total.
func (l *Lease) Progress(bytes, total int) { l.gain(bytes, min(total/stallParts+1, SteadyBytes)) }

// gain gives the client one stallTime for each part that it has moved.
func (l *Lease) gain(bytes, part int) {
	l.change(func(*Budget) {
		now := time.Now()
		gained := stallTime * time.Duration(bytes) / time.Duration(part)
		// A new lease saves nothing, because its first bytes only fill buffers.
		most := stallTime + min(now.Sub(l.begun), maxSaved)
		// A client that is behind stays so by a little, or each single byte would end its stall.
		left := max(l.stallsAt.Sub(now), -sweepPause)
		l.stallsAt = now.Add(min(left+gained, most))
	})
}

// change calls a function under the budget's mutex. A nil lease stands for free memory, and ignores it.
func (l *Lease) change(do func(*Budget)) {
	if l != nil {
		l.budget.mu.Lock()
		defer l.budget.mu.Unlock()
		do(l.budget)
	}
}

func (b *Budget) set(l *Lease, bytes int) {
	switch {
	case bytes == 0:
		delete(b.holders, l)
	case l.bytes == 0:
		now := time.Now()
		b.holders[l], l.begun, l.stallsAt = struct{}{}, cmp.Or(l.begun, now), now.Add(max(l.stallsAt.Sub(now), stallTime))
	}
	b.used += bytes - l.bytes
	l.bytes = bytes
}

// settle grants what it can. If memory stays short, it schedules a sweep.
func (b *Budget) settle() {
	for len(b.waiting) > 0 && b.used < b.limit {
		i := b.next()
		w := b.waiting[i]
		b.waiting = slices.Delete(b.waiting, i, i+1)
		b.set(w.lease, w.bytes)
		close(w.granted)
	}
	b.overrun = b.overrun && b.used >= b.limit
	if b.isShort() && !b.sweeping {
		b.sweeping = true
		time.AfterFunc(sweepPause, b.sweep)
	}
}

// isShort ignores the overrun of a sole holder. That keeps memory from nobody, and its connection has a limit.
func (b *Budget) isShort() bool {
	return len(b.waiting) > 0 || b.refused || b.overrun && len(b.holders) > 1
}

// next returns the index of the waiter to serve: the newest, the smallest and the oldest take turns.
// The first two let a client pass a crowd of others, each of which will stall for stallTime. The third
// makes sure that nobody waits forever.
func (b *Budget) next() int {
	switch b.turn++; b.turn % 3 {
	case 0:
		return len(b.waiting) - 1
	case 1:
		return slices.Index(b.waiting, slices.MinFunc(b.waiting, func(x, y *waiter) int { return cmp.Compare(x.bytes, y.bytes) }))
	}
	return 0
}

func (b *Budget) sweep() {
	b.mu.Lock()
	victims := b.victims()
	b.sweeping = false
	b.refused = false
	b.settle()
	b.mu.Unlock()
	for _, l := range victims {
		l.evict()
	}
}

// victims returns the stalled leases that have to go. The smallest ones may keep a quarter of the
// budget, so that mere load does not cut off a consumer that pauses.
func (b *Budget) victims() (stalled []*Lease) {
	for l := range b.holders {
		if b.isShort() && !l.pinned && time.Until(l.stallsAt) <= 0 {
			stalled = append(stalled, l)
		}
	}
	slices.SortFunc(stalled, func(x, y *Lease) int { return cmp.Compare(x.bytes, y.bytes) })
	for spare := b.limit / 4; len(stalled) > 0 && stalled[0].bytes <= spare; stalled = stalled[1:] {
		spare -= stalled[0].bytes
	}
	return stalled
}
