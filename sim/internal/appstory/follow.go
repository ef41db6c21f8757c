package appstory

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// maxDeliveries is how many deliveries of a record are followed: the first one, and the last ones.
const maxDeliveries = 3

// follow ranks the steps of a record from its writer to the commit that marks it as done.
func (t *teller) follow(r *applog.Record) {
	t.followWrite(r)
	deliveries := t.filter(func(s *step) bool { return s.is(applog.Delivered) && s.has(r) && !s.event.By.Harness })
	if extra := len(deliveries) - maxDeliveries; extra > 0 {
		deliveries = slices.Delete(deliveries, 1, 1+extra)
	}
	raiseAll(deliveries, direct)
	for _, d := range deliveries {
		t.followReader(r, d)
	}
	commit := t.after(nil, func(s *step) bool { return s.is(applog.Committed) && s.has(r) })
	if t.finding != nil && t.finding.Culprit != nil && commit != nil && commit.event.Request == t.finding.Culprit {
		return // the request is told
	}
	if t.mayBeLost(r) {
		commit.raise(direct)
	} else {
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
	case b.Stored == nil:
		t.stepOf(b.Sent).raise(direct)
		t.stepOf(b.Refused).raise(direct)
	case t.finding != nil && t.finding.Culprit == b.Sent: // it is told once
	case !b.Sent.By.Harness || !r.Visible() || len(r.Deliveries) == 0:
		t.stepOf(b.Stored).raise(direct)
	}
	if r.Aborted() {
		t.stepOf(b.Transaction.End).raise(direct)
	}
}

// followReader ranks how the receiver of a record got the partition, and how it lost it with the record in hand.
func (t *teller) followReader(r *applog.Record, delivery *step) {
	reader, group := delivery.event.By, delivery.event.Group
	moves := func(s *step, kind applog.Kind) bool {
		return s.is(kind) && s.event.Group == group && slices.Contains(s.partitions, r.Partition)
	}
	gains := func(s *step) bool { return moves(s, applog.Assigned) && s.event.By == reader }
	t.before(delivery, gains).raise(notable + rank(count(delivery.redelivers(r))))
	loss := t.after(delivery, func(s *step) bool {
		return (s.is(applog.Exited, applog.Killed) || moves(s, applog.Revoked)) && s.event.By == reader
	})
	if loss == nil || !t.matters(loss, r) {
		return
	}
	t.followLoss(r, delivery, loss)
	if back := t.after(loss, gains); back != nil && t.finding != nil && t.finding.Culprit != nil && back.event.Before(t.finding.Culprit) {
		back.raise(major)
	}
	next := t.after(loss, func(s *step) bool {
		return s.is(applog.Delivered) && s.event.Group == group && s.event.Partition == r.Partition && !s.event.By.Harness
	})
	if next != nil && next.event.Offset > r.Offset && next.skips == nil && t.mayBeLost(r) {
		next.skips = r
		next.raise(major - 1) // the faults until then are not about the record
		t.before(next, func(s *step) bool { return moves(s, applog.Assigned) }).raise(background)
	}
}

// matters reports whether the loss of a partition can explain what became of a record.
func (t *teller) matters(loss *step, r *applog.Record) bool {
	return loss.at < t.End && t.mayBeLost(r) || slices.ContainsFunc(r.Deliveries, loss.event.Before)
}

// followLoss ranks the reasons why a reader has lost a partition.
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
