package broker

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/quota"
)

// This file holds clients to their quotas: it finds the quota of a request, charges its bytes, and tells
// the client how long to pause.

// sweepEvery is the number of ticks between two sweeps of the accounts.
const sweepEvery = 20

// quotas holds clients to their byte rates. Only produces and fetches count, and nodes send neither.
type quotas struct {
	*self
	meta  *metaGroup
	meter *quota.Meter
}

// metered is a request to which a quota applies.
type metered struct {
	client quota.Client
	limit  quota.Limit
	lane   quota.Lane
	// resumeAt is when the client may send the next one, as far as is known.
	resumeAt env.Time
	refused  bool
	// overdraws: the Kafka gateway asks for a produce.
	overdraws bool
}

// find returns the quota of a request, or nil.
func (k *quotas) find(from env.Endpoint, q *api.Request) *metered {
	table := k.meta.state.Quotas()
	direction := quota.Produce
	switch {
	case len(table) == 0:
		return nil
	case q.GetAdmitted() && q.GetAdmit() == nil:
		// The Kafka gateway has had the bytes charged by an earlier AdmitRequest.
		return nil
	case q.GetProduce().GetAcks() == api.Acks_NONE:
		// A refusal would lose the batch, so the client's session has awaited admission.
		return nil
	case q.GetFetch() != nil, q.GetAcquire() != nil:
		direction = quota.Fetch
	case q.GetProduce() == nil && q.GetAdmit() == nil && q.GetMetadata() == nil:
		return nil
	}

	client := quota.ClientOf(q)
	limit := table.Find(client, direction)
	if limit.Rate == 0 {
		return nil
	}

	m := &metered{
		client:    client,
		limit:     limit,
		lane:      quota.Lane{Connection: from},
		resumeAt:  k.clock.source.Now(),
		overdraws: q.GetAdmitted(),
	}
	if topic := cmp.Or(q.GetProduce().GetTopic(), q.GetFetch().GetTopic()); topic != nil {
		partition := cmp.Or(q.GetProduce().GetPartition(), q.GetFetch().GetPartition())
		if p, e := k.meta.state.Resolve(topic, partition); e == nil {
			m.lane.Group = p.Group
		}
	}
	return m
}

// charge counts bytes against a request's quota, if it has one, or returns the error that refuses them.
func (k *quotas) charge(m *metered, bytes uint32) *api.Error {
	if m == nil {
		return nil
	}
	now := k.clock.source.Now()
	admit := k.meter.Admit
	if m.overdraws {
		// If a Kafka produce waited unread for its turn, its client would hear nothing, time out, and lose
		// the turn.
		admit = k.meter.Overdraw
	}

	pause, admitted := admit(now, m.limit, m.lane, bytes)
	m.resumeAt = now + pause
	if admitted {
		return nil
	}
	return k.refusal(m)
}

// beginFetch refuses a fetch that comes before its turn, and limits the size of any other.
func (k *quotas) beginFetch(m *metered, maxBytes *int32) *api.Error {
	if m == nil {
		return nil
	}
	now := k.clock.source.Now()
	m.resumeAt = now + k.meter.Pending(now, m.limit, m.lane)
	if m.resumeAt > now {
		return k.refusal(m)
	}

	most := quota.PortionBytes(m.limit.Rate)
	*maxBytes = min(cmp.Or(*maxBytes, most), most)
	return nil
}

// finish tells the client of its quota. If the quota refuses fetched records, an error replaces them.
func (k *quotas) finish(m *metered, r *api.Response) {
	if told := r.GetMetadata(); told != nil {
		told.ProducerByteRate = m.limit.Rate
	}

	// Fetched records are charged only now, because any number of fetches may have waited for them.
	if bytes := len(r.GetFetch().GetBatches()); bytes > 0 {
		// The quota may have changed while the fetch waited.
		m.limit = k.meta.state.Quotas().Find(m.client, quota.Fetch)
		if m.limit.Rate == 0 {
			return
		}
		if e := k.charge(m, uint32(bytes)); e != nil {
			r.Body = nil
			r.Error = e
		}
	}

	pause := m.resumeAt - k.clock.source.Now()
	millis := int32((pause + env.Millisecond - 1) / env.Millisecond)
	switch {
	case m.refused:
		r.ThrottleMs = max(millis, 1)
	case r.Error == nil:
		r.ThrottleMs = max(millis, 0)
	}
}

func (k *quotas) refusal(m *metered) *api.Error {
	m.refused = true
	return api.Errorf(api.Code_OVERLOADED,
		"the quota of %v allows a %v of %d on node %d, and is used up; slow down, or raise it with quota set",
		m.limit.Entity, m.limit.Direction, m.limit.Rate, k.identity.Node)
}

func (k *quotas) tick() {
	if k.clock.ticks%sweepEvery == 0 {
		k.meter.Sweep(k.clock.source.Now(), k.meta.state.Quotas())
	}
}

func (h *handlers) describeQuotas(c caller) {
	h.meta.confirm(func(e *api.Error) {
		if e != nil {
			h.refuse(c, e)
			return
		}
		h.reply(c, api.NewResponse(&api.DescribeQuotasResponse{Quotas: h.meta.state.Quotas().Messages()}))
	})
}

func (h *handlers) admit(c caller, q *api.AdmitRequest) {
	if e := h.quotas.charge(c.metered, q.GetBytes()); e != nil {
		h.refuse(c, e)
		return
	}
	h.reply(c, api.NewResponse(&api.AdmitResponse{Unlimited: c.metered == nil}))
}
