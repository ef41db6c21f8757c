package client

import (
	"context"
	"errors"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// stopped is a clock that always shows the time that the test has set.
type stopped struct {
	env.Clock
	now env.Time
}

func (c *stopped) Now() env.Time { return c.now }

// A lease is a context whose Err method checks the clock, so a process that was paused sees at once
// that its lease has expired. Contexts derived from the lease are then cancelled too.
func TestLeaseEndsByTheClock(t *testing.T) {
	clock := &stopped{}
	l := newLease(clock)
	l.until.Store(10)
	work, cancel := context.WithCancel(l)
	defer cancel()
	if clock.now = 9; l.Err() != nil || work.Err() != nil {
		t.Errorf("over before its time: %v", l.Err())
	}
	if clock.now = 10; !errors.Is(l.Err(), context.Canceled) || !errors.Is(context.Cause(l), ErrLeaseOver) {
		t.Errorf("at its end: %v, because of %v", l.Err(), context.Cause(l))
	}
	<-l.Done()
	if <-work.Done(); !errors.Is(context.Cause(work), ErrLeaseOver) {
		t.Errorf("the work ends because of %v", context.Cause(work))
	}
}
