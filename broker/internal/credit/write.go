package credit

import (
	"bytes"
	"cmp"
	"sync"
)

// outgoing is the position in the server's frames.
type outgoing struct {
	// mu is held during a write. It is taken before Conn.mu.
	mu sync.Mutex
	// last is the header of the latest frame, and left counts its bytes that are yet to come.
	last header
	left int
	// partial is the beginning of a frame that may have to be changed. It is not written yet.
	partial []byte
}

// Write implements net.Conn. Unless it changes or adds a frame, it passes b on in one piece.
func (c *Conn) Write(b []byte) (int, error) {
	o, n := &c.out, len(b)
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.partial) > 0 {
		b = append(o.partial, b...)
	}
	for {
		unchanged, added, rest := c.edit(b)
		for _, piece := range [][]byte{unchanged, added} {
			if len(piece) == 0 {
				continue
			}
			if _, err := c.Conn.Write(piece); err != nil {
				return 0, err
			}
		}
		if len(added) == 0 && len(unchanged)+len(rest) == len(b) {
			o.partial = bytes.Clone(rest)
			return n, nil
		}
		b = rest
	}
}

// edit follows the server's frames up to the first change, or to a frame of which it needs more bytes.
func (c *Conn) edit(b []byte) (unchanged, added, rest []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for o, at := &c.out, 0; ; {
		n := min(o.left, len(b)-at)
		at, o.left = at+n, o.left-n
		switch unchanged, rest = b[:at], b[at:]; {
		case o.left == 0 && len(c.due) > 0 && !o.last.isContinued():
			return unchanged, c.takeDue(), rest
		case len(rest) < headerBytes:
			return unchanged, nil, rest
		}
		h := parseHeader(rest)
		s, size := c.streams[h.stream], headerBytes+h.length
		switch {
		case h.setsWindow() && len(rest) < size:
			return unchanged, nil, rest
		case h.kind == frameSettings:
			narrowed, window := narrowSettings(rest[:size])
			c.window = cmp.Or(window, c.window)
			return unchanged, narrowed, rest[size:]
		case s == nil:
		case h.kind == frameWindowUpdate:
			s.offered += int64(order.Uint32(rest[headerBytes:]))
			s.grant()
			return unchanged, nil, rest[size:]
		case h.kind == frameReset || h.endsStream():
			s.end()
		case h.kind == frameData:
			s.sent(h.length)
		}
		o.last, o.left = h, size
	}
}

// grant sends credit without waiting for the socket. If the server is within a frame, its next write takes the
// credit along. The caller holds the mutex.
func (c *Conn) grant(stream uint32, bytes int64) {
	if bytes <= 0 {
		return
	}
	if len(c.due) == 0 {
		go func() { _, _ = c.Write(nil) }() // the server's reader notices a broken socket
	}
	c.due[stream] += uint32(bytes)
}

func (c *Conn) takeDue() (frames []byte) {
	for stream, bytes := range c.due {
		frames = appendWindowUpdate(frames, stream, bytes)
	}
	clear(c.due)
	return frames
}
