// Package logclock lets a replicated state machine forget idle entries, such as producers that are
// no longer used. It has a clock that runs by the time stamps in the log, and a table that orders
// its entries by last use. It never reads a real clock, so all replicas forget the same entries at
// the same command.
//
// This package is not a stable API.
package logclock

import (
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// Clock measures the time since a log began, by the time stamps of the log's commands.
//
// The stamps come from the wall clocks of different leaders, and these may be wrong by years. So
// Clock adds up the steps from one stamp to the next. A step back counts as 0, and a step forward
// as MaxStep at most.
//
// After a leap of a wall clock, Clock is fast by at most MaxStep. If no command comes for longer
// than MaxStep, Clock is slow. Then idle entries of a Table expire later than necessary, which
// costs only space.
type Clock struct {
	last    api.Milliseconds // the latest stamp
	elapsed api.Milliseconds // time since the log began; never decreases
}

// MaxStep is the longest time in milliseconds by which one command can advance the clock.
const MaxStep api.Milliseconds = 60_000

// Advance advances the clock when a command is applied. stamp is the time stamp of that command.
func (c *Clock) Advance(stamp api.Milliseconds) {
	if stamp > c.last {
		// The difference of two int64 may exceed an int64, but not a uint64.
		step := min(uint64(stamp)-uint64(c.last), uint64(MaxStep))
		c.elapsed += min(api.Milliseconds(step), math.MaxInt64-c.elapsed)
	}
	c.last = stamp
}

// Elapsed returns the time that the clock has measured since the log began.
func (c *Clock) Elapsed() api.Milliseconds { return c.elapsed }

// Stamp returns the timestamp of the latest command.
func (c *Clock) Stamp() api.Milliseconds { return c.last }

// Append appends the clock to a saved state, as two uvarints: the latest stamp (in two's
// complement) and the elapsed time.
func (c *Clock) Append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(c.last))
	return codec.AppendUvarint(b, uint64(c.elapsed))
}

// ReadClock decodes a clock that Append encoded. It returns false if the bytes are malformed.
func ReadClock(r *codec.Reader) (Clock, bool) {
	c := Clock{last: api.Milliseconds(r.Uvarint()), elapsed: api.Milliseconds(r.Uvarint())}
	return c, r.Err() == nil && c.elapsed >= 0
}
