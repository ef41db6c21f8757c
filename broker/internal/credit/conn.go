// Package credit makes gRPC clients wait until the node has memory for their messages.
//
// gRPC has one window size for all streams, buffers that much for each, and reads a whole message before the
// node learns its size. Leaving the socket unread is no remedy, because pings would go unanswered. So a Conn
// stands between the socket and the gRPC server. It reads the length that each message declares, and passes the
// server's flow-control credit on only as far as the budgets allow. Both sides see plain HTTP/2.
//
//	frame:   length (3 bytes) | type (1) | flags (1) | stream (4) | payload
//	message: compressed (1) | length (4) | bytes          in the payloads of a stream's DATA frames
//
// The package never changes what a client sends, and leaves it to gRPC to refuse malformed frames.
package credit

import (
	"errors"
	"net"
	"sync"

	"github.com/reprise-mq/reprise/broker/internal/budget"
)

var errOverdrawn = errors.New("the client has sent more than its flow-control window allows")

// Config has the settings of a Conn.
type Config struct {
	Budgets *budget.Set
	// MaxBytes is the size above which the server refuses a message.
	MaxBytes int
	// Trusted reports whether the client may draw on the budgets. Until then it gets no credit.
	Trusted func() bool
	// Evict closes the socket of a client that stalls. It must not block.
	Evict func()
}

// Conn is the server's side of an HTTP/2 connection.
type Conn struct {
	net.Conn
	cfg    Config
	closed chan struct{}
	once   sync.Once
	out    outgoing

	// mu guards all that follows, and the streams. Nobody holds it while waiting, because the node's goroutine
	// takes it.
	mu sync.Mutex
	in incoming
	// window is the server's initial window.
	window int64
	// streams has the open streams that are metered.
	streams map[uint32]*Stream
	// due has the credit that is yet to be written, by stream.
	due map[uint32]uint32
	// largest is the size of the largest message that the client has completed.
	largest int
	unsent  *budget.Unsent
	// listings has the answers that unsent does not: those without records.
	listings *budget.Listings
	// overdrawn is the part of listings that was queued without room.
	overdrawn int
	// awaitsTurn: a goroutine waits for the memory of records. awaitsListing is the same for a listing.
	awaitsTurn, awaitsListing bool
}

// incoming is the position in the client's frames.
type incoming struct {
	header
	// partial is the beginning of the next header.
	partial []byte
	// left counts the frame's bytes that are yet to come. The last of them are padding.
	left, padding int
}

// NewConn wraps a connection on which no byte of HTTP/2 was read or written yet.
func NewConn(conn net.Conn, cfg Config) *Conn {
	return &Conn{
		Conn: conn, cfg: cfg, closed: make(chan struct{}), window: initialWindow,
		in:      incoming{left: prefaceBytes, partial: make([]byte, 0, headerBytes)},
		streams: make(map[uint32]*Stream), due: make(map[uint32]uint32), unsent: cfg.Budgets.NewUnsent(cfg.Evict),
		listings: cfg.Budgets.NewListings(cfg.Evict),
	}
}

// Meter returns the stream whose headers Read has just returned. A single stream carries one message.
func (c *Conn) Meter(single bool) *Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &Stream{
		conn: c, id: c.in.stream, single: single, changed: make(chan struct{}, 1), prefix: make([]byte, 0, prefixBytes),
		offered: c.window, allowed: initialWindow, granted: initialWindow,
		ahead: c.cfg.Budgets.ReadAhead.Pinned(), complete: c.in.endsStream(),
	}
	c.streams[s.id] = s
	select {
	case <-c.closed:
		s.end()
	default:
	}
	return s
}

// Exempt gives the server's whole window to the stream whose headers Read has just returned.
func (c *Conn) Exempt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.grant(c.in.stream, c.window-initialWindow)
}

// Close implements net.Conn. It releases all memory, except the leases that Stream.Admit has returned.
func (c *Conn) Close() error {
	c.once.Do(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.closed)
		for _, s := range c.streams {
			s.end()
		}
		c.unsent.Release()
		c.listings.Release()
	})
	return c.Conn.Close()
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	for in, rest := &c.in, b[:n]; len(rest) > 0; {
		if in.left == 0 {
			var full bool
			if rest, full = gather(&in.partial, rest); !full {
				break
			}
			in.begin(parseHeader(in.partial))
		}
		piece := rest[:min(len(rest), in.left)]
		if s := c.streams[in.stream]; s != nil && !in.pass(piece, s) {
			return 0, errOverdrawn
		}
		rest, in.left = rest[len(piece):], in.left-len(piece)
	}
	return n, err
}

func (in *incoming) begin(h header) {
	in.partial, in.left, in.padding = in.partial[:0], h.length, 0
	if h.kind != frameContinuation { // which belongs to the HEADERS before it
		in.header = h
	}
}

// pass shows the next piece of a frame to its stream. It returns false if the piece had no credit.
func (in *incoming) pass(piece []byte, s *Stream) bool {
	switch {
	case in.kind == frameReset:
		s.end()
	case in.kind != frameData || len(piece) == 0:
	case s.arrived+s.padding+int64(len(piece)) > s.granted:
		return false
	default:
		data := in.unpad(piece)
		s.receive(data, len(piece)-len(data))
	}
	if in.endsStream() && len(piece) == in.left {
		s.complete = true
		s.notify()
	}
	return true
}

func (in *incoming) unpad(piece []byte) []byte {
	left := in.left
	if in.flags&flagPadded != 0 && left == in.length {
		in.padding, piece, left = int(piece[0]), piece[1:], left-1
	}
	return piece[:max(0, min(len(piece), left-in.padding))]
}
