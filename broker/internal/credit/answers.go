package credit

import "github.com/reprise-mq/reprise/broker/internal/budget"

// maxUnread is how much a client may leave unread of the listings for which there was no memory.
const maxUnread = 1 << 20

// HasRoom reports whether there is memory for an answer with so many bytes of records. If not, and the client
// has taken its earlier answers, it queues for that memory. So one of its retries succeeds.
func (s *Stream) HasRoom(bytes int) bool {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unsent.Admits(bytes) {
		return true
	}
	if !c.awaitsTurn && c.unsent.Bytes() <= budget.FreeBytes {
		c.awaitsTurn = true
		go c.awaitTurn(c.unsent, &c.awaitsTurn, c.unsent.BudgetFor(bytes), bytes)
	}
	return false
}

// Queue counts an answer until it is written, or the stream has ended.
func (s *Stream) Queue(bytes int) {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.addUnsent(bytes); c.unsent.Bytes() > budget.FreeBytes {
		c.unsent.SetTurn(nil)
	}
}

// QueueListing is HasRoom and Queue for an answer without records. One that cannot be had again needs no room, unless
// the client has left more than maxUnread of such answers.
func (s *Stream) QueueListing(bytes int, repeatable bool) bool {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.ended {
		return true
	}
	switch {
	case c.listings.Admits(bytes):
	case !repeatable && c.overdrawn <= maxUnread:
		c.overdrawn += bytes
	default:
		if !c.awaitsListing && c.listings.Bytes() <= budget.FreeBytes {
			c.awaitsListing = true
			go c.awaitTurn(c.listings, &c.awaitsListing, c.cfg.Budgets.LargeListings, bytes)
		}
		return false
	}
	s.listed += bytes
	c.listings.Add(bytes)
	if c.listings.Bytes() > budget.FreeBytes {
		c.listings.SetTurn(nil)
	}
	return true
}

func (s *Stream) sent(bytes int) {
	s.conn.unsent.Progress(bytes, s.conn.unsent.Bytes())
	s.conn.listings.Progress(bytes)
	// The order of the answers is not known here. Records are taken off first, so that fetches never wait for a listing.
	records := min(bytes, s.unsent)
	s.addUnsent(-records)
	s.dropListed(min(bytes-records, s.listed)) // prefixes are not counted
}

func (s *Stream) addUnsent(bytes int) {
	if !s.ended {
		s.unsent += bytes
		s.conn.unsent.Resize(s.conn.unsent.Bytes() + bytes)
	}
}

func (s *Stream) dropListed(bytes int) {
	s.listed -= bytes
	s.conn.listings.Sent(bytes)
	s.conn.overdrawn = min(s.conn.overdrawn, s.conn.listings.Bytes())
}

// account is memory for which a client may queue.
type account interface{ SetTurn(*budget.Lease) }

// awaitTurn reserves memory for the next answer, and then clears awaits. A client that does not retry in time only
// loses its turn.
func (c *Conn) awaitTurn(to account, awaits *bool, from *budget.Budget, bytes int) {
	turn := from.Acquire(bytes, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		to.SetTurn(nil)
	}, c.closed)
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.closed:
		turn.Release()
	default:
		*awaits = false
		to.SetTurn(turn)
	}
}
