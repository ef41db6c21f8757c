package core

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// requestOverheadBytes estimates what a node needs for a waiting produce besides its records.
const requestOverheadBytes = 512

// inflightBatch is a batch that was sent, until it is acknowledged, given up or returned to the
// queue.
type inflightBatch struct {
	calls   []*produceCall
	request *api.ProduceRequest
	// bytes is the estimated size of the batch's records before compression; see encodedSize.
	bytes int
	// number is 1 for the writer's first batch, 2 for the next, and so on.
	number uint64
	// sequence is the producer's sequence number of the batch's first record.
	sequence api.Sequence
	// attempt is the attempt in flight, nil while the batch waits for a retry.
	attempt  *attempt
	attempts int
	// sentAt is when the last attempt began.
	sentAt env.Time
	// attemptNumber is the number of the last attempt. The writer numbers the attempts for all its
	// batches together: 1, 2, 3 and so on.
	attemptNumber uint64
	// wasOldest: when the last attempt began, all earlier batches were acknowledged.
	wasOldest bool
	// last is the error of the last attempt. doubt is the error of the last attempt with an unknown
	// outcome.
	last, doubt *api.Error
}

// deadline is the latest deadline of the calls that have no result yet.
func (b *inflightBatch) deadline() env.Time {
	var at env.Time
	for _, p := range b.calls {
		if !p.ended {
			at = max(at, p.deadline())
		}
	}
	return at
}

// send retries waiting batches, oldest first, and then sends new ones. It stops at a batch that has
// to wait, or that is in flight at another node, because later batches must not overtake it.
func (w *partitionWriter) send(now env.Time) {
	to, ok := w.chooseNode(now)
	for i, b := range w.inflight {
		switch {
		case !ok || b.attempt != nil && b.attempt.to != to, w.throttled && i > 0:
			return
		case b.attempt == nil && i > 0 && w.inflight[i-1].attemptNumber < b.attemptNumber:
			// This batch has failed, and its predecessor has not been resent since. A retry now
			// could hit a gap in the sequence, so wait for the predecessor.
			return
		case b.attempt == nil:
			w.sendBatch(b, to, now)
			ok = w.isLeader(to)
		}
	}
	for ok && w.readyToSend(now) && w.ensureProducerID() {
		if w.queue[0].bytes > w.client.maxProduceBytes() { // it was queued before a node told the cluster level
			calls, bytes := w.takeCalls(0)
			calls[0].finish(Result{Err: w.client.tooLargeError(w.key, bytes), Definite: true, Topic: w.topic})
			continue
		}
		if w.sendsOneWay() {
			ok = w.sendUnacknowledged(to, now)
			continue
		}
		b := w.nextBatch()
		w.inflight = append(w.inflight, b)
		w.sendBatch(b, to, now)
		ok = w.isLeader(to)
	}
}

// chooseNode returns the node to send to: the leader, or a node that may know the leader. While the
// oldest batch is in flight, later ones go to the same node. If that node does not lead any more,
// they have to wait, and the second result is false.
func (w *partitionWriter) chooseNode(now env.Time) (env.Endpoint, bool) {
	if len(w.inflight) > 0 && w.inflight[0].attempt != nil {
		to := w.inflight[0].attempt.to
		return to, w.isLeader(to)
	}
	if len(w.inflight) == 0 && !w.readyToSend(now) {
		return "", false
	}
	k := w.client.cluster
	return k.leaderNode(k.topics[w.key.topic].partition(w.key.partition)), true
}

// isLeader reports whether a node leads the partition, as far as the client knows. While the leader
// is unknown it returns false, so that the writer sends only one batch at a time.
func (w *partitionWriter) isLeader(node env.Endpoint) bool {
	k := w.client.cluster
	p := k.topics[w.key.topic].partition(w.key.partition)
	return p != nil && k.nodes[p.leader] == node
}

// readyToSend reports whether the writer may send a new batch now. The batch must be due, and there
// must be room for it among the batches in flight.
func (w *partitionWriter) readyToSend(now env.Time) bool {
	if w.broken || len(w.queue) == 0 || !w.hasRoom() {
		return false
	}
	return w.queuedBytes >= w.batchBytes() || now >= w.dueAt()
}

// hasRoom reports whether one more batch may be in flight. The broker remembers only a producer's
// last five batches, and must recognize a retry of the oldest one in flight. So every later
// batch counts against Limits.Inflight, even if it is already answered.
func (w *partitionWriter) hasRoom() bool {
	switch {
	case len(w.inflight) == 0:
		return true
	case w.key.mode == Idempotent && !w.throttled:
		return w.batches-w.inflight[0].number+1 < uint64(w.client.config.Limits.Inflight)
	}
	return false
}

// nextBatch makes the next batch from the head of the queue.
func (w *partitionWriter) nextBatch() *inflightBatch {
	calls, bytes := w.takeCalls(w.batchBytes())
	data, count := w.client.producer.encode(calls, bytes, w.producer)
	w.batches++
	b := &inflightBatch{calls: calls, bytes: bytes, number: w.batches, sequence: w.producer.Sequence, request: &api.ProduceRequest{
		Topic:      &api.TopicRef{Name: w.key.topic, Id: uint64(w.topic)},
		Partition:  int32(w.key.partition),
		Batch:      data,
		Transactor: w.transactor,
	}}
	if w.key.mode == Idempotent {
		w.producer.Sequence = sequenceAfter(w.producer.Sequence, count)
	}
	return b
}

// sequenceAfter returns the sequence n records later. After 2^31-1 comes 0.
func sequenceAfter(s api.Sequence, n int) api.Sequence {
	return api.Sequence((int64(s) + int64(n)) & math.MaxInt32)
}

func (w *partitionWriter) sendBatch(b *inflightBatch, to env.Endpoint, now env.Time) {
	b.attempts++
	b.sentAt = now
	w.attempts++
	b.attemptNumber, b.wasOldest = w.attempts, w.inflight[0] == b
	timeout := max(expirySlack, min(max(w.attemptTimeout(b), w.patience)+transferTime(b.bytes), b.deadline()-now))
	request := api.NewRequest(b.request)
	b.attempt = w.client.network.sendChange(to, request, timeout, func(r *api.Response) { w.handleResponse(b, to, r) })
	b.attempt.retry = b.attempts > 1
	w.client.silence.watch(b.attempt, leaderWatch{topic: b.request.Topic, partition: w.key.partition, repeatable: w.key.mode == Idempotent})
}

// sendsOneWay reports whether the next batch needs no answer. A writer in mode Unacknowledged awaits one under
// a quota, and after its share of a window. Otherwise it could outrun its link or its node, whose queues would overflow.
func (w *partitionWriter) sendsOneWay() bool {
	c := w.client
	share := c.config.Limits.Inflight * c.config.Limits.GrownBatchBytes / max(len(c.producer.writers), 1)
	return w.key.mode == Unacknowledged && c.network.produceRate == 0 && w.oneWayBytes <= share
}

// sendUnacknowledged sends a batch with acks=0. The client gets no response that could redirect it
// to a new leader, so it refreshes the topic's metadata periodically.
func (w *partitionWriter) sendUnacknowledged(to env.Endpoint, now env.Time) bool {
	c := w.client
	known := w.isLeader(to)
	if !known || now >= w.lookUpAt {
		w.lookUpAt = now + leaderMaxAge
		// Ask a random node. The usual one may be a removed node that still runs and answers with
		// old metadata. Without acknowledgements, no failure would reveal that.
		c.metadata.lookUpTopic(c.cluster.topics[w.key.topic], false, c.cluster.randomNode())
	}
	if !known {
		w.failures++
		w.retryAt = now + c.backoff.pause(w.failures)
		return false
	}
	w.failures = 0
	b := w.nextBatch()
	b.request.Acks = api.Acks_NONE
	w.oneWayBytes += b.bytes + requestOverheadBytes
	c.network.sendOneWay(to, api.NewRequest(b.request))
	for _, p := range b.calls {
		p.finish(Result{Attempts: 1, Topic: w.topic})
	}
	return true
}

// handleResponse processes the result of an attempt.
func (w *partitionWriter) handleResponse(b *inflightBatch, from env.Endpoint, r *api.Response) {
	if w.inflight[0] == b {
		w.leaveLine(w.client.movedUpAt(b.attempt), r.Error != nil)
	}
	b.attempt = nil
	w.schedule()
	w.adjustLimit(b, r)
	if w.obeyQuota(r) {
		b.last = r.Error
		return
	}
	if r.Error == nil {
		w.completeBatch(b, r)
		if b.attempts == 1 { // otherwise an earlier attempt may still wait to be sent
			w.client.producer.buffers.put(b.request.Batch)
		}
		w.client.metadata.refreshIfStale(w.key.topic, from)
		return
	}
	code := r.Error.Code
	b.last = r.Error
	if !code.Definite() {
		b.doubt = r.Error
	}
	w.client.metadata.notePartitionError(b.request.Topic, w.key.partition, from, r.Error)
	w.avoidPartition(r.Error)
	head := w.inflight[0] == b
	gap := code == api.Code_OUT_OF_ORDER_SEQUENCE || code == api.Code_UNKNOWN_PRODUCER
	if head || !gap && !changesLeader(code) {
		w.scheduleRetry(from, r.Error)
	}
	switch {
	case code == api.Code_UNKNOWN_TOPIC_OR_PARTITION:
		// The topic was deleted (and perhaps created again), or the node does not know it yet.
		w.client.cluster.topics[w.key.topic].forget(w.topic)
	case gap && !b.wasOldest:
		// The sequence gap is harmless: earlier batches were still unacknowledged when this one was
		// sent. It is retried after them.
	case gap:
		w.handleGap(b)
	case code == api.Code_INVALID_RECORD && b.notAppended() && w.lacksKeys(b):
		w.failKeyless(b)
	case (code == api.Code_BATCH_TOO_LARGE || code == api.Code_INVALID_TIMESTAMP || code == api.Code_INVALID_RECORD) && b.canSplit():
		w.split(b) // so that only the calls fail that are to blame
	case w.client.cluster.isFinal(r.Error), b.doubt != nil && w.key.mode != Idempotent:
		w.failBatch(b, r.Error)
	}
}

// handleGap is called when the broker says that it lacks batches before the oldest one in flight.
func (w *partitionWriter) handleGap(b *inflightBatch) {
	switch {
	case b.last.Code == api.Code_UNKNOWN_PRODUCER:
		// The broker has forgotten the producer, for example after a long idle time.
		w.needsNewID, w.broken = true, true
	case !w.broken:
		// All earlier batches were acknowledged, so the broker is at fault.
		w.failBatch(b, b.last)
		return
	}
	// Fail the batch if an earlier attempt may have appended it, because resending it under a new
	// producer id or epoch could duplicate it. Otherwise settleBroken returns it to the queue.
	if b.doubt != nil {
		w.failBatch(b, b.last)
	}
}

// scheduleRetry sets the time of the next attempt: now after a redirect, and after a pause
// otherwise. Too many redirects in a row lead to a pause, too.
func (w *partitionWriter) scheduleRetry(from env.Endpoint, err *api.Error) {
	if hint := env.Endpoint(err.LeaderAddress); hint != "" && hint != from && w.redirects < w.client.config.Limits.Redirects {
		w.redirects++
		w.retryAt = 0
		return
	}
	if now := w.client.clock.Now(); w.retryAt <= now {
		w.redirects = 0
		w.failures++
		w.retryAt = now + w.client.backoff.pause(w.failures)
	}
}

// completeBatch ends a batch that was appended.
func (w *partitionWriter) completeBatch(b *inflightBatch, r *api.Response) {
	w.removeInflight(b)
	offset := api.Offset(r.GetProduce().BaseOffset)
	w.failures, w.redirects = 0, 0
	w.broken = w.broken && !w.closesGap(b)
	if b.attempts == 1 && w.client.clock.Now()-b.sentAt < w.client.config.Limits.LinkTimeout {
		w.oneWayBytes = 0
	}
	w.patientFrom = max(w.patientFrom, w.client.clock.Now())
	if p := w.client.cluster.topics[w.key.topic].partition(w.key.partition); p != nil {
		p.avoidUntil = 0
	}
	for _, p := range b.calls {
		p.finish(Result{Response: r, Definite: true, Attempts: b.attempts, Topic: w.topic, Offset: offset})
		offset += api.Offset(len(p.records))
	}
}

// noteGap breaks the writer, because a batch leaves it without an acknowledgement.
func (w *partitionWriter) noteGap(b *inflightBatch) {
	w.broken, w.lastMissing = true, max(w.lastMissing, b.number)
}

// closesGap reports whether an appended batch proves that a broken writer has no gap. A partition appends
// a producer's batches in order, so it has those that the writer gave up before this one.
func (w *partitionWriter) closesGap(b *inflightBatch) bool {
	return b.number > w.lastMissing && len(w.requeue) == 0 && !w.needsNewID && w.transactor == nil
}

// failBatch ends a batch that was not appended, or whose outcome is unknown.
func (w *partitionWriter) failBatch(b *inflightBatch, err *api.Error) {
	if b.attempt != nil {
		w.client.network.drop(b.attempt)
		err = api.Errorf(api.Code_TIMED_OUT, "no answer from %s before the time of the records was over", b.attempt.to)
		if w.client.clock.Now() >= b.sentAt+w.client.config.Limits.LinkTimeout {
			w.avoidPartition(err)
		}
		b.attempt = nil
	}
	w.removeInflight(b)
	if err.Code != api.Code_DUPLICATE_SEQUENCE && w.key.mode == Idempotent {
		w.noteGap(b)
	}
	w.needsNewID = w.needsNewID || err.Code == api.Code_PRODUCER_FENCED
	reported, definite := finalError(err, b.doubt)
	for _, p := range b.calls {
		p.finish(Result{Err: reported, Definite: definite, Attempts: b.attempts, Topic: w.topic})
	}
}

// notAppended reports whether a batch was definitely not appended. This is so if no attempt has an
// unknown outcome, and none is on its way to the broker.
func (b *inflightBatch) notAppended() bool {
	return b.doubt == nil && (b.attempt == nil || b.attempt.held)
}

// expire fails those Produce calls in the batch whose deadline has passed.
//
// If the batch was definitely not appended, the unexpired calls return to the queue. Otherwise the
// batch is retried with the expired records still in it, because the broker recognizes a retry by
// its sequence number and length. The outcome of the expired calls then stays unknown.
func (b *inflightBatch) expire(w *partitionWriter, now env.Time) {
	over := 0
	for _, p := range b.calls {
		if !p.ended && p.deadline() <= now {
			over++
		} else if !p.ended {
			w.expireAt = min(w.expireAt, p.deadline())
		}
	}
	switch {
	case over > 0 && b.notAppended():
		w.client.config.traceMark("client took a batch back")
		w.returnToQueue(b)
	case b.deadline() <= now:
		w.client.config.traceMark("client gave up a batch in flight")
		w.failBatch(b, w.timeoutError(b.last))
		return
	}
	for _, p := range b.calls {
		switch {
		case p.ended || p.deadline() > now:
		case b.notAppended():
			p.finish(Result{Err: w.timeoutError(b.last), Definite: true, Attempts: b.attempts, Topic: w.topic})
		default:
			err := api.Errorf(api.Code_TIMED_OUT, "no acknowledgement from %q partition %d in time", w.key.topic, w.key.partition)
			p.finish(Result{Err: err, Attempts: b.attempts, Topic: w.topic})
		}
	}
}

// returnToQueue takes back a batch that was definitely not appended, so that its calls can join
// other batches. If no later batch was made, the next one uses the same sequence numbers. Otherwise
// the numbers leave a gap, and the writer is broken: it must start again under a new producer
// epoch.
func (w *partitionWriter) returnToQueue(b *inflightBatch) {
	if b.attempt != nil {
		w.client.network.drop(b.attempt)
		b.last = cmp.Or(b.last, notSent("no link to %s could be made in time", b.attempt.to).Error)
		b.attempt = nil
	}
	w.removeInflight(b)
	if w.broken || b.number != w.batches {
		w.noteGap(b)
		w.requeue = append(w.requeue, b.calls...)
		return
	}
	w.batches--
	w.producer.Sequence = b.sequence
	w.prepend(b.calls)
}

func (w *partitionWriter) removeInflight(b *inflightBatch) {
	w.inflight = slices.DeleteFunc(w.inflight, func(other *inflightBatch) bool { return other == b })
}

// avoidPartition steers records with ProduceOptions.Anywhere to other partitions for a while,
// after a retriable error from this partition. After a redirect it does nothing, because the new
// leader may take the records.
func (w *partitionWriter) avoidPartition(err *api.Error) {
	p := w.client.cluster.topics[w.key.topic].partition(w.key.partition)
	if p != nil && err.Code.Retriable() && err.LeaderAddress == "" {
		p.avoidUntil = w.client.clock.Now() + w.client.config.Limits.AvoidTime
	}
}
