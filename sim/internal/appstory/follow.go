package appstory

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// maxDeliveries is how many deliveries of a record are followed: the first one, and the last ones.
const maxDeliveries = 3

// workTime is how long after its commit a record may still be in the hands of a process.
const workTime = 10 * env.Second

// follow ranks the steps of a record from its writer to the commit that marks it as done.
func (t *teller) follow(r *applog.Record) {
	t.followWrite(r)
	deliveries := t.filter(func(s *step) bool {
		return s.is(applog.Delivered) && s.has(r) && !s.event.By.Harness && !t.isAftermath(s.event)
	})
	if extra := len(deliveries) - maxDeliveries; extra > 0 {
		deliveries = slices.Delete(deliveries, 1, 1+extra)
	}
	raiseAll(deliveries, direct)
	commit := t.after(nil, func(s *step) bool { return s.is(applog.Committed) && s.has(r) })
	for _, d := range deliveries {
		t.before(d, func(s *step) bool { return s.moves(applog.Assigned, d) && s.event.By == d.event.By }).raise(notable)
		switch loss := t.lossAfter(d); {
		case loss == nil:
		case loss.event.Before(deliveries[len(deliveries)-1].event):
			t.followLoss(r, d, loss)
		case t.mayBeLost(r) && loss.at < t.End && (commit == nil || loss.at-commit.at < workTime):
			t.followLoss(r, d, loss)
			t.followSuccessor(r, d, loss)
		}
	}
	if commit != nil {
		t.followCommit(r, commit)
	}
}

// followStall ranks the last signs of life of a process.
func (t *teller) followStall(in *applog.Instance) {
	steps := t.filter(func(s *step) bool { return in.Stopping == nil || s.at < in.Stopping.At })
	slices.Reverse(steps)
	latest := func(test func(*step) bool) *step {
		if i := slices.IndexFunc(steps, func(s *step) bool { return s.who == in.Process && test(s) }); i >= 0 {
			return steps[i]
		}
		return nil
	}
	about := func(p applog.Partition) bool {
		return slices.ContainsFunc(t.followed, func(r *applog.Record) bool { return r.Partition == p })
	}
	latest(func(s *step) bool { return s.is(applog.Assigned) && slices.ContainsFunc(s.partitions, about) }).raise(notable)
	latest(func(s *step) bool { return s.is(applog.Delivered) && about(s.event.Partition) }).raise(major)
	latest(func(s *step) bool { return s.is(applog.Left, applog.Expelled, applog.Exited) && s.event.By == in }).raise(major)
	latest(func(s *step) bool { return s.is(applog.Started) && in.Nth > 1 }).raise(notable)
	latest((*step).isWarning).raise(major)
}

// isAftermath reports whether an event comes after the blamed one, and after the writes of all followed records.
func (t *teller) isAftermath(e *applog.Event) bool {
	return t.finding != nil && t.finding.Culprit.Before(e) &&
		!slices.ContainsFunc(t.followed, func(r *applog.Record) bool { return e.Before(r.Batch.Sent) })
}

func (t *teller) followCommit(r *applog.Record, commit *step) {
	e := commit.event
	if t.mayBeLost(r) {
		commit.raise(direct)
	} else if !t.isAftermath(e) {
		commit.raise(routine)
	}
}

// mayBeLost reports whether it matters that a record was not delivered once more.
func (t *teller) mayBeLost(r *applog.Record) bool {
	return t.finding == nil || t.finding.Name == appjudge.LostResult && r == t.followed[0]
}

func (t *teller) followWrite(r *applog.Record) {
	b := r.Batch
	switch {
	case r.IsRow(): // rankOutside tells it
	case b.Stored == nil:
		t.stepOf(b.Sent).raise(direct)
		t.stepOf(b.Refused).raise(direct)
	case t.finding != nil && t.finding.Culprit == b.Sent: // it is told once
	case !b.Sent.By.Harness || !r.Visible() || len(r.Deliveries) == 0:
		t.stepOf(b.Stored).raise(direct)
	}
	if r.Aborted() || b.Transaction != nil && !b.Sent.By.Harness && t.Name == appjudge.EarlyCommit {
		t.stepOf(b.Transaction.End).raise(direct)
	}
}

// moves reports whether a step assigns or revokes the partition of a delivery.
func (s *step) moves(kind applog.Kind, delivery *step) bool {
	return s.is(kind) && s.event.Group == delivery.event.Group && slices.Contains(s.partitions, delivery.event.Partition)
}

// lossAfter returns the step at which the receiver of a delivery loses the partition, or nil. For a process
// that shuts down, that is its end.
func (t *teller) lossAfter(delivery *step) *step {
	reader := delivery.event.By
	loss := t.after(delivery, func(s *step) bool {
		return (s.is(applog.Exited, applog.Killed) || s.moves(applog.Revoked, delivery)) && s.event.By == reader
	})
	if loss != nil && reader.Stopping.Before(loss.event) && t.mayBeLost(t.subject(delivery)) {
		return cmp.Or(t.stepOf(reader.End), loss)
	}
	return loss
}

// followSuccessor ranks the next reader of a partition, if it begins behind a record.
func (t *teller) followSuccessor(r *applog.Record, delivery, loss *step) {
	next := t.after(loss, func(s *step) bool {
		return s.is(applog.Delivered) && s.event.Group == delivery.event.Group && s.event.Partition == r.Partition && !s.event.By.Harness
	})
	if next == nil || next.event.Offset <= r.Offset || next.skips != nil || len(r.Ends) > 0 {
		return
	}
	next.skips = r
	next.raise(major - 1) // the faults until then are not about the record
	t.before(next, func(s *step) bool {
		if next.who == loss.who && next.event.By != loss.event.By {
			return s.is(applog.Started) && s.who == next.who
		}
		return s.moves(applog.Assigned, delivery)
	}).raise(background)
}

// followLoss ranks the reasons why a reader has lost a partition, and its return if the harm follows.
func (t *teller) followLoss(r *applog.Record, delivery, loss *step) {
	meanwhile := func(test func(*step) bool) (last *step) {
		for _, s := range t.steps {
			if s.who == loss.who && delivery.at <= s.at && s.at <= loss.at && test(s) {
				last = s
			}
		}
		return last
	}
	meanwhile(func(s *step) bool { return s.futile && s.has(r) }).raise(major)
	fault := meanwhile(func(s *step) bool { return s.fault != nil && s.fault.until >= loss.at })
	if fault.raise(direct); fault == nil {
		meanwhile(func(s *step) bool { return s.is(applog.Stopping) }).raise(major)
	}
	if expelled := meanwhile(func(s *step) bool { return s.is(applog.Expelled) && s.event.By == loss.event.By }); expelled != nil {
		expelled.raise(major)
	} else if fault == nil || fault.at < loss.at { // or else the fault says it all
		loss.raise(major)
	}
	back := t.after(loss, func(s *step) bool { return s.moves(applog.Assigned, delivery) && s.event.By == loss.event.By })
	if back != nil && t.after(back, t.blames) != nil {
		back.raise(major)
	}
}

// stepOf returns the step of an event, or nil.
func (t *teller) stepOf(e *applog.Event) *step {
	return t.after(nil, func(s *step) bool { return e != nil && s.event == e })
}

// after returns the next step that passes a test, or nil. A nil start stands before all steps.
func (t *teller) after(start *step, test func(*step) bool) *step {
	rest := t.steps[slices.Index(t.steps, start)+1:]
	if i := slices.IndexFunc(rest, test); i >= 0 {
		return rest[i]
	}
	return nil
}

// before returns the previous step that passes a test, or nil.
func (t *teller) before(end *step, test func(*step) bool) *step {
	for _, s := range slices.Backward(t.steps[:slices.Index(t.steps, end)]) {
		if test(s) {
			return s
		}
	}
	return nil
}
