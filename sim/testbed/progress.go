package testbed

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Backlog names a finite amount of work that may be left after the faults.
type Backlog struct {
	// What is the kind of work. Whose is a host or a consumer group, if the kind needs one.
	What, Whose string
	Group       api.GroupID
}

// Positions says how far the work on each backlog has come. Higher is further, so work that is
// counted down has negative positions. Only a position above all earlier ones is progress, and so work that
// starts over or goes in circles makes none.
type Positions map[Backlog]int64

// advance raises p to the positions of now, and reports whether that is progress.
func (p Positions) advance(now Positions) (progress bool) {
	for b, at := range now { //detvet:allow maporder the result is the same in any order
		if furthest, known := p[b]; !known || at > furthest {
			p[b], progress = at, true
		}
	}
	return progress
}

// MeasureGroup adds a group's offset in a partition to p. Markers and aborted records at the log's end do not
// count, because a producer that is stuck may add them forever.
func (r *Run) MeasureGroup(p Positions, name string, in TopicPartition, offset api.Offset) {
	p[Backlog{What: "records", Whose: name, Group: r.GroupOf(in)}] = int64(min(offset, r.ReadableEnd(in)))
}

// measureEvery is the time between two looks at the backlogs.
const measureEvery = env.Second

// Await is Until for a condition that needs backlogs to be worked off. It gives up when nothing has made
// progress for the time of Liveness. If it succeeds only after that time, the run counts as late.
func (r *Run) Await(done func() bool) bool {
	if r.Plan.Unrestricted { // it need not recover at all
		return r.Until(r.Liveness(), done)
	}
	now := r.World.Agenda.Now
	due := now() + r.Liveness()
	end, next, furthest := due, now(), Positions{}
	watch := func() bool {
		if now() >= next {
			if next = now() + measureEvery; furthest.advance(r.Measure()) {
				end, r.eventsAtProgress = now()+r.Liveness(), r.World.Agenda.Taken()
			}
		}
		return done()
	}
	for waited := now(); waited < end && !r.Over(); {
		if waited = end; r.Until(end-now(), watch) {
			r.Counts.LateMillis = max(r.Counts.LateMillis, int64((now()-due)/env.Millisecond))
			return true
		}
	}
	return false
}
