package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

const (
	// grownBatchBytes is the size to which batches grow by default. Such a batch still fits into one
	// fetch and one raft message of 1 MiB.
	grownBatchBytes = 1_000_000
	// growTime is the longest time that a record waits for its batch to grow. Without this bound, a
	// record could wait a whole round trip to a distant cluster.
	growTime = 10 * env.Millisecond
)

// dueAt is when the queued records are sent even if they fill no batch. The queue must not be
// empty.
//
// The records wait for more while the queue is smaller than the batches in flight, because a small
// batch costs the cluster nearly as much as a large one. A single caller never waits for this,
// because it has no batch in flight.
func (w *partitionWriter) dueAt() env.Time {
	wait, inflightBytes := w.client.config.Linger, 0
	for _, b := range w.inflight {
		inflightBytes += b.bytes
	}
	if w.queuedBytes < inflightBytes {
		wait = max(wait, growTime)
	}
	return w.queue[0].queuedAt + wait
}

// batchBytes is the size up to which calls share a batch: the writer's limit, or the topic's if
// that is lower.
func (w *partitionWriter) batchBytes() int {
	t := w.client.cluster.topics[w.key.topic]
	switch {
	case t == nil || t.batchBytes == 0:
		return w.limit
	case w.client.config.Codec.ID() == batch.None:
		return min(w.limit, t.batchBytes)
	}
	// A codec makes random bytes longer: by a header, and by a few bytes for each block.
	return min(w.limit, t.batchBytes-64-t.batchBytes/128)
}

// adjustLimit doubles the writer's limit after a fast answer to a large batch, and halves it after
// a slow attempt. A high limit is not safe from the start, because on a slow link the batches in
// flight would time out before they are transmitted.
func (w *partitionWriter) adjustLimit(b *inflightBatch, r *api.Response) {
	config := &w.client.config
	switch took := w.client.clock.Now() - b.sentAt; {
	case took > config.AttemptTimeout/2:
		w.limit = max(w.limit/2, config.BatchBytes)
	case took < config.AttemptTimeout/16 && r.Error == nil && b.bytes > w.limit/2:
		w.limit = min(2*w.limit, config.maxBatchBytes)
	}
}

// takeCalls removes calls from the head of the queue: as many as fit into maxBytes, but at least
// one.
func (w *partitionWriter) takeCalls(maxBytes int) (calls []*produceCall, bytes int) {
	n, bytes := 1, w.queue[0].bytes
	for ; n < len(w.queue) && bytes+w.queue[n].bytes <= maxBytes; n++ {
		bytes += w.queue[n].bytes
	}
	calls = slices.Clone(w.queue[:n])
	clear(w.queue[:n]) // otherwise the queue's array would keep answered records in memory
	if n == len(w.queue) {
		w.queue = w.queue[:0]
	} else {
		w.queue = w.queue[n:]
	}
	w.queuedBytes -= bytes
	return calls, bytes
}

// canSplit reports whether the calls of a batch that is too large may join smaller batches. A call
// gets this chance once, because a node may take less than its metadata says.
func (b *inflightBatch) canSplit() bool {
	return b.notAppended() && len(b.calls) > 1 && !b.calls[0].wasSplit
}

// split returns the calls of a batch to the queue. It makes the client look the topic up before the
// next batch, because the topic's limit was probably lowered.
func (w *partitionWriter) split(b *inflightBatch) {
	for _, p := range b.calls {
		p.wasSplit = true
	}
	w.returnToQueue(b)
	w.client.cluster.topics[w.key.topic].forget(w.topic)
}
