package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// idState says whether the writer has a producer id.
type idState uint8

const (
	idNone idState = iota
	idRequested
	idReady
)

// ensureProducerID reports whether the writer can make batches. An idempotent writer needs a
// producer id for that. If it has none, it requests one.
func (w *partitionWriter) ensureProducerID() bool {
	if w.key.mode != Idempotent || w.idState == idReady {
		return true
	}
	if w.transactor != nil {
		w.failQueued(w.lastCall, api.Errorf(api.Code_OUT_OF_ORDER_SEQUENCE,
			"%q partition %d did not take a batch of the transaction, or the topic was deleted", w.key.topic, w.key.partition))
		return false
	}
	if w.idState == idNone {
		w.idState = idRequested
		if w.producer != batch.NoProducer {
			w.client.config.traceMark("client replaces its producer epoch")
		}
		o := initProducer(w.producer.ID, w.producer.Epoch, w.producerIDReceived)
		o.hasFallback = true // a new id
		o.patient, w.idRequest = true, o
		w.client.run(o, 0)
	}
	return false
}

// producerIDReceived handles the answer to a request for a producer id, or for an id's next epoch.
// If the request for the next epoch fails, the writer requests a new id, because another client may
// be using the old one.
func (w *partitionWriter) producerIDReceived(r Result) {
	w.schedule()
	w.leaveLine(w.idRequest.movedUpAt(), r.Err != nil)
	w.idRequest = nil
	if r.Err == nil {
		given := r.Response.GetInitProducer()
		w.producer = batch.Producer{ID: api.ProducerID(given.ProducerId), Epoch: api.Epoch(given.Epoch)}
		w.idState = idReady
		return
	}
	if w.producer == batch.NoProducer && w.client.cluster.isFinal(r.Err) {
		w.failQueued(w.lastCall, r.Err)
	}
	w.producer = batch.NoProducer
	w.idState = idNone
}

// failQueued fails the queued Produce calls whose serial number is at most upTo. Their records were
// never sent.
func (w *partitionWriter) failQueued(upTo uint64, err *api.Error) {
	kept := w.queue[:0:0]
	for _, p := range w.queue {
		if p.number > upTo {
			kept = append(kept, p)
			continue
		}
		w.queuedBytes -= p.bytes
		p.finish(Result{Err: err, Definite: true, Topic: w.topic})
	}
	w.queue = kept
}

// prepend puts calls back at the head of the queue.
func (w *partitionWriter) prepend(calls []*produceCall) {
	var left []*produceCall
	for _, p := range calls {
		if !p.ended {
			left = append(left, p)
			w.queuedBytes += p.bytes
		}
	}
	w.queue = slices.Concat(left, w.queue)
}
