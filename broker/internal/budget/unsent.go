package budget

// Unsent accounts for the answers that a connection holds. Calls must not overlap.
type Unsent struct {
	set *Set
	// lease has bytes, or nothing if those are at most FreeBytes.
	bytes int
	lease *Lease
	// written counts all bytes that the client has taken.
	written int64
	// turn, if not nil, is memory that the connection has waited for.
	turn *Lease
}

// NewUnsent returns an empty account. evict closes its connection.
func (s *Set) NewUnsent(evict func()) *Unsent {
	return &Unsent{set: s, lease: &Lease{budget: s.firstAnswers, evict: evict}}
}

// Bytes returns the size of the answers.
func (u *Unsent) Bytes() int { return u.bytes }

// Resize sets the size of the answers. It never waits, because their memory is already taken.
func (u *Unsent) Resize(bytes int) {
	switch b := u.BudgetFor(bytes); {
	case bytes == u.bytes || max(bytes, u.bytes) <= FreeBytes:
	case bytes <= FreeBytes:
		u.lease.Release()
	case b != u.lease.budget:
		u.lease.Release()
		u.lease = &Lease{budget: b, evict: u.lease.evict, begun: u.lease.begun}
		fallthrough
	default:
		u.lease.Resize(bytes)
	}
	u.bytes = bytes
}

// Progress notes that the client has taken some bytes, out of a total.
func (u *Unsent) Progress(bytes, total int) {
	if u.written += int64(bytes); total > FreeBytes {
		u.lease.Progress(bytes, total)
	}
}

// Admits reports whether there is memory for further records. A turn for small ones does not cover a large
// batch, because many connections hold such turns at once.
func (u *Unsent) Admits(bytes int) bool {
	hasTurn := u.turn != nil && (bytes <= LargeBytes || u.turn.budget == u.set.largeAnswers)
	return bytes == 0 || u.bytes+bytes <= FreeBytes || hasTurn || u.BudgetFor(u.bytes+bytes).Free() > 0
}

// BudgetFor returns the budget for answers of a size.
func (u *Unsent) BudgetFor(bytes int) *Budget {
	switch {
	case bytes > LargeBytes:
		return u.set.largeAnswers
	case u.written < ProvenBytes:
		return u.set.firstAnswers
	}
	return u.set.answers
}

// SetTurn keeps a lease of BudgetFor for the next records, and releases the previous one. It may be nil.
func (u *Unsent) SetTurn(turn *Lease) {
	u.turn.Release()
	u.turn = turn
}

// Release gives all memory back.
func (u *Unsent) Release() {
	u.Resize(0)
	u.SetTurn(nil)
}
