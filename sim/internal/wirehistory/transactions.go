package wirehistory

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// transaction has a producer's writes in one epoch. In version 1 of Kafka's protocol an epoch has many
// transactions, and each acknowledged end begins the next.
type transaction struct {
	txn histories.Txn
	// end stands for all attempts to commit. It is nil before the first.
	end *operation
	// over: an end was acknowledged.
	over bool
}

func producerOf(t *api.Transactor) batch.Producer {
	return batch.Producer{ID: api.ProducerID(t.GetProducerId()), Epoch: api.Epoch(t.GetEpoch())}
}

// txnOf returns the transaction of a new batch, or 0 if its sender has none.
func (r *Recorder) txnOf(sender *api.Transactor) histories.Txn {
	if sender == nil {
		return 0
	}
	key := producerOf(sender)
	if t := r.transactions[key]; t == nil || t.over {
		r.transactions[key] = &transaction{txn: r.run.Recorder.NewTxn()}
	}
	return r.transactions[key].txn
}

// ending returns the operation of a request to end a transaction, or nil if no records depend on it.
func (r *Recorder) ending(client env.Endpoint, q *api.EndTransactionRequest) *operation {
	t := r.transactions[producerOf(q.Transactor)]
	if t == nil || t.over {
		return nil
	}
	o := &operation{Op: histories.EndTxn, Txn: t.txn, Commit: q.Commit, client: client, ends: t}
	if !q.Commit {
		return o
	}
	if t.end == nil {
		t.end = o
		r.invoke(o)
	}
	return t.end
}

// ended is called when an end is acknowledged. An abort enters the history only now, because a
// transaction has one end there, and a late abort that is refused may precede a commit.
func (r *Recorder) ended(o *operation) {
	if !o.ends.over && o.ends.end == nil {
		r.invoke(o)
	}
	o.ends.over = true
}

// abortFilter drops batches as a Kafka client does: markers, and those of aborted transactions.
type abortFilter struct {
	// ahead has the aborted transactions that the reader has not reached, by first offset.
	ahead    []*api.AbortedTransaction
	aborting map[api.ProducerID]bool
}

// drops must be called for each batch of an answer, in order.
func (f *abortFilter) drops(info batch.Info) bool {
	for ; len(f.ahead) > 0 && api.Offset(f.ahead[0].FirstOffset) < info.BaseOffset+api.Offset(info.Count); f.ahead = f.ahead[1:] {
		f.aborting[api.ProducerID(f.ahead[0].ProducerId)] = true
	}
	if info.Control {
		delete(f.aborting, info.Producer)
	}
	return info.Control || info.Transactional && f.aborting[info.Producer]
}
