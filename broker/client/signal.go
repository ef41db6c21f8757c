package client

import (
	"sync"
	"sync/atomic"
)

// signal is a flag that is set once, and for which goroutines can wait. Its channel is allocated on
// demand, because most asynchronous produces finish before any goroutine waits for them.
type signal struct {
	mu     sync.Mutex
	flag   atomic.Bool
	closed chan struct{}
}

func (s *signal) isSet() bool { return s.flag.Load() }

func (s *signal) set() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flag.Store(true)
	if s.closed != nil {
		close(s.closed)
	}
}

// channel returns a channel that is closed once the signal is set.
func (s *signal) channel() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed == nil {
		s.closed = make(chan struct{})
		if s.isSet() {
			close(s.closed)
		}
	}
	return s.closed
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
