package client

import (
	"context"
	"errors"
	"math"
	"sync/atomic"

	"github.com/reprise-mq/reprise/broker/env"
)

// ErrLeaseOver is the cause (context.Cause) with which a Subscription's context ends. The records
// of the last Poll may belong to another member by now: stop working on them, and Poll again.
var ErrLeaseOver = errors.New("the member's lease is over; its records may be another's by now")

// lease is a context that ends when a group membership ends. Err reads the clock instead of waiting
// for a timer, because timers fire late after a process was frozen.
type lease struct {
	context.Context
	end   context.CancelCauseFunc
	clock env.Clock
	until atomic.Int64
}

func newLease(clock env.Clock) *lease {
	l := &lease{clock: clock}
	l.Context, l.end = context.WithCancelCause(context.Background())
	l.until.Store(math.MaxInt64)
	return l
}

// Err is part of context.Context.
func (l *lease) Err() error {
	if l.clock.Now() >= env.Time(l.until.Load()) {
		l.end(ErrLeaseOver)
	}
	return l.Context.Err()
}

// updateLease receives the time until which the member owns its partitions. 0 means that the
// membership has ended. The next assignment then gets a new lease.
func (s *Subscription) updateLease(until env.Time) {
	if until != 0 {
		s.granted.until.Store(int64(until))
		return
	}
	s.granted.end(ErrLeaseOver)
	s.granted = newLease(s.client.driver.Clock())
}

func (s *Subscription) endLease() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lease.end(context.Canceled)
}

// Context returns the context under which to process the records of the last Poll. It ends when
// these records may belong to another member: heartbeats failed, the next Poll came too late, or
// another client uses the same instance name. Close ends it, too. Ask for a new context after each
// Poll:
//
//	records, err := s.Poll(ctx)
//	for _, r := range records {
//		if s.Context().Err() != nil {
//			break // the next member gets it
//		}
//		handle(s.Context(), r)
//	}
//
// The context cannot stop a write that a paused process completes after it resumes. To fence off
// such late writes, an external store can reject any whose record has a lower Epoch than it has
// already seen for that partition.
func (s *Subscription) Context() context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lease
}
