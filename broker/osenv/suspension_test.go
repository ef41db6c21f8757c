package osenv

import (
	"testing"
	"time"
)

// A suspend of the machine is noticed when the wall clock jumps relative to the monotonic clock.
// The total of suspended time never decreases.
func TestSuspension(t *testing.T) {
	suspended := 3 * time.Hour // before the process began
	s := suspension{clocks: func() time.Duration { return suspended }, before: suspended}
	for _, step := range []struct{ suspended, ahead, want time.Duration }{
		{3 * time.Hour, time.Minute, 0},
		{4 * time.Hour, time.Minute, 0}, // no wall clock jump, so the suspend is not noticed yet
		{4 * time.Hour, time.Minute + time.Hour, time.Hour},
		{4*time.Hour - time.Microsecond, time.Minute, time.Hour}, // somebody sets the time of day back
		{5 * time.Hour, time.Hour, 2 * time.Hour},
	} {
		suspended = step.suspended
		if got := s.total(step.ahead); got != step.want {
			t.Errorf("%+v: %v", step, got)
		}
	}
}

// The machine's clock goes on, and never goes back.
func TestClockGoesOn(t *testing.T) {
	c := NewDriver().Clock()
	for last, end := c.Now(), c.Now()+1e6; last < end; {
		now := c.Now()
		if now < last {
			t.Fatalf("%d, and then %d", last, now)
		}
		last = now
	}
}

func BenchmarkNow(b *testing.B) {
	c := NewDriver().Clock()
	for b.Loop() {
		c.Now()
	}
}
