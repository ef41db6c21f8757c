package server

import (
	"log/slog"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/rpc"
)

// slowLines limits how many slow requests are logged per minute. When a disk fails, every request
// is slow. Without the limit, these lines would hide the line that names the cause.
const slowLines = 60

// slowRequests logs slow requests.
type slowRequests struct {
	log *slog.Logger
	// least is how long a request may take before it counts as slow; 0 means that no request is
	// logged. The time that a fetch allows for waiting for records does not count.
	least time.Duration
	now   func() time.Time

	mu sync.Mutex
	// begun is when the current minute began.
	begun time.Time
	// lines counts this minute's slow requests that were logged, and omitted those that were not.
	lines, omitted int
}

// answered logs a request if it was slow. The first line of a minute says how many requests were
// omitted in the minute before.
func (s *slowRequests) answered(a rpc.Answered) {
	if s.least <= 0 || a.Took-a.Patience < s.least {
		return
	}
	args := []any{"request", a.Kind, "client", a.Client, "id", a.Request, "took", a.Took, "code", a.Code}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.now(); now.Sub(s.begun) >= time.Minute {
		if s.omitted > 0 {
			args = append(args, "omitted", s.omitted)
		}
		s.begun, s.lines, s.omitted = now, 0, 0
	}
	if s.lines == slowLines {
		s.omitted++
		return
	}
	s.lines++
	s.log.Warn("slow request", args...)
}
