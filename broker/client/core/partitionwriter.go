package core

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// partitionWriter sends the records of one partition and mode. Calls of Produce put records into a
// queue, and the writer makes batches from it.
//
// In mode Idempotent, up to five batches are in flight, with consecutive sequence numbers. A
// batch is retried with the same sequence number until it is answered, or until the deadlines of
// all its calls have passed.
//
// If a batch is given up, its sequence is missing, and the broker would refuse all later batches.
// The writer is then broken, and starts anew:
//  1. It makes no new batch.
//  2. Batches that were definitely not appended return to the queue. The others are retried until
//     they are answered or expire.
//  3. Once no batch is in flight, the writer gets the next epoch and starts at sequence 0. The new
//     epoch also fences requests that are still on their way.
//
// If a later batch is acknowledged meanwhile, the missing one was appended after all, and the writer goes on
// as before. A broken writer of a transaction fails its records instead, because it shares its epoch.
//
// In the other modes one batch is in flight at a time, which keeps the order of the calls.
type partitionWriter struct {
	client *Client
	key    writerKey
	// schedule asks the producer to run this writer in the next Flush.
	// remove unregisters this writer from the producer.
	schedule, remove func()
	// writerTo returns the writer for another partition of the topic, or nil if there are too many
	// writers.
	writerTo func(api.Partition) *partitionWriter

	// topic is the id of the topic that the writer writes to, 0 before that is known.
	topic api.TopicID

	queue []*produceCall
	// queuedBytes is the size of the queued records.
	queuedBytes int
	// lastCall is the serial number of the latest Produce call.
	lastCall uint64
	// limit is the size of a full batch in bytes, unless the topic's max.message.bytes is lower.
	// adjustLimit adapts it to the speed of the answers.
	limit int
	// patience is the least timeout of the next attempt: twice as long as the last one took. Without it, a node
	// that needs longer than AttemptTimeout would get each batch again and again.
	patience env.Time
	// oneWayBytes is what the writer has sent without acknowledgement since its node last answered a batch quickly.
	oneWayBytes int
	// movable: the queue or a batch has records that may go to another partition.
	movable bool
	// lookingUp is the topic while the writer waits for its look-up, and nil otherwise.
	lookingUp *topic
	// missingUpTo is the serial number of the last Produce call before that look-up. If the answer
	// lacks the partition, only the calls up to this number fail.
	missingUpTo uint64

	// inflight holds the batches that were sent and have no result yet, in sequence order.
	inflight []*inflightBatch
	// batches is the serial number of the writer's latest batch. attempts counts the send attempts
	// of all its batches.
	batches, attempts uint64
	// requeue holds the Produce calls whose records must go into new batches after a gap in the
	// sequence numbers. The restart method puts them back at the head of the queue.
	requeue []*produceCall

	// transactor is set if the writer belongs to a transaction, which gives it its producer id and
	// removes it.
	transactor *api.Transactor
	idState    idState
	// idRequest is set while idState is idRequested.
	idRequest *operation
	producer  batch.Producer
	// broken: the sequence numbers have a gap, so the broker would refuse further batches.
	// needsNewID: the writer needs a new producer id, not just a new epoch.
	// topicGone: the topic was deleted, so a retry cannot reveal whether a batch was appended.
	broken, needsNewID, topicGone bool
	// lastMissing is the highest serial number of a batch that may have left a gap.
	lastMissing uint64

	// retryAt is the earliest time for the next attempt.
	retryAt env.Time
	// throttled: the latest answer has asked for a pause. The writer then sends one batch at a time.
	throttled bool
	// patientFrom is when the timeout of patient calls last began anew, or 0; see ProduceOptions.Patient.
	patientFrom env.Time
	// lineWaits counts the requests that have failed after a wait in line, since a call last succeeded,
	// or a patient one failed.
	lineWaits int
	// failures and redirects are counters that a success resets to 0.
	failures  int
	redirects int
	// lookUpAt is when a writer without acknowledgements looks its leader up again.
	lookUpAt env.Time

	timer timers.Timer
	// expireAt is when to look for timed-out Produce calls next.
	expireAt env.Time
	// usedAt is the time of the last Produce call.
	usedAt env.Time
	// scheduled: the writer is in producer.scheduled.
	scheduled bool
}

const never env.Time = math.MaxInt64

func (w *partitionWriter) enqueue(p *produceCall) {
	w.lastCall++
	p.number, p.writer = w.lastCall, w
	w.queue = append(w.queue, p)
	w.queuedBytes += p.bytes
	w.expireAt = min(w.expireAt, p.deadline())
	w.usedAt = max(w.usedAt, p.queuedAt)
	w.movable = w.movable || p.anywhere
	w.schedule()
}

// pump fails the calls that have timed out, moves records away from an unavailable partition where
// allowed, and sends the batches that are due.
func (w *partitionWriter) pump() {
	now := w.client.clock.Now()
	if now >= w.expireAt {
		w.expire(now)
	}
	if w.isIdle() {
		w.removeIfIdle(now)
		return
	}
	if to, calls := w.takeMovable(now); len(calls) > 0 {
		for _, p := range calls {
			to.enqueue(p)
		}
		w.client.config.traceMark("client moved records on to a partition with a leader")
	}
	if w.resolveTopic() && now >= w.retryAt {
		w.send(now)
	}
	w.setTimer(now)
}

func (w *partitionWriter) isIdle() bool {
	return len(w.queue) == 0 && len(w.inflight) == 0 && len(w.requeue) == 0
}

// removeIfIdle removes the writer after a long idle time.
func (w *partitionWriter) removeIfIdle(now env.Time) {
	if w.transactor != nil {
		w.client.timers.Stop(&w.timer)
		return
	}
	idleTime := w.client.config.Limits.WriterIdleTime
	if now >= w.usedAt+idleTime && w.idState != idRequested && w.lookingUp == nil {
		w.client.timers.Stop(&w.timer) // otherwise the timer could later remove a new writer for the same partition
		w.remove()
		return
	}
	w.client.timers.Set(&w.timer, now+idleTime)
}

// resolveTopic looks up the topic's id, and reports whether the writer may send to the partition.
// If the topic was re-created, the writer switches to the new id only when no batch for the old one
// is in flight.
func (w *partitionWriter) resolveTopic() bool {
	c := w.client
	t := c.metadata.topic(w.key.topic)
	switch {
	case t == nil:
		w.failQueued(w.lastCall, tooManyTopics())
		return false
	case t.partition(w.key.partition) == nil && w.missingUpTo == 0:
		w.lookUpTopic(t)
		return false
	case t.partition(w.key.partition) == nil:
		w.abandonTopic()
		w.settleBroken()
		w.failQueued(w.missingUpTo, t.notFound(w.key.partition))
		w.missingUpTo = 0
		if len(w.queue) > 0 {
			w.schedule()
		}
		return false
	}
	w.missingUpTo = 0
	if t.id != w.topic {
		w.abandonTopic()
	}
	w.settleBroken()
	if len(w.inflight) == 0 {
		w.topic = t.id
	}
	return w.topic == t.id
}

func (w *partitionWriter) lookUpTopic(t *topic) {
	if w.lookingUp != nil {
		return
	}
	w.lookingUp = t
	upTo := w.lastCall
	w.client.metadata.awaitLookUp(t, func(confirmed bool) {
		w.lookingUp = nil
		w.leaveLine(t.lookUp.movedUpAt(), t.partition(w.key.partition) == nil)
		// Decide now, because another answer may drop the cached topic before the writer runs.
		if confirmed && t.partition(w.key.partition) == nil {
			w.missingUpTo = upTo
		}
		w.schedule()
	})
}

// abandonTopic marks the writer's topic as deleted, so that the writer starts again with a new
// producer id. It does nothing if the writer has no topic id yet.
func (w *partitionWriter) abandonTopic() {
	if w.topic != 0 {
		w.topicGone, w.broken, w.needsNewID = true, true, true
	}
}

// settleBroken clears the batches of a broken writer, one whose sequence numbers have a gap.
// Batches that were definitely not appended return to the queue. If the topic was deleted, the
// others fail instead of being retried. Once no batch is in flight, settleBroken calls restart.
func (w *partitionWriter) settleBroken() {
	if !w.broken {
		return
	}
	for _, b := range slices.Clone(w.inflight) {
		switch {
		case b.notAppended():
			w.returnToQueue(b)
		case b.attempt != nil:
		case w.topicGone:
			w.failBatch(b, b.last)
		}
	}
	if len(w.inflight) == 0 {
		w.restart()
	}
}

// restart resets the writer after a gap in its sequence numbers. It puts the calls in w.requeue
// back at the head of the queue. The writer must then obtain a new producer epoch or id before it
// sends again. No batch may be in flight.
func (w *partitionWriter) restart() {
	if len(w.requeue) > 0 {
		w.client.config.traceMark("client queued records again under a new identity")
	}
	// Restore the order of the Produce calls. They entered w.requeue as their batches failed, and a
	// later batch may have failed first.
	slices.SortFunc(w.requeue, func(a, b *produceCall) int { return cmp.Compare(a.number, b.number) })
	w.prepend(w.requeue)
	w.requeue = nil
	if w.topicGone {
		w.topic = 0
	}
	if w.needsNewID || w.producer.Epoch == math.MaxInt16 {
		w.producer = batch.NoProducer
	}
	if w.idState != idRequested {
		w.idState = idNone
	}
	w.broken, w.needsNewID, w.topicGone = false, false, false
}

// expire ends the calls whose deadline has passed.
func (w *partitionWriter) expire(now env.Time) {
	w.expireAt = never
	w.checkLines()
	for _, b := range slices.Clone(w.inflight) {
		b.expire(w, now)
	}
	w.queue = w.expireCalls(w.queue, now, func(p *produceCall) {
		w.queuedBytes -= p.bytes
		w.failExpired(p)
	})
	w.requeue = w.expireCalls(w.requeue, now, w.failExpired)
	if w.expireAt != never {
		w.expireAt = max(w.expireAt, now+expirySlack)
	}
}

func (w *partitionWriter) expireCalls(calls []*produceCall, now env.Time, end func(*produceCall)) []*produceCall {
	return slices.DeleteFunc(calls, func(p *produceCall) bool {
		if p.deadline() > now {
			w.expireAt = min(w.expireAt, p.deadline())
			return false
		}
		end(p)
		return true
	})
}

// failExpired ends a call that was never sent, or definitely not appended.
func (w *partitionWriter) failExpired(p *produceCall) {
	p.finish(Result{Err: w.timeoutError(nil), Definite: true, Topic: w.topic})
}

// setTimer sets the timer to the earliest deadline.
func (w *partitionWriter) setTimer(now env.Time) {
	at := w.expireAt
	if w.retryAt > now {
		at = min(at, w.retryAt)
	}
	if len(w.queue) > 0 {
		if due := w.dueAt(); due > now {
			at = min(at, due)
		}
	}
	if by, waits := w.linkDeadline(); waits && by > now {
		at = min(at, by)
	}
	switch {
	case at != never:
		w.client.timers.Set(&w.timer, at)
	case !w.isIdle():
		panic(fmt.Sprintf("core: %d calls and %d batches wait without a deadline", len(w.queue), len(w.inflight)))
	default:
		w.removeIfIdle(now)
	}
}
