package budget

// sharedParts: a connection gets at most one of so many parts of memory.Shares.Listings, so that a few large listings
// leave room for the many small ones.
const sharedParts = 4

// Listings accounts for a connection's answers that carry no records; see package listing. Calls must not overlap.
//
// Nobody knows the size of a listing before it is complete, so its memory grows step by step. If all connections
// waited for each step, they could block each other with half-built answers. So none ever waits for the shared budget.
// One that finds no room there queues for a turn in the large budget, and never waits while it has the turn.
type Listings struct {
	set   *Set
	evict func()
	// building is the shared memory of an answer that is incomplete.
	building *Lease
	// turn, if not nil, is memory of Set.LargeListings that the connection has waited for.
	turn *Lease
	// unsent is the size of the complete answers. lease has them unless they are at most FreeBytes.
	unsent int
	lease  *Lease
}

// NewListings returns an empty account. evict closes its connection.
func (s *Set) NewListings(evict func()) *Listings {
	return &Listings{set: s, evict: evict, building: s.listings.Pinned()}
}

// Build sets the memory of an incomplete answer, and reports whether there is that much. If not, wait for a turn of
// the size SoleBytes.
func (l *Listings) Build(bytes int) bool {
	if l.building.share(bytes) {
		l.SetTurn(nil) // otherwise the small answers that have queued in a burst would be built one by one
		return true
	}
	if l.turn == nil {
		l.turn = l.set.LargeListings.tryAcquire(l.SoleBytes(bytes))
	}
	if l.turn == nil {
		return false
	}
	l.building.Release()
	l.turn.Resize(max(bytes, l.set.LargeListings.limit))
	return true
}

// SoleBytes returns the size of a turn that excludes all others, for an answer that has some bytes and may grow to
// any size. It rises with the bytes, because the smallest waiter is preferred.
func (l *Listings) SoleBytes(bytes int) int { return l.set.LargeListings.limit + bytes }

// SetTurn keeps a turn for the next large answer, and releases the previous one. It may be nil.
func (l *Listings) SetTurn(turn *Lease) {
	l.turn.Release()
	l.turn = turn
}

// Admits reports whether there is memory for a further answer that is complete.
func (l *Listings) Admits(bytes int) bool {
	total := l.unsent + bytes
	if total <= FreeBytes || l.turn != nil || l.building.share(total) {
		return true
	}
	return l.set.LargeListings.Free() > 0
}

// Add counts a complete answer until Sent, in place of the memory from Build or Admits. It never waits.
func (l *Listings) Add(bytes int) {
	l.building.Release()
	l.resize(l.unsent + bytes)
}

// Bytes returns the size of the complete answers.
func (l *Listings) Bytes() int { return l.unsent }

// Progress notes that the client has taken some bytes.
func (l *Listings) Progress(bytes int) {
	if l.lease != nil && l.lease.budget == l.set.LargeListings {
		// At SteadyBytes, one client could keep all others from their turn for a quarter of an hour.
		l.lease.gain(bytes, l.unsent/stallParts+1)
		return
	}
	l.lease.Progress(bytes, l.unsent)
}

// Sent gives back the memory of some bytes of complete answers.
func (l *Listings) Sent(bytes int) {
	if bytes == 0 {
		return
	}
	l.unsent -= bytes
	if l.unsent > FreeBytes {
		l.lease.Resize(l.unsent)
		return
	}
	l.lease.Release()
	l.lease = nil
}

// Release gives all memory back.
func (l *Listings) Release() {
	l.building.Release()
	l.Sent(l.unsent)
	l.SetTurn(nil)
}

func (l *Listings) resize(bytes int) {
	l.unsent = bytes
	if bytes <= FreeBytes {
		return
	}
	if l.lease == nil {
		l.lease = &Lease{budget: l.set.listings, evict: l.evict}
	}
	if l.lease.budget == l.set.listings {
		if l.lease.share(bytes) {
			return
		}
		l.lease.Release()
		l.lease = &Lease{budget: l.set.LargeListings, evict: l.evict}
	}
	l.lease.Resize(bytes)
}

// share is TryResize for at most one of sharedParts. Nobody waits for such memory, so a refusal is what makes the
// budget evict its stalled holders.
func (l *Lease) share(bytes int) bool {
	if bytes > l.budget.limit/sharedParts {
		return false
	}
	if l.TryResize(bytes) {
		return true
	}
	l.change(func(b *Budget) {
		b.refused = true
		b.settle()
	})
	return false
}
