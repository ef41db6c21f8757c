package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// dueAt is when the queued records are sent even if they do not fill a batch. The queue must not be
// empty.
//
// While fewer bytes are queued than in flight, the writer waits up to Limits.GrowTime for more records,
// because a small batch costs the cluster nearly as much as a large one. A lone caller that awaits
// each result is never delayed, because nothing is in flight when it produces.
func (w *partitionWriter) dueAt() env.Time {
	wait, inflightBytes := w.client.config.Linger, 0
	for _, b := range w.inflight {
		inflightBytes += b.bytes
	}
	if w.queuedBytes < inflightBytes {
		wait = max(wait, w.client.config.Limits.GrowTime)
	}
	return w.queue[0].queuedAt + wait
}

// batchBytes is the size of a full batch: the writer's limit, or the topic's if that is lower.
func (w *partitionWriter) batchBytes() int {
	t := w.client.cluster.topics[w.key.topic]
	switch {
	case t == nil || t.batchBytes == 0:
		return w.fullBytes()
	case w.client.config.Codec.ID() == batch.None:
		return min(w.fullBytes(), t.batchBytes)
	}
	// Leave a margin, because compression makes incompressible data longer: 64 bytes for the
	// codec's header, and 1/128 for the overhead of its blocks.
	return min(w.fullBytes(), t.batchBytes-64-t.batchBytes/128)
}

// adjustLimit doubles the writer's batch size limit when a batch that is more than half full is
// acknowledged quickly, and halves the limit after a slow attempt. The limit starts low, because on
// a slow link large batches would time out before they are transmitted. It also sets the writer's patience.
func (w *partitionWriter) adjustLimit(b *inflightBatch, r *api.Response) {
	config := &w.client.config
	took := w.client.clock.Now() - b.sentAt
	if w.patience = 0; r.Error == nil || r.Error.Code == api.Code_TIMED_OUT && r.Error.LeaderAddress == "" {
		w.patience = 2 * took
	}
	switch {
	case took > config.AttemptTimeout/2:
		w.limit = max(w.limit/2, config.BatchBytes)
	case took < config.AttemptTimeout/16 && r.Error == nil && b.bytes > w.limit/2:
		w.limit = min(2*w.limit, config.maxBatchBytes)
	}
}

// attemptTimeout returns the timeout for the next attempt to send a batch. Retries of a batch
// larger than Config.BatchBytes get proportionally more time: the link may have become slower, and
// the batch cannot be split, because an earlier attempt may have appended it.
func (w *partitionWriter) attemptTimeout(b *inflightBatch) env.Time {
	config := &w.client.config
	if b.doubt == nil {
		return config.AttemptTimeout
	}
	factor := 1 + (min(b.bytes, config.maxBatchBytes)-1)/config.BatchBytes
	return config.AttemptTimeout * env.Time(factor)
}

// takeCalls removes waiting Produce calls from the head of the queue, and returns them with the
// total size of their records. It takes as many as fit into maxBytes, but at least one.
func (w *partitionWriter) takeCalls(maxBytes int) (calls []*produceCall, bytes int) {
	if limit := w.queue[0].batchLimit; limit > 0 {
		maxBytes = min(maxBytes, limit)
	}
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

// canSplit reports whether a batch that was refused as too large may be split into smaller ones.
func (b *inflightBatch) canSplit() bool { return b.notAppended() && len(b.calls) > 1 }

// split puts the records of an oversized batch back into the queue, to be sent in batches of at most
// half its size. So splitting ends even if a node enforces a lower limit than the metadata reports.
// split also drops the topic's cached metadata, because max.message.bytes was probably lowered.
func (w *partitionWriter) split(b *inflightBatch) {
	for _, p := range b.calls {
		p.batchLimit = b.bytes / 2
	}
	w.returnToQueue(b)
	w.client.cluster.topics[w.key.topic].forget(w.topic)
}

// lacksKeys reports whether a batch has a record without a key, although its topic is known to be compacted.
func (w *partitionWriter) lacksKeys(b *inflightBatch) bool {
	t := w.client.cluster.topics[w.key.topic]
	return t != nil && t.compacted && slices.ContainsFunc(b.calls, (*produceCall).lacksKey)
}

// failKeyless fails the calls for which a compacted topic has refused a batch. The other calls
// return to the queue, because they shared the batch only by chance.
func (w *partitionWriter) failKeyless(b *inflightBatch) {
	for _, p := range b.calls {
		if p.lacksKey() {
			p.finish(Result{Err: b.last, Definite: true, Attempts: b.attempts, Topic: w.topic})
		}
	}
	w.returnToQueue(b)
}
