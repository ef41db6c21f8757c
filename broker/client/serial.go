package client

import (
	"context"
	"sync"
)

// serial calls functions one after another, on a goroutine that ends when there are no more.
type serial struct {
	mu    sync.Mutex
	queue []func()
	// idle is closed when the queue is empty; nil while no goroutine runs.
	idle chan struct{}
}

// run queues f and does not wait for it. The functions are called in the order of the queue.
func (s *serial) run(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, f)
	if s.idle == nil {
		s.idle = make(chan struct{})
		go s.work()
	}
}

func (s *serial) work() {
	for queue := s.take(); len(queue) > 0; queue = s.take() {
		for _, f := range queue {
			f()
		}
	}
}

// take empties the queue and returns its functions. If there are none, it marks s as idle, and the
// calling worker goroutine must exit.
func (s *serial) take() []func() {
	s.mu.Lock()
	defer s.mu.Unlock()
	queue := s.queue
	s.queue = nil
	if len(queue) == 0 {
		close(s.idle)
		s.idle = nil
	}
	return queue
}

// wait returns when all functions have returned, or ctx ends.
func (s *serial) wait(ctx context.Context) {
	s.mu.Lock()
	idle := s.idle
	s.mu.Unlock()
	if idle == nil {
		return
	}
	select {
	case <-idle:
	case <-ctx.Done():
	}
}
