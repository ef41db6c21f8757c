package simtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/shrink"
)

const (
	// maxRepeats is how often a seed runs again to show its failure once more.
	maxRepeats = 3
	// maxShrinks bounds the runs that shrink a failure, and maxShrinkEvents the sum of their events.
	maxShrinks      = 100
	maxShrinkEvents = 2_000_000
	// investigationTime is how long a test in real time repeats and shrinks a failure.
	investigationTime = 3 * time.Minute
)

// investigate repeats a test's failure, shrinks it, and describes it.
func (s *search) investigate(ctx context.Context, r *Result) *Failure {
	causes := "\nLook for state from outside the body, such as globals and files."
	if overlay == nil {
		causes += "\nUse \"reprise-sim test\" in place of \"go test\": goroutines, maps and random numbers then follow the seed."
	}
	first := r.first
	switch {
	case first.final:
		return s.report(first, first, "It was not run again.")
	case s.config.RealTime:
		return s.investigateInRealTime(ctx, r)
	}
	again := s.record(ctx, first.faults, first)
	if again == nil {
		return s.report(first, first, fmt.Sprintf("It did not repeat in %d more runs.%s", maxRepeats, causes))
	}
	shown := again
	if s.shrinks() {
		least, minimal := shrinkFaults(first, func(faults []Fault) *outcome { return s.run(ctx, faults, false) })
		if least == first {
			again.minimal = minimal
		} else if shrunk := s.record(ctx, least.faults, first); shrunk != nil {
			shown, shrunk.minimal = shrunk, minimal
		}
	}
	if again.trace != first.trace {
		return s.report(first, shown, "It failed again, but did not repeat exactly."+causes)
	}
	f := s.report(first, shown, "It repeated exactly, with trace "+first.trace+".")
	f.Repeated = true
	return f
}

func (s *search) shrinks() bool { return !s.config.NoShrink && !s.underRapid }

// investigateInRealTime makes one run at a time, because a test's commands may share a database.
func (s *search) investigateInRealTime(ctx context.Context, r *Result) *Failure {
	ctx, cancel := context.WithTimeout(ctx, investigationTime)
	defer cancel()
	failed, runs := r.Repeat(ctx, maxRepeats-1, 1)
	shown := r.first
	if s.shrinks() && failed > 1 {
		shown = s.shrinkRecorded(ctx, r.first, 1)
	}
	return s.report(r.first, shown, fmt.Sprintf("It failed in %d of %d runs with the same faults.", failed, runs))
}

// record returns a recorded run that fails like an earlier one, or nil if the failure does not show.
func (s *search) record(ctx context.Context, faults []Fault, earlier *outcome) *outcome {
	for range maxRepeats {
		if o := s.run(ctx, faults, true); o.failsLike(earlier) {
			return o
		} else if o.final {
			break
		}
	}
	return nil
}

// shrinkRecorded returns the run with the fewest faults that fails like a given one. It records each run,
// because one in real time may not repeat. For the same reason it never calls the result minimal.
//
// Most failures need one fault or none, so spare jobs first try those cases side by side.
func (s *search) shrinkRecorded(ctx context.Context, failed *outcome, jobs int) *outcome {
	var guesses [][]Fault
	if jobs > 1 && len(failed.faults) > 1 {
		// A seed has many short faults of requests, and few failures need one of them.
		var likely, unlikely [][]Fault
		for _, f := range failed.faults {
			if f.Kind&requestFaults != 0 && f.For < longFault {
				unlikely = append(unlikely, []Fault{f})
			} else {
				likely = append(likely, []Fault{f})
			}
		}
		guesses = slices.Concat([][]Fault{nil}, likely, unlikely)
		guesses = guesses[:min(len(guesses), jobs)]
	}
	least, known := failed, map[string]*outcome{}
	s.runEach(ctx, guesses, jobs, func(o *outcome) {
		if !o.failsLike(failed) {
			known[fmt.Sprintf("%#v", o.faults)] = o.summary()
		} else if len(o.faults) < len(least.faults) {
			least = o
		}
	})
	least, _ = shrinkFaults(least, func(faults []Fault) *outcome {
		if o := known[fmt.Sprintf("%#v", faults)]; o != nil {
			return o
		}
		return s.run(ctx, faults, true)
	})
	return least
}

// shrinkFaults returns the run with the faults that a failure needs, and whether it has tried to remove
// each of them.
func shrinkFaults(failed *outcome, run func([]Fault) *outcome) (least *outcome, minimal bool) {
	all := &plan.Plan{}
	for i := range failed.faults {
		all.Faults = append(all.Faults, plan.Fault{Number: i})
	}
	least, over, events := failed, false, uint64(0)
	shrink.Faults(all, shrink.Options{
		Try: func(p *plan.Plan) shrink.Outcome {
			var faults []Fault
			for _, f := range p.Faults {
				faults = append(faults, failed.faults[f.Number])
			}
			o := run(faults)
			if over = o.final; o.result != nil {
				events += o.result.Counts.Events
			}
			if o.failsLike(failed) {
				least = o
			}
			return shrink.Outcome{Fails: least == o}
		},
		Tell: func(p shrink.Progress) { over = over || p.Tries >= maxShrinks || events >= maxShrinkEvents },
		Over: func() bool { return over },
	})
	return least, !over
}
