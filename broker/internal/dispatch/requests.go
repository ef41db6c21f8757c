package dispatch

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
)

// maxListed limits the sources or the ranges of a request.
const maxListed = 1 << 16

// CheckAcquire returns an error for a malformed request.
func CheckAcquire(q *api.AcquireRequest) *api.Error {
	if q.GetMaxRecords() < 1 || q.GetMaxBytes() < 0 || q.GetMaxWaitMs() < 0 || len(q.GetSources()) > maxListed {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"acquire %d records and %d bytes of %d partitions within %d ms: ask for at least 1 record, at most %d partitions, and nothing negative",
			q.GetMaxRecords(), q.GetMaxBytes(), len(q.GetSources()), q.GetMaxWaitMs(), maxListed)
	}
	return cmp.Or(checkName("group", q.GetGroup()), checkName("member", q.GetMember()))
}

// CheckAcknowledge returns an error for a malformed request.
func CheckAcknowledge(q *api.AcknowledgeRequest) *api.Error {
	for _, a := range q.GetAcknowledgements() {
		if a.GetType() < api.Acknowledgement_GAP || a.GetType() > api.Acknowledgement_UNDELIVERED {
			return api.Errorf(api.Code_INVALID_REQUEST, "acknowledgement of type %d: the types are 0 to %d", a.GetType(), api.Acknowledgement_UNDELIVERED)
		}
	}
	return cmp.Or(checkName("group", q.GetGroup()), checkName("member", q.GetMember()), checkRanges(q.GetAcknowledgements(), math.MaxInt64))
}

// CheckAlter returns an error for a malformed request.
func CheckAlter(q *api.AlterShareRequest) *api.Error {
	miscounts := func(r *api.ShareRange) bool { return r.GetDeliveries() < 0 || r.GetDeliveries() > share.MaxDeliveries }
	if q.GetNext() < 0 && !q.GetDelete() || slices.ContainsFunc(q.GetRanges(), miscounts) {
		return api.Errorf(api.Code_INVALID_REQUEST, "reset a share to offset %d: offsets begin at 0, and delivery counts are from 0 to %d", q.GetNext(), share.MaxDeliveries)
	}
	return cmp.Or(checkName("group", q.GetGroup()), checkRanges(q.GetRanges(), q.GetNext()))
}

func checkName(of, name string) *api.Error {
	if name == "" || len(name) > consumergroup.MaxName {
		return api.Errorf(api.Code_INVALID_REQUEST, "the %s has a name of %d bytes; give it 1 to %d", of, len(name), consumergroup.MaxName)
	}
	return nil
}

type offsetRange interface {
	GetFirst() int64
	GetLast() int64
}

func checkRanges[R offsetRange](ranges []R, end int64) *api.Error {
	previous := int64(-1)
	for i, r := range ranges {
		if r.GetFirst() <= previous || r.GetLast() < r.GetFirst() || r.GetLast() >= end || i == maxListed {
			return api.Errorf(api.Code_INVALID_REQUEST, "offsets %d to %d: send at most %d ranges, which ascend from 0, do not overlap, and end below %d",
				r.GetFirst(), r.GetLast(), maxListed, end)
		}
		previous = r.GetLast()
	}
	return nil
}

// Acknowledge carries out a checked request.
func (p *Partition) Acknowledge(client env.Endpoint, q *api.AcknowledgeRequest, answer func(*api.Response)) {
	duration := p.dispatcher.Config(q.Group).LockDuration
	done := answering(answer, &api.AcknowledgeResponse{LockMs: int32(duration)})
	if q.ReleaseRest {
		p.dismiss(q.Group, func(w *waiter) bool { return w.request.Member == q.Member })
	}
	p.admit(done, func() {
		var e *api.Error
		changed := len(q.Acknowledgements) > 0
		if changed {
			e = p.acknowledge(client, q, duration)
		}
		if q.ReleaseRest && p.endLocks(q.Group, share.Release, func(r *share.Run) bool { return r.Member == q.Member }) {
			changed = true
		}
		if e != nil || !changed {
			done(e)
			return
		}
		p.then(done)
	})
}

// acknowledge makes a change even if all offsets are below the start, because that may hold only in the draft.
func (p *Partition) acknowledge(client env.Endpoint, q *api.AcknowledgeRequest, duration api.Milliseconds) *api.Error {
	s, _ := p.draft.Get(q.Group)
	config := p.dispatcher.Config(q.Group)
	c := &share.Change{Kind: share.Update, Group: q.Group, Member: q.Member, Limit: int32(config.DeliveryLimit)}
	for _, a := range q.Acknowledgements {
		step := share.Step{From: max(api.Offset(a.GetFirst()), s.Start()), To: api.Offset(a.GetLast()) + 1, Action: share.Action(a.GetType())}
		if step.To > s.Next && len(s.Runs) > 0 {
			return api.Errorf(api.Code_INVALID_REQUEST, "cannot acknowledge offset %d: none from %d on has been delivered", a.GetLast(), s.Next)
		}
		c.Steps = appendStep(c.Steps, step)
	}
	renews := slices.ContainsFunc(c.Steps, func(s share.Step) bool { return s.Action == share.Renew })
	if renews && !config.Renew {
		return api.Errorf(api.Code_INVALID_RECORD_STATE, "the group does not allow renewing locks; set its config share.renew.acknowledge.enable")
	}
	// Other acknowledgements cannot fill a disk, because each needs a delivery.
	if e := p.log.CheckSpace(); e != nil && (renews || c.Steps == nil) {
		return e
	}
	c.Lock = &share.Lock{Client: client, Delivered: true}
	e := p.change(c)
	if e == nil && renews {
		p.watchLocks(client, q.Group, p.lockEnd(duration))
		p.then(func(*api.Error) { p.startLock(q.Group, c.Lock, duration) })
	}
	return e
}

// Alter carries out a checked request.
func (p *Partition) Alter(q *api.AlterShareRequest, answer func(*api.Response)) {
	done := answering(answer, &api.AlterShareResponse{})
	c := &share.Change{Kind: share.Delete, Group: q.Group, Epoch: q.Epoch}
	if !q.Delete {
		c.Kind, c.Position.Next = share.Reset, api.Offset(q.Next)
		for _, r := range q.Ranges {
			c.Position.Runs = append(c.Position.Runs, share.Run{From: api.Offset(r.GetFirst()), To: api.Offset(r.GetLast()) + 1, Deliveries: r.GetDeliveries()})
		}
	}
	p.admit(done, func() {
		if q.Delete {
			p.dismiss(q.Group, func(*waiter) bool { return true }) // they would begin the share again
		}
		p.alter(c, done)
	})
}

func (p *Partition) alter(c *share.Change, done func(*api.Error)) {
	e := p.checkImport(c)
	if _, exists := p.draft.Get(c.Group); !exists && c.Kind == share.Reset {
		e = p.dispatcher.checkNewShare()
	}
	if e == nil {
		e = p.change(c)
	}
	if e != nil {
		done(e)
		return
	}
	p.then(done)
}

// answering returns a function that answers with its error, or else with the body.
func answering(answer func(*api.Response), body api.ResponseBody) func(*api.Error) {
	return func(e *api.Error) {
		if e != nil {
			answer(&api.Response{Error: e})
			return
		}
		answer(api.NewResponse(body))
	}
}
