package credit

import "github.com/reprise-mq/reprise/broker/internal/budget"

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
		go c.awaitTurn(c.unsent.BudgetFor(bytes), bytes)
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

func (s *Stream) sent(bytes int) {
	s.conn.unsent.Progress(bytes, s.conn.unsent.Bytes())
	s.addUnsent(-min(bytes, s.unsent)) // prefixes are not counted
}

func (s *Stream) addUnsent(bytes int) {
	if !s.ended {
		s.unsent += bytes
		s.conn.unsent.Resize(s.conn.unsent.Bytes() + bytes)
	}
}

// awaitTurn reserves memory for the next records. A client that does not retry in time only loses its turn.
func (c *Conn) awaitTurn(from *budget.Budget, bytes int) {
	turn := from.Acquire(bytes, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unsent.SetTurn(nil)
	}, c.closed)
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.closed:
		turn.Release()
	default:
		c.awaitsTurn = false
		c.unsent.SetTurn(turn)
	}
}
