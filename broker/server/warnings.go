package server

import (
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// A line about the same client or peer is logged again only after repeatPause. Otherwise a
	// rejected client that keeps trying would fill the log.
	repeatPause = time.Minute
	// maxComplaints limits how many different lines are logged within repeatPause. So unknown
	// clients cannot fill the disk.
	maxComplaints = 256
)

// warnings logs rejected clients and unreachable nodes, and limits repeated lines.
type warnings struct {
	log *slog.Logger
	now func() time.Time

	mu   sync.Mutex
	said map[warning]time.Time // when each warning was last logged; at most maxComplaints entries
}

// warning identifies a logged line, so that repetitions are noticed. It has the client's host
// without the port, because the port changes with each attempt.
type warning struct{ what, host, why string }

func newWarnings(log *slog.Logger) *warnings {
	return &warnings{log: log, now: time.Now, said: make(map[warning]time.Time)}
}

// warn logs a line, unless an equal line was logged less than repeatPause ago.
func (c *warnings) warn(what, who, why string) {
	host, _, err := net.SplitHostPort(who)
	if err != nil {
		host = who
	}
	if c.isNew(warning{what, host, why}) {
		c.log.Warn(what, "who", who, "why", why)
	}
}

func (c *warnings) isNew(line warning) bool {
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if at, there := c.said[line]; there && now.Sub(at) < repeatPause {
		return false
	}
	if len(c.said) >= maxComplaints {
		for line, at := range c.said {
			if now.Sub(at) >= repeatPause {
				delete(c.said, line)
			}
		}
	}
	if len(c.said) >= maxComplaints {
		return false
	}
	c.said[line] = now
	return true
}
