package rpc

import (
	"io"
	"net"
	"sync"
)

// idleBufferSize is the size of the read buffer that a connection keeps while it waits, in bytes.
const idleBufferSize = 4 << 10

// directRead is the size from which a read bypasses the buffer. It is above the 16 KiB of an HTTP/2
// frame or a TLS record, because these are better read many at a time.
const directRead = 64 << 10

// readBuffers lends large buffers to connections on which data is waiting.
var readBuffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// bufferedConn is a connection with a read buffer that is small while the connection is idle. It
// replaces gRPC's read buffer, which a connection keeps for its whole life if it is wrapped or has
// TLS.
//
// A read that fills its buffer has probably left data behind, so the next read borrows a large
// buffer. Any other read has drained the socket, and the next one may wait for a long time.
type bufferedConn struct {
	net.Conn
	// unread is the part of own or borrowed that Read has yet to return. err is returned after it.
	unread []byte
	err    error
	// filled: the last read from Conn has filled its buffer.
	filled   bool
	borrowed *[bufferSize]byte
	own      [idleBufferSize]byte
}

// Read implements net.Conn. Calls must not overlap.
func (c *bufferedConn) Read(b []byte) (n int, err error) {
	if len(c.unread) == 0 && len(b) >= directRead {
		c.filled = false
		return c.Conn.Read(b)
	}
	if len(c.unread) == 0 && len(b) > 0 {
		c.fill()
	}
	n = copy(b, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) > 0 {
		return n, nil
	}
	if c.borrowed != nil {
		readBuffers.Put(c.borrowed)
	}
	err, c.err, c.unread, c.borrowed = c.err, nil, nil, nil
	return n, err
}

// peek returns the connection's first n bytes, or fewer and an error. Read returns them again. Call
// peek only before the first Read.
func (c *bufferedConn) peek(n int) ([]byte, error) {
	had := len(c.unread)
	got, err := io.ReadAtLeast(c.Conn, c.own[had:], n-had)
	c.unread = c.own[:had+got]
	return c.unread[:min(n, len(c.unread))], err
}

func (c *bufferedConn) fill() {
	buffer := c.own[:]
	if c.filled {
		c.borrowed = readBuffers.Get().(*[bufferSize]byte)
		buffer = c.borrowed[:]
	}
	n, err := c.Conn.Read(buffer)
	c.unread, c.err, c.filled = buffer[:n], err, n == len(buffer)
}
