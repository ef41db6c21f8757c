package dispatch

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// Answer is like fetch.Answer. It returns false if it has withheld the records.
type Answer func(out *api.FetchResponse, memory []byte) (sent bool)

// waiter is an AcquireRequest. It stands in a queue of each of its sources, until one of them has records.
type waiter struct {
	dispatcher *Dispatcher
	client     env.Endpoint
	request    *api.AcquireRequest
	answer     Answer
	// queues are in the order of the sources.
	queues []*queue
	// claimant is the queue that reads records for it, or nil. The others pass it by meanwhile.
	claimant *queue
	timer    timers.Timer
	// minBytes is the supply that the waiter needs. Late waiters and requests without a minimum have 0.
	minBytes int
	// left: it is in no queue any more.
	left bool
}

// Acquire carries out a checked request. It takes the partition of each source.
func (d *Dispatcher) Acquire(client env.Endpoint, request *api.AcquireRequest, sources []*Partition, answer Answer) {
	w := &waiter{dispatcher: d, client: client, request: request, answer: answer}
	if request.MinBytes > 1 {
		w.minBytes = min(int(request.MinBytes), w.maxBytes())
	}
	wait := min(env.Time(request.MaxWaitMs)*env.Millisecond, d.Limits.FetchWait)
	for _, p := range sources {
		q := p.queueOf(request.Group)
		if len(q.waiters) >= d.Limits.WaitingFetches {
			wait = 0
		}
		if n := len(q.waiters); n == 0 || q.waiters[n-1] != w { // a source may be named twice
			q.waiters = append(q.waiters, w)
		}
		w.queues = append(w.queues, q)
		p.wake()
	}
	if w.timer.Do = w.timeOut; wait == 0 {
		w.timer.Do()
		return
	}
	d.Timers.Start(&w.timer, wait)
}

// timeOut makes a waiter late. A waiter with a minimum of bytes now takes whatever records there are.
func (w *waiter) timeOut() {
	w.dispatcher.late, w.dispatcher.timeUp = append(w.dispatcher.late, w), true
	if w.minBytes > 0 {
		w.minBytes = 0
		w.wakeSources()
	}
}

func (w *waiter) wakeSources() {
	for _, q := range w.queues {
		q.partition.wake()
	}
}

// giveUp answers a late waiter without records, and reports whether it has left. It stays during a read. It also
// stays until its shares have begun, so that the member gets all records that are produced after the answer.
func (w *waiter) giveUp() bool {
	if !w.left && !slices.ContainsFunc(w.queues, func(q *queue) bool { return q.busy || q.partition.draft == nil }) {
		w.end(nil, nil)
	}
	return w.left
}

// end answers without records, and with the error of a queue if there is one.
func (w *waiter) end(q *queue, e *api.Error) {
	w.leave()
	out := &api.Acquisition{LockMs: int32(w.dispatcher.Config(w.request.Group).LockDuration)}
	if e != nil {
		out.Refusals = []*api.Acquisition_Refusal{{Source: w.sourceOf(q), Error: e}}
	}
	w.answer(&api.FetchResponse{Acquisition: out}, nil)
}

func (w *waiter) leave() {
	w.left = true
	w.dispatcher.Timers.Stop(&w.timer)
	for _, q := range w.queues {
		if i := slices.Index(q.waiters, w); i >= 0 {
			q.waiters = slices.Delete(q.waiters, i, i+1)
		}
	}
}

func (w *waiter) sourceOf(q *queue) int32 { return int32(slices.Index(w.queues, q)) }

func (w *waiter) maxBytes() int {
	limit := w.dispatcher.Limits.FetchBytes
	return min(cmp.Or(int(w.request.MaxBytes), limit), limit)
}

// othersWithRecords returns api.Acquisition.More.
func (w *waiter) othersWithRecords(served *queue) (sources []int32) {
	config := w.dispatcher.Config(w.request.Group)
	for i, q := range w.queues {
		if q == served || q.partition.draft == nil {
			continue
		}
		if _, count := q.available(&config); count > 0 {
			sources = append(sources, int32(i))
		}
	}
	return sources
}
