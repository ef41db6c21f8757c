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
// It may have thousands of sources, so only its arrival and its answer visit them all.
type waiter struct {
	dispatcher *Dispatcher
	client     env.Endpoint
	request    *api.AcquireRequest
	answer     Answer
	// seats are in the order of the sources. Queues point into the list, so it never outgrows its capacity.
	seats []seat
	// claimant is the queue that reads records for it, or nil. The others pass it by meanwhile.
	claimant *queue
	// passed has the seats whose queues had records while another queue was the claimant, the earliest first.
	passed []*seat
	timer  timers.Timer
	// minBytes is the supply that the waiter needs. Late waiters and requests without a minimum have 0.
	minBytes int
	// supplied is the sum of the supplies in its queues.
	supplied int64
	// awaited is the seat at which a late waiter has last found a reason to stay.
	awaited int
	// late: it is in Dispatcher.late. left: it is in no queue any more.
	late, left bool
}

// seat is the place of a waiter in the queue of one source.
type seat struct {
	*waiter
	queue  *queue
	source int32
	// refusal is the error with which the queue has sent the waiter away, or nil.
	refusal *api.Error
	// wasPassed: the seat is in waiter.passed.
	wasPassed bool
}

// Acquire carries out a checked request. It takes the partition of each source.
func (d *Dispatcher) Acquire(client env.Endpoint, request *api.AcquireRequest, sources []*Partition, answer Answer) {
	w := &waiter{dispatcher: d, client: client, request: request, answer: answer, seats: make([]seat, 0, len(sources))}
	if request.MinBytes > 1 {
		w.minBytes = min(int(request.MinBytes), w.maxBytes())
	}
	d.waiters.put(client, w, true)
	wait := min(env.Time(request.MaxWaitMs)*env.Millisecond, d.Limits.FetchWait)
	for i, p := range sources {
		q := p.queueOf(request.Group)
		if n := len(q.waiters); n > 0 && q.waiters[n-1].waiter == w {
			continue // the source is named twice
		}
		if len(q.waiters) >= d.Limits.WaitingFetches {
			wait = 0
		}
		w.seats = append(w.seats, seat{waiter: w, queue: q, source: int32(i)})
		q.waiters = append(q.waiters, &w.seats[len(w.seats)-1])
		w.supplied += q.supply.bytes
		q.wake()
	}
	if wait == 0 {
		w.timeOut()
		return
	}
	w.timer.Do = w.timeOut
	d.Timers.Start(&w.timer, wait)
}

// timeOut makes a waiter late. A waiter with a minimum of bytes now takes whatever records there are.
func (w *waiter) timeOut() {
	if w.late {
		return
	}
	w.late = true
	w.dispatcher.late = append(w.dispatcher.late, w)
	w.dispatcher.timeUp = true
	if w.minBytes > 0 {
		w.minBytes = 0
		for i := range w.seats {
			w.seats[i].queue.wake()
		}
	}
}

// pass notes that a queue has records for the waiter, while another one reads for it.
func (s *seat) pass() {
	if !s.wasPassed {
		s.wasPassed = true
		s.passed = append(s.passed, s)
	}
}

// unclaim is called when the claimant's read has not served the waiter.
func (w *waiter) unclaim() {
	w.claimant = nil
	w.dispatcher.unclaimed = append(w.dispatcher.unclaimed, w)
}

// offer gives a waiter whose read has brought nothing to the next queue that has records for it, and reports whether
// there was such a queue. It wakes one queue at a time, because only one can read for the waiter. Waking all of them
// after each read would cost the square of the partitions.
func (w *waiter) offer() bool {
	if w.left || w.claimant != nil || len(w.passed) == 0 {
		return false
	}
	s := w.passed[0]
	w.passed = w.passed[1:]
	s.wasPassed = false
	s.queue.wake()
	return true
}

// giveUp answers a late waiter without records, and reports whether it has left.
func (w *waiter) giveUp() bool {
	if !w.left && !w.stays() {
		w.end()
	}
	return w.left
}

// stays reports whether a late waiter has to stay. It stays during a read. It also stays until its shares have
// begun, so that the member gets all records that are produced after the answer.
func (w *waiter) stays() bool {
	for range w.seats {
		s := &w.seats[w.awaited]
		if s.refusal == nil && (s.queue.busy || s.queue.partition.draft == nil) {
			return true
		}
		w.awaited = (w.awaited + 1) % len(w.seats)
	}
	return false
}

// end answers without records.
func (w *waiter) end() {
	w.leave()
	w.answer(&api.FetchResponse{Acquisition: w.acquisition(w.dispatcher.Config(w.request.Group).LockDuration)}, nil)
}

// acquisition begins an answer, with the refusals so far.
func (w *waiter) acquisition(lock api.Milliseconds) *api.Acquisition {
	out := &api.Acquisition{LockMs: int32(lock)}
	for i := range w.seats {
		if s := &w.seats[i]; s.refusal != nil {
			out.Refusals = append(out.Refusals, &api.Acquisition_Refusal{Source: s.source, Error: s.refusal})
		}
	}
	return out
}

func (w *waiter) leave() {
	if w.left {
		return
	}
	w.left = true
	w.dispatcher.Timers.Stop(&w.timer)
	w.dispatcher.waiters.remove(w.client, w)
	for i := range w.seats {
		q := w.seats[i].queue
		if at := slices.Index(q.waiters, &w.seats[i]); at >= 0 {
			q.waiters = slices.Delete(q.waiters, at, at+1)
			q.markDue() // the next flush drops the queue if it is empty
		}
	}
}

func (w *waiter) maxBytes() int {
	limit := w.dispatcher.Limits.FetchBytes
	return min(cmp.Or(int(w.request.MaxBytes), limit), limit)
}

// othersWithRecords returns api.Acquisition.More.
func (w *waiter) othersWithRecords(served *queue) (sources []int32) {
	config := w.dispatcher.Config(w.request.Group)
	for i := range w.seats {
		s := &w.seats[i]
		if s.queue == served || s.refusal != nil || s.queue.partition.draft == nil {
			continue
		}
		if _, count := s.queue.available(&config); count > 0 {
			sources = append(sources, s.source)
		}
	}
	return sources
}
