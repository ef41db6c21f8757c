package flow

import "github.com/reprise-mq/reprise/broker/env"

// A doubt begins after steadySamples equal delays, and is confirmed after so many halvings.
const steadySamples, halvings = 8, 3

// doubt tells a route that has become longer from a queue. Both add to the round trip, but only a queue gets
// shorter when the window is halved.
type doubt struct {
	// The last samples all had about this delay.
	delay   env.Time
	samples int
}

// halves notes the delay of a sample, and reports whether to halve the window.
func (d *doubt) halves(delay, target env.Time) bool {
	if d.samples++; delay < target/2 || max(delay-d.delay, d.delay-delay) > delay/16 {
		*d = doubt{delay: delay}
	}
	return steadySamples <= d.samples && d.samples < steadySamples+halvings
}

// isConfirmed reports whether the delay has just outlasted the last halving.
func (d *doubt) isConfirmed() bool { return d.samples == steadySamples+halvings }
