package kafkaserver

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/budget"
)

// fastWrite replaces maxWrite for a client that takes budget.ProvenBytes a second. It saves system calls and wake-ups.
const fastWrite = 1 << 20

// pace chooses the size of a connection's writes.
type pace struct {
	fast bool
	// The client has taken so many bytes since fast was last decided.
	bytes int
	since env.Time
}

func (p *pace) writeBytes() int {
	if p.fast {
		return fastWrite
	}
	return maxWrite
}

// note counts a finished write, and reports whether writeBytes has changed.
func (p *pace) note(now env.Time, bytes int) (changed bool) {
	was, inTime := p.fast, now-p.since <= env.Second
	if p.bytes += bytes; !inTime || p.bytes >= budget.ProvenBytes {
		*p = pace{fast: inTime, since: now}
	}
	return p.fast != was
}
