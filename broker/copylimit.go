package broker

import "github.com/reprise-mq/reprise/broker/api"

// copyLimiter limits how fast a node copies segments from other nodes, so that disks and network
// stay free for clients. It is a token bucket, in bytes. Each raft group requests the next piece of
// a segment only after the previous one has arrived, so groups that copy at the same time take
// turns.
type copyLimiter struct {
	// rate is in bytes per second; 0 means no limit.
	rate int64
	// left is how many bytes may be requested now. A large request may make it negative.
	left int64
	// thousandths is the fraction of a byte that the last refill could not add to left. Without it,
	// a rate below one byte a tick would allow nothing at all.
	thousandths int64
	// filledAt is the uptime at which the bucket was last filled.
	filledAt api.Milliseconds
	// queue holds the requests that wait for the rate limit, oldest first.
	queue []queuedRequest
}

type queuedRequest struct {
	bytes int
	ask   func()
}

// MaxCopyRate is the highest rate limit that can be set for copying segments, in bytes per second.
const MaxCopyRate = 1 << 40

// burstsPerSecond sets the token bucket's capacity: it holds the bytes of a fifth of a second.
const burstsPerSecond = 5

// queuePiece queues a request for the given number of bytes of a segment. The callback sends the
// request to another node, and is called when the rate limit allows.
func (c *copyLimiter) queuePiece(bytes int, ask func()) {
	c.queue = append(c.queue, queuedRequest{bytes, ask})
	c.dispatch()
}

// refill adds the bytes that the rate allows since the last call, and sends queued requests. It is
// called once a tick.
func (c *copyLimiter) refill(now api.Milliseconds) {
	const second = 1000
	earned := c.thousandths + c.rate*int64(now-c.filledAt)
	c.thousandths = earned % second
	c.left = min(c.left+earned/second, max(c.rate/burstsPerSecond, 1))
	c.filledAt = now
	c.dispatch()
}

// hasRoom reports whether the rate limit allows another request now.
func (c *copyLimiter) hasRoom() bool { return c.left > 0 || c.rate == 0 }

// dispatch sends as many of the queued requests as the rate limit allows.
func (c *copyLimiter) dispatch() {
	for len(c.queue) > 0 && c.hasRoom() {
		next := c.queue[0]
		c.queue = c.queue[1:]
		if c.rate > 0 {
			c.left -= int64(next.bytes)
		}
		next.ask()
	}
}
