package kafkaclient

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// FullPipeline is the mark that a run counts each time a partition gets a producer's fifth batch in flight.
const FullPipeline = "Kafka client filled its pipeline"

// writer pipelines the idempotent batches of one partition. After an error it waits for the answers
// that are still due, and then sends all batches again, from the oldest on.
type writer struct {
	*producer
	partition place
	epoch     api.Epoch
	// sequence is that of the next batch that is sent for the first time in this epoch.
	sequence api.Sequence
	// queue has the batches that have not ended, oldest first.
	queue []*pending
	// acknowledged has the last batches of this epoch, maxInflight at most.
	acknowledged []*pending
	// inflight counts the attempts without an answer. All of them are on conn.
	inflight int
	conn     *conn
	// failure is the error of queue[0] while later attempts are in flight.
	failure code
	// seeking: the writer waits for the partition's leader.
	seeking bool
	// end is the offset after the last acknowledged record.
	end api.Offset
}

// pending is a batch of a producer.
type pending struct {
	records []batch.Record
	op      histories.Process
	done    func()
	// data is the batch as it is sent in this epoch, nil before the first attempt.
	data     []byte
	sequence api.Sequence
	attempts int
	// offset is from the first acknowledgement, or histories.NoOffset.
	offset api.Offset
	// repeated: the operation has ended, and the batch is sent only to test the partition's memory.
	repeated bool
	// failure is why a transactional batch was given up.
	failure code
}

func (w *writer) add(b *pending) {
	w.queue = append(w.queue, b)
	w.flushSoon()
}

// repeat sends the acknowledged batches again, if the writer is idle. No real client does that. It tests whether the
// partition remembers them, which it cannot if a recovery loses them meanwhile.
func (w *writer) repeat(done func()) {
	if len(w.queue) > 0 || len(w.acknowledged) == 0 || w.Run.Plan.RecoveryBehindCut {
		done()
		return
	}
	each := countdown(len(w.acknowledged), done)
	for _, b := range w.acknowledged {
		b.repeated, b.done = true, each
		w.add(b)
	}
	w.acknowledged = nil
}

// nextConn returns the connection for the next batch, or nil if none may be sent now.
func (w *writer) nextConn() *conn {
	if w.failure != none || w.seeking || w.inflight >= min(len(w.queue), maxInflight) {
		return nil
	}
	if w.inflight > 0 {
		return w.conn
	}
	l, known := w.router.leaders[w.partition]
	if !known {
		w.seeking = true
		w.router.refresh(func() { w.seeking = false; w.flushSoon() })
		return nil
	}
	w.conn = w.connTo(l.address, kmsg.Produce)
	return w.conn
}

// take returns the attempt for the next batch.
func (w *writer) take() attempt {
	b := w.queue[w.inflight]
	if b.data == nil {
		w.sequence = max(w.sequence, w.firstSequence(w.epoch))
		b.data, b.sequence = w.encode(b, batch.Producer{ID: w.id, Epoch: w.epoch, Sequence: w.sequence}), w.sequence
		w.sequence += api.Sequence(len(b.records))
	}
	b.attempts++
	if w.inflight++; w.inflight == maxInflight {
		w.Run.Counts.Marks[FullPipeline]++
	}
	return attempt{w.partition, b.data, func(c code, a histories.Answer) { w.answered(b, c, a) }}
}

func (w *writer) answered(b *pending, c code, a histories.Answer) {
	w.inflight--
	if c == none {
		w.checkOffset(b, a.Offset)
	}
	switch w.failure = cmp.Or(w.failure, c); {
	case w.failure == none:
		w.acknowledged = append(w.acknowledged[max(0, len(w.acknowledged)+1-maxInflight):], b)
		w.end = max(w.end, a.Offset+api.Offset(len(b.records)))
		w.finish(func(op histories.Process) { w.history.ok(op, a) })
	case w.inflight == 0:
		w.recover()
	}
	if len(w.queue) > w.inflight {
		w.flushSoon()
	}
}

// checkOffset checks that a batch always gets the same offset, which is beyond the batches before it.
func (w *writer) checkOffset(b *pending, offset api.Offset) {
	switch {
	case b.offset != histories.NoOffset && w.Run.Oracle.Leaps(w.Run.GroupOf(w.partition)).Skip(b.offset) > b.offset:
		// The batch was acknowledged behind one that failed, and a recovery has lost it since.
	case b.offset != histories.NoOffset && offset != b.offset:
		w.failAt(oracle.AckMismatch, b, fmt.Sprintf("is acknowledged at offset %d, and was at offset %d before", offset, b.offset))
	case !b.repeated && offset < w.end:
		w.failAt(oracle.AckMismatch, b, fmt.Sprintf("is acknowledged at offset %d, although earlier batches reach up to %d", offset, w.end))
	}
	b.offset = offset
}

// finish ends the oldest batch, and has its outcome recorded.
func (w *writer) finish(record func(histories.Process)) {
	b := w.queue[0]
	w.queue = w.queue[1:]
	if !b.repeated {
		record(b.op)
	}
	b.done()
}

// recover handles the error of the oldest batch. No attempt is in flight.
func (w *writer) recover() {
	c, oldest := w.failure, w.queue[0]
	w.failure = none
	switch {
	case c == unknownProducerID || c == outOfOrderSequence:
		// Real clients go on under a new epoch, which duplicates each batch that had been written.
		w.failAt(ProducerForgotten, oldest, fmt.Sprintf("is refused with error code %d, although all batches before it are acknowledged", c))
		w.nextEpoch()
	case w.transactor != nil && w.transactor.givesUp(c):
		w.giveUp(c)
	case w.transactor != nil && c == concurrentTransactions:
		w.router.failed(kmsg.Produce, w.partition, notEnoughReplicas) // as older versions say it
	case !w.refusesBatch(c):
		w.router.failed(kmsg.Produce, w.partition, c)
	case oldest.attempts == 1:
		w.finish(func(op histories.Process) { w.history.fail(op, c.recorded()) })
		w.nextEpoch()
	default:
		// An earlier attempt may have been written, and then the batches behind it, too.
		for len(w.queue) > 0 && w.queue[0].attempts > 0 {
			w.finish(func(op histories.Process) { w.history.info(op, api.Code_TIMED_OUT) })
		}
		w.nextEpoch()
	}
}

// giveUp fails all batches of a transaction. Only the oldest can be known not to be written.
func (w *writer) giveUp(c code) {
	for ; len(w.queue) > 0; c = requestTimedOut {
		b := w.queue[0]
		b.failure, w.queue = c, w.queue[1:]
		b.done()
	}
}

// nextEpoch raises the epoch without asking the cluster (KIP-360). Sequences begin at 0 again.
func (w *writer) nextEpoch() {
	w.epoch, w.sequence, w.acknowledged = w.epoch+1, 0, nil
	for _, b := range w.queue {
		b.data, b.attempts = nil, 0
	}
}

func (w *writer) failAt(name oracle.Name, b *pending, what string) {
	w.fail(name, w.about(w.partition, oracle.Retries).On(w.conn.stream.Peer()), "attempt %d of the batch with sequence %d of producer %d in epoch %d for %v %s",
		b.attempts, b.sequence, w.id, w.epoch, w.partition, what)
}
