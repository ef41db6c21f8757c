package credit

import (
	"context"

	"github.com/reprise-mq/reprise/broker/internal/budget"
)

const (
	// prefixBytes is the size of what precedes a message.
	prefixBytes = 5
	// A client may send about aheadMessages beyond the admitted one, so that it need not wait a round trip for
	// each. It gets at most 1/aheadShare of what others have left, because credit cannot be taken back.
	aheadMessages = 64
	aheadShare    = 4
)

// Stream is a client's stream or unary call. The mutex of its Conn guards it.
type Stream struct {
	conn   *Conn
	id     uint32
	single bool
	// complete: the client sends no more. ended: nor does the server.
	complete, ended bool
	changed         chan struct{}

	// These are positions in the stream's messages: what has arrived, the ends of the latest declared and admitted
	// messages, and how far the budgets allow the client to go.
	arrived, declared, admitted, allowed int64
	// offered is all the server's credit, and granted the part that the client gets. Both cover padding, too.
	offered, granted, padding int64
	// prefix is the beginning of the next one. sizes has the messages that are declared and not admitted.
	prefix []byte
	sizes  []uint32

	// reading is the lease of the admitted message, of readingBytes, until that has arrived.
	reading      *budget.Lease
	readingBytes int
	// ahead has aheadBytes: the credit beyond the admitted message and initialWindow.
	ahead      *budget.Lease
	aheadBytes int
	// unsent and listed are the stream's parts of Conn.unsent and Conn.listings.
	unsent, listed int
}

// Admit waits until the next message is declared and has memory, and lets the client send it. Call it once for
// each message. One of up to freeBytes gets no lease. Nor does one that gRPC will fail to read.
func (s *Stream) Admit(ctx context.Context, freeBytes func() int) (lease *budget.Lease, bytes int) {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if !s.awaitSize(ctx) || s.sizes[0] > uint32(c.cfg.MaxBytes) {
		return nil, 0
	}
	bytes, s.sizes = int(s.sizes[0]), s.sizes[1:]
	trusted := c.cfg.Trusted()
	if trusted && bytes > freeBytes() {
		from := c.cfg.Budgets.ForProduce(bytes, c.largest)
		c.mu.Unlock()
		lease = from.Acquire(bytes, c.cfg.Evict, ctx.Done())
		lease.Extend() // the client has yet to get its credit, perhaps behind answers
		if c.mu.Lock(); lease == nil {
			return nil, 0
		}
	}
	s.admitted, s.reading, s.readingBytes = s.admitted+prefixBytes+int64(bytes), lease, bytes
	if s.pinIfArrived(); trusted && !s.ended {
		s.allow(bytes)
	}
	return lease, bytes
}

// awaitSize reports whether another message is declared. It releases the mutex while it waits.
func (s *Stream) awaitSize(ctx context.Context) bool {
	for len(s.sizes) == 0 && !s.complete && ctx.Err() == nil {
		s.conn.mu.Unlock()
		select {
		case <-s.changed:
		case <-ctx.Done():
		}
		s.conn.mu.Lock()
	}
	return len(s.sizes) > 0
}

// allow lets the client send the admitted message, and some more. It renews the credit only when half of it is
// used, which saves writes.
func (s *Stream) allow(bytes int) {
	window := int64(initialWindow)
	if wanted := aheadMessages * bytes; wanted > initialWindow && !s.single {
		window += int64(min(wanted, (s.conn.cfg.Budgets.ReadAhead.Free()+s.aheadBytes)/aheadShare))
	}
	if s.allowed < s.admitted+window/2 {
		s.allowed = s.admitted + window
	}
	if ahead := int(max(0, s.allowed-s.admitted-initialWindow)); ahead != s.aheadBytes {
		s.aheadBytes = ahead
		s.ahead.Resize(ahead)
	}
	s.grant()
}

func (s *Stream) grant() {
	limit := min(s.offered, s.allowed+s.padding)
	s.conn.grant(s.id, limit-s.granted)
	s.granted = limit
}

// receive finds the declared sizes in the next bytes of the stream.
func (s *Stream) receive(data []byte, padding int) {
	s.reading.Progress(len(data), s.readingBytes)
	for s.arrived += int64(len(data)); s.declared < s.arrived; {
		next := data[max(0, len(data)-int(s.arrived-s.declared)):]
		if _, full := gather(&s.prefix, next); !full {
			break
		}
		size := order.Uint32(s.prefix[1:])
		s.sizes, s.declared, s.prefix = append(s.sizes, size), s.declared+prefixBytes+int64(size), s.prefix[:0]
	}
	s.padding += int64(padding)
	s.grant()
	s.notify()
}

func (s *Stream) notify() {
	if s.pinIfArrived(); len(s.sizes) > 0 || s.complete {
		select {
		case s.changed <- struct{}{}:
		default:
		}
	}
}

// pinIfArrived ends the time in which the client can stall. gRPC delivers a single message only at the end of
// its stream.
func (s *Stream) pinIfArrived() {
	if s.reading != nil && s.arrived >= s.admitted && (s.complete || !s.single) {
		s.reading.Pin()
		s.reading, s.conn.largest = nil, max(s.conn.largest, s.readingBytes)
	}
}

func (s *Stream) end() {
	s.addUnsent(-s.unsent)
	s.dropListed(s.listed)
	s.ahead.Release()
	s.complete, s.ended = true, true
	s.notify()
	delete(s.conn.streams, s.id)
}
