package shrink

import (
	"slices"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Times of a shortened plan.
const (
	// gap is the length to which a pause between two faults or operations is shortened.
	gap plan.Milliseconds = 100
	// rest is how long the phase with faults goes on after its last event.
	rest plan.Milliseconds = 1_000
	// halvings bounds how often the length of one fault is halved.
	halvings = 4
)

// endAfterLastEvent makes the phase with faults end soon after its last event.
func endAfterLastEvent(p *plan.Plan) { p.Safety = min(p.Safety, last(p)+rest) }

// compress removes idle time from the plan: first the time after the last fault or operation, and
// then all long pauses between them at once. It returns false if long pauses remain.
func (s *shrinker) compress() bool {
	s.stage = "time"
	s.try(endAfterLastEvent)
	return len(gaps(s.best)) == 0 || s.try(func(p *plan.Plan) { closeGaps(p); endAfterLastEvent(p) })
}

// shorten removes as much time as possible, and makes faults shorter.
func (s *shrinker) shorten() {
	if !s.compress() {
		for _, at := range gaps(s.best) {
			s.try(func(p *plan.Plan) { closeGap(p, at.from, at.to); endAfterLastEvent(p) })
		}
	}
	for i := range s.best.Faults {
		if s.best.Faults[i].Lasting {
			s.try(func(p *plan.Plan) { endAtHeal(p, &p.Faults[i]) })
		}
		for range halvings {
			if s.best.Faults[i].Length < 2*gap || !s.try(func(p *plan.Plan) { p.Faults[i].Length /= 2; endAfterLastEvent(p) }) {
				break
			}
		}
	}
}

// endAtHeal lets a lasting fault end with the others.
func endAtHeal(p *plan.Plan, f *plan.Fault) {
	f.Lasting = false
	f.Length = max(p.Safety-f.At, 0)
}

// span is a time interval in which no fault or operation begins or ends.
type span struct{ from, to plan.Milliseconds }

// gaps returns the pauses between events that can be shortened, the latest first.
func gaps(p *plan.Plan) []span {
	times := []plan.Milliseconds{0}
	for i := range p.Faults {
		f := &p.Faults[i]
		times = append(times, f.At, f.At+f.Length)
	}
	for i := range p.Operations {
		times = append(times, toMilliseconds(p.Operations[i].At))
	}
	slices.Sort(times)
	var found []span
	for i := len(times) - 1; i > 0; i-- {
		if times[i]-times[i-1] > 2*gap {
			found = append(found, span{times[i-1], times[i]})
		}
	}
	return found
}

func closeGaps(p *plan.Plan) {
	for _, at := range gaps(p) {
		closeGap(p, at.from, at.to)
	}
}

// closeGap shortens a pause. All events after it then come earlier.
func closeGap(p *plan.Plan, from, to plan.Milliseconds) {
	back := to - from - gap
	for i := range p.Faults {
		if f := &p.Faults[i]; f.At >= to {
			f.At -= back
		}
	}
	for i := range p.Operations {
		if o := &p.Operations[i]; toMilliseconds(o.At) >= to {
			o.At -= histories.Time(back) * millisecond
		}
	}
}

// last is the time at which the plan's last event begins or ends.
func last(p *plan.Plan) plan.Milliseconds {
	end := plan.Milliseconds(0)
	for i := range p.Faults {
		end = max(end, p.Faults[i].At+p.Faults[i].Length)
	}
	for i := range p.Operations {
		end = max(end, toMilliseconds(p.Operations[i].At))
	}
	return end
}

func toMilliseconds(at histories.Time) plan.Milliseconds { return plan.Milliseconds(at / millisecond) }
