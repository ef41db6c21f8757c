package dispatch

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/meta"
)

// reader is the client in whose name queues fetch. It is no valid address.
const reader env.Endpoint = "share groups"

// queue has the members of one group that wait at one partition. One read serves as many of them as it can.
type queue struct {
	partition *Partition
	group     string
	// number is higher in a younger queue of the partition.
	number uint64
	// waiters are served in this order, the oldest first.
	waiters []*seat
	// busy: the share is being begun, or records are being read.
	busy bool
	// due: the queue is in Partition.dueQueues.
	due bool
	// supply is measured only for waiters with a minimum of bytes.
	supply supply
}

// dismiss answers some of a group's waiters without records.
func (p *Partition) dismiss(group string, leaves func(*waiter) bool) {
	q := p.queues[group]
	if q == nil {
		return
	}
	for _, s := range slices.Clone(q.waiters) {
		if leaves(s.waiter) {
			s.end()
		}
	}
}

// refuse gives an error to all requests that wait in the queue, and stops them from waiting for records.
//
// A request may wait in the queues of many partitions. It is answered only when none of them is busy, so that one
// answer has all the errors. The gateway repeats a request for its other partitions after each answer. With one answer
// for each error, 1,000 failing partitions would cause 1,000 requests of up to 1,000 partitions.
func (q *queue) refuse(e *api.Error) {
	q.unclaim()
	q.setSupply(supply{})
	for _, s := range q.waiters {
		s.refusal = e
		s.timeOut()
	}
	q.waiters = nil
}

// close answers all waiters at once, with an error.
func (q *queue) close(e *api.Error) {
	for len(q.waiters) > 0 {
		q.waiters[0].refusal = e
		q.waiters[0].end()
	}
}

// serve takes the next step for the waiters.
func (q *queue) serve() {
	p := q.partition
	if q.busy || len(q.waiters) == 0 {
		return
	}
	if !p.makeRoom() {
		q.markDue()
		return
	}
	s, begun := p.draft.Get(q.group)
	if !begun {
		q.begin()
		return
	}
	q.skipDeleted()
	config := p.dispatcher.Config(q.group)
	from, count := q.available(&config)
	q.setSupply(q.supply.updated(from, count, p.readers.AppendedBytes()))
	if s.Next < p.readers.State().End() || slices.ContainsFunc(s.Runs, func(r share.Run) bool { return r.Member == "" }) {
		p.behind[q] = true
	}
	switch {
	case count == 0:
	case !p.dispatcher.hasMemory(p):
		q.markDue()
	default:
		if bytes := q.claim(count); bytes > 0 {
			q.read(from, bytes, config.Isolation)
		}
	}
}

// begin creates the share, for the group's first request. The coordinator must agree, because nobody could see or
// delete a share that its group does not list.
func (q *queue) begin() {
	p := q.partition
	done := func(e *api.Error) {
		if q.busy = false; e != nil {
			q.refuse(e)
		}
		q.wake()
	}
	q.busy = true
	epoch := p.draft.LastEpoch(q.group)
	q.findStart(func(r *api.Response) {
		if r.Error != nil || len(q.waiters) == 0 {
			done(r.Error)
		} else if q.alteredSince(epoch) {
			done(nil)
		} else {
			p.log.TraceMark("share begun")
			p.alter(&share.Change{Kind: share.Reset, Group: q.group, Position: share.Position{Next: api.Offset(r.GetListOffsets().Offset)}}, done)
		}
	})
}

// alteredSince reports whether a reset or a deletion has overtaken begin, which must then start over.
func (q *queue) alteredSince(epoch uint64) bool {
	_, begun := q.partition.draft.Get(q.group)
	return begun || q.partition.draft.LastEpoch(q.group) != epoch
}

// findStart lists the offset of share.auto.offset.reset. It confirms the config first, because a stale one
// would skip records for good.
func (q *queue) findStart(answer func(*api.Response)) {
	p := q.partition
	p.log.ConfirmGroup(q.waiters[0].request, func(e *api.Error) {
		if e != nil || p.closed {
			answer(&api.Response{Error: e})
			return
		}
		config := p.dispatcher.Config(q.group)
		since := api.Milliseconds(p.dispatcher.Clock.Wall()) - config.StartAge
		p.readers.ListOffsets(&api.ListOffsetsRequest{Spec: config.Start, Time: int64(since), Isolation: api.Isolation_READ_UNCOMMITTED}, answer)
	})
}

// skipDeleted settles the offsets below the log start.
func (q *queue) skipDeleted() {
	p := q.partition
	if s, begun := p.draft.Get(q.group); begun && s.Start() < p.readers.State().LogStart() {
		p.decide(&share.Change{Group: q.group, Steps: []share.Step{{From: s.Start(), To: p.readers.State().LogStart(), Action: share.Skip}}})
	}
}

// available returns the first offset that may be delivered now, and how many there are.
func (q *queue) available(config *meta.GroupConfig) (from, count api.Offset) {
	s, begun := q.partition.draft.Get(q.group)
	if !begun {
		return 0, 0
	}
	end := q.partition.readableEnd(config.Isolation)
	from, count = s.Next, max(min(end-s.Next, q.window(&s, config)), 0)
	for _, r := range s.Runs {
		if r.Member == "" && r.From < end {
			from, count = min(from, r.From), count+min(r.To, end)-r.From
		}
	}
	return from, count
}

func (p *Partition) readableEnd(isolation api.Isolation) api.Offset {
	if isolation == api.Isolation_READ_UNCOMMITTED {
		return p.readers.State().End()
	}
	return p.readers.State().Stable()
}

// window returns how many more records a share may have in flight. It may be negative. Waiting letters count,
// so a group stops while its dead-letter topic takes none.
func (q *queue) window(s *share.Share, config *meta.GroupConfig) api.Offset {
	letters := q.partition.draft.Letters(q.group)
	if d := q.partition.dispatcher; d.StateBytes >= d.Limits.ShareStateBytes && len(s.Runs)+len(letters) > 0 {
		return 0
	}
	return api.Offset(config.MaxLocks) - s.InFlight() - share.CountLetters(letters)
}

// claim reserves enough waiters for so many records, and returns how many bytes to read for them.
func (q *queue) claim(available api.Offset) (bytes int) {
	p, limits := q.partition, q.partition.dispatcher.Limits
	for _, w := range q.waiters {
		if available == 0 || bytes >= limits.FetchBytes {
			break
		}
		if w.claimant != nil {
			w.pass()
			continue
		}
		if q.supply.known && w.wantsMore() {
			continue
		}
		count, estimate := min(available, api.Offset(w.request.MaxRecords)), int64(limits.ReadingBytes)
		if p.recordBytes > 0 {
			estimate = int64(count)*int64(p.recordBytes) + int64(p.batchBytes)
		}
		if bytes == 0 {
			estimate = max(estimate, int64(limits.MinLoadBytes)) // the next records may be larger
		}
		w.claimant, available, bytes = q, available-count, bytes+max(int(min(estimate, int64(w.maxBytes()))), w.minBytes)
	}
	return min(bytes, limits.FetchBytes)
}

// read fetches records, and deals them out.
func (q *queue) read(from api.Offset, bytes int, isolation api.Isolation) {
	p, d := q.partition, q.partition.dispatcher
	if isolation != api.Isolation_READ_UNCOMMITTED {
		isolation = api.Isolation_COMMITTED_RECORDS
	}
	q.busy, p.lingers = true, !p.pending.lingered
	d.held += bytes
	end, appended := p.readableEnd(isolation), p.readers.AppendedBytes()
	p.readers.Fetch(reader, fetchOfAll(from, bytes, isolation), func(r *api.Response, memory []byte) {
		d.free(bytes)
		switch {
		case p.closed, r.Error.GetCode() == api.Code_OFFSET_OUT_OF_RANGE: // the next turn skips deleted records
		case r.Error != nil:
			q.refuse(r.Error)
		case d.held >= d.MaxBytes+d.Limits.FetchBytes: // other reads have found huge batches, so this one is repeated
		default:
			c := newChunk(from, r.GetFetch(), memory)
			c.logEnd, c.appended = end, appended
			q.deal(c)
		}
		q.busy, p.lingers, p.pending.lingered = false, false, len(p.pending.changes) > 0
		q.unclaim()
		q.wake()
	})
}

// fetchOfAll returns a request for batches as they are stored.
func fetchOfAll(from api.Offset, bytes int, isolation api.Isolation) *api.FetchRequest {
	return &api.FetchRequest{
		Offset: int64(from), MaxBytes: int32(bytes), Isolation: isolation, WithTerms: true, FollowsNext: true,
		Codecs: math.MaxUint32, ReadsSparse: true, ReadsLarge: true, ReadsAppendTime: true,
	}
}

func (q *queue) unclaim() {
	for _, w := range q.waiters {
		if w.claimant == q {
			w.unclaim()
		}
	}
}

// deal gives the records of a chunk to the waiters, each in turn.
func (q *queue) deal(c *chunk) {
	p, d := q.partition, q.partition.dispatcher
	if n := len(c.batches); n > 0 {
		p.recordBytes, p.batchBytes = int(int64(len(c.data))/c.offsets)+1, len(c.data)/n
	}
	q.skipDeleted()
	config, dealt := d.Config(q.group), 0
	for i := 0; i < len(q.waiters) && dealt < d.Limits.FetchBytes; {
		w := q.waiters[i]
		if w.minBytes > 0 {
			from, _ := q.available(&config)
			q.setSupply(c.supplyFrom(from))
		}
		if w.claimant != nil && w.claimant != q || w.wantsMore() {
			i++
			continue
		}
		bytes := q.deliver(w, c, &config)
		if bytes == 0 {
			break
		}
		dealt += bytes
	}
	if held := max(dealt, len(c.data)); dealt > 0 {
		d.held += held
		p.then(func(*api.Error) { d.free(held) })
	}
}

// deliver locks records of a chunk for a waiter, if there are any, and returns the size of their batches.
func (q *queue) deliver(w *seat, c *chunk, config *meta.GroupConfig) (bytes int) {
	p := q.partition
	s, begun := p.draft.Get(q.group)
	if !begun {
		return 0
	}
	h := &hand{request: w.request, maxBytes: w.maxBytes(), limit: int32(config.DeliveryLimit), window: q.window(&s, config)}
	if h.fill(&s.Position, c); h.steps == nil {
		return 0
	}
	lock := &share.Lock{Client: w.client}
	if p.decide(&share.Change{Group: q.group, Member: w.request.Member, Steps: h.steps, Lock: lock}); h.count == 0 {
		return 0
	}
	p.watchLocks(w.client, q.group, p.lockEnd(config.LockDuration))
	w.leave()
	c.users++
	p.then(func(e *api.Error) {
		if e != nil || lock.Ended || p.closed {
			w.refusal = e
			w.end()
			return
		}
		got := w.acquisition(config.LockDuration)
		got.Source = w.source
		got.Ranges = h.ranges
		got.More = w.othersWithRecords(q)
		out := &api.FetchResponse{Batches: c.data[h.begin:h.end], Acquisition: got}
		if w.answer(out, c.memoryFor(out.Batches)) {
			p.startLock(q.group, lock, config.LockDuration)
		} else {
			p.endLocks(q.group, share.Undo, func(r *share.Run) bool { return r.Lock == lock })
		}
	})
	return h.end - h.begin
}
