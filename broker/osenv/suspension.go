package osenv

import (
	"sync/atomic"
	"time"
)

// suspension measures how long the machine was suspended since the process began. Go's monotonic
// clock stands still during a suspension. A second clock goes on, but reading that clock costs a
// system call. So suspension reads it only when the time of day has moved against the monotonic
// clock, as it does after a suspension.
type suspension struct {
	// clocks returns how long the machine has been suspended since boot; nil if that is unknown.
	clocks func() time.Duration
	// before is how long the machine had already been suspended when the process began.
	before time.Duration
	// ahead is the wall clock minus the monotonic clock, as of the last call of s.clocks().
	ahead atomic.Int64
	slept atomic.Int64
}

// shortSuspend is the shortest time that counts as a suspension. Smaller differences between the
// clocks are normal, because the system adjusts the clocks all the time.
const shortSuspend = time.Millisecond

// total returns how long the machine was suspended so far. ahead is how far the time of day is
// ahead of the monotonic clock.
func (s *suspension) total(ahead time.Duration) time.Duration {
	if moved := ahead - time.Duration(s.ahead.Load()); s.clocks != nil && moved.Abs() > shortSuspend {
		s.ahead.Store(int64(ahead))
		s.count(s.clocks() - s.before)
	}
	return time.Duration(s.slept.Load())
}

// count stores a new total of suspended time. It ignores an increase of less than shortSuspend,
// which is only clock noise.
func (s *suspension) count(total time.Duration) {
	for {
		last := s.slept.Load()
		if int64(total) < last+int64(shortSuspend) || s.slept.CompareAndSwap(last, int64(total)) {
			return
		}
	}
}
