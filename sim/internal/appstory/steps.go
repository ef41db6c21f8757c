package appstory

import (
	"cmp"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/recording"
)

// step is a possible line of a story. It has exactly one of event, fault and note.
type step struct {
	at env.Time
	// who is a process, or the target of a fault.
	who   string
	event *applog.Event
	fault *fault
	note  *Note
	// records are those of the event, or those that a commit marks as done. They are in the order of a log.
	records []*applog.Record
	// partitions are assigned or revoked together. former is another process that last owned them.
	partitions []applog.Partition
	former     string
	// futile: the step asks for a commit that never takes effect.
	futile bool
	// skips is a followed record behind which a new reader begins.
	skips *applog.Record
	rank  rank
	told  bool
}

type fault struct {
	name string
	// until is Run.End if no earlier end is known.
	until env.Time
}

func (s *step) is(kinds ...applog.Kind) bool {
	return s.event != nil && slices.Contains(kinds, s.event.Kind)
}

func (s *step) has(r *applog.Record) bool {
	if r.Offset < 0 {
		return len(s.records) > 0 && s.records[0].Batch == r.Batch
	}
	i := position(s.records, r.Offset)
	return i < len(s.records) && s.records[i] == r
}

// redelivers reports whether the step's group, or without one its process, has received a record before.
func (s *step) redelivers(r *applog.Record) bool {
	e := s.event
	first := slices.IndexFunc(r.Deliveries, func(d *applog.Event) bool {
		return d.Group == e.Group && (e.Group != nil || d.By.Process == e.By.Process)
	})
	return first >= 0 && r.Deliveries[first].Before(e)
}

func position(log []*applog.Record, offset api.Offset) int {
	return sort.Search(len(log), func(i int) bool { return log[i].Offset >= offset })
}

// stepsOf returns the steps up to the failure, in order. An aimed fault follows the event that set it off.
func stepsOf(run Run) []*step {
	steps := eventSteps(run)
	for i, n := range run.Notes {
		steps = append(steps, &step{at: n.At, who: n.Process, note: &run.Notes[i]})
	}
	steps = slices.DeleteFunc(append(steps, faultSteps(run)...), func(s *step) bool { return s.at > run.End })
	phase := func(s *step) int {
		return count(s.is(applog.Stopping, applog.Exited, applog.Killed, applog.Expelled, applog.CallFailed, applog.AnswerLost))
	}
	slices.SortStableFunc(steps, func(a, b *step) int { return cmp.Or(cmp.Compare(a.at, b.at), phase(a)-phase(b)) })
	return steps
}

func count(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// claim is a partition as one group reads it.
type claim struct {
	group     *applog.Group
	partition applog.Partition
}

func eventSteps(run Run) (steps []*step) {
	committed, owners, requests := map[claim]api.Offset{}, map[claim]string{}, map[*applog.Event]*step{}
	for _, e := range run.Log.Events {
		s, c := &step{at: e.At, who: e.By.Process, event: e, records: e.Records}, claim{e.Group, e.Partition}
		switch log := run.Log.Stored[e.Partition]; e.Kind {
		case applog.CommitSent:
			s.records, s.futile, requests[e] = between(log, committed[c], e.Offset), true, s
		case applog.Committed:
			s.records, committed[c] = between(log, committed[c], e.Offset), e.Offset
			if request := requests[e.Request]; request != nil {
				request.futile = false
			}
		case applog.Assigned:
			if owners[c] != s.who {
				s.former = owners[c]
			}
			s.partitions, owners[c] = []applog.Partition{e.Partition}, s.who
		case applog.Revoked:
			s.partitions = []applog.Partition{e.Partition}
		}
		if e.Group != nil && e.Group.Share { // it has no committed offsets, and no owners
			s.records, s.former = e.Records, ""
		}
		if n := len(steps); n > 0 && s.continues(steps[n-1]) && !run.isCulprit(e) {
			steps[n-1].partitions = append(steps[n-1].partitions, e.Partition)
		} else {
			steps = append(steps, s)
		}
	}
	return steps
}

func (r Run) isCulprit(e *applog.Event) bool {
	for _, f := range r.Findings {
		if f.Culprit == e {
			return true
		}
	}
	return false
}

func between(log []*applog.Record, from, to api.Offset) []*applog.Record {
	return log[position(log, min(from, to)):position(log, to)]
}

// continues reports whether two steps are one change of ownership.
func (s *step) continues(last *step) bool {
	e, l := s.event, last.event
	return s.partitions != nil && e.Kind == l.Kind && e.At == l.At && e.By == l.By && e.Group == l.Group && s.former == last.former
}

func faultSteps(run Run) (steps []*step) {
	if run.History == nil {
		return nil
	}
	open := map[[2]string][]*fault{}
	for _, e := range run.History.Notes() {
		n, at := e.Note, run.Ready+env.Time(e.Time)
		switch key := [2]string{n.Name, n.Target}; {
		case n.Op != histories.Fault:
		case n.Phase != histories.End:
			f := &fault{name: n.Name, until: at}
			if n.Phase == histories.Begin {
				f.until, open[key] = run.End, append(open[key], f)
			}
			steps = append(steps, &step{at: at, who: cmp.Or(recording.Name(env.Endpoint(n.Target)), "the cluster"), fault: f})
		case len(open[key]) > 0:
			open[key][0].until, open[key] = min(at, run.End), open[key][1:]
		}
	}
	return steps
}
