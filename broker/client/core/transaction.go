package core

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// Transaction is a set of records and consumer offsets that all count, or none of them. It must be
// ended by Commit or Abort.
//
// It asks to commit only when all its records and offsets are acknowledged. After one failure it can
// only abort, because a batch in doubt may or may not be a part of it.
type Transaction struct {
	client     *Client
	transactor *Transactor
	identity   *api.Transactor
	events     TransactionEvents
	// serial tells the writers of this transaction from those of the client's others.
	serial  uint64
	writers []*partitionWriter
	reads   []*transactionReads

	// pending counts the polls, produces and commits of offsets that have no result yet.
	pending int
	// hasWritten: the cluster may know of the transaction.
	hasWritten bool
	// failure is the first reason why the transaction cannot commit.
	failure *api.Error
	// ending: Commit or Abort was called. decided: failure no longer changes.
	ending, decided bool
	// observeEnd is what TransactionEvents.Ending has returned, or nil.
	observeEnd func(Result)
}

// TransactionEvents are for observers. Each is called just before a request is sent, and returns the
// function that receives the result. Each may be nil.
type TransactionEvents struct {
	// Staging takes the place of ConsumerEvents.Committing for the offsets of a transaction.
	Staging func(*Consumer, []CommitPosition) (ended func(Result))
	// Ending is called once. commit is false after Abort, and after Commit if something has failed.
	Ending func(commit bool) (ended func(Result))
}

func newTransaction(t *Transactor, events TransactionEvents) *Transaction {
	t.client.producer.transactions++
	return &Transaction{client: t.client, transactor: t, identity: t.identity, events: events, serial: t.client.producer.transactions}
}

// Producer returns the producer id and the epoch of the transaction's batches.
func (tx *Transaction) Producer() (api.ProducerID, api.Epoch) {
	return api.ProducerID(tx.identity.ProducerId), api.Epoch(tx.identity.Epoch)
}

// Produce does what Client.Produce does, but the records count only if the transaction commits.
func (tx *Transaction) Produce(topic string, p api.Partition, records []batch.Record, timeout env.Time, done func(Result)) {
	if err := tx.checkOpen(); err != nil {
		tx.client.refuse(done, err)
		return
	}
	tx.pending++
	key := writerKey{topic: topic, partition: p, transaction: tx.serial}
	w := tx.client.produce(key, records, ProduceOptions{Timeout: timeout}, func(r Result) {
		tx.fail(r.Err)
		done(r)
		tx.partEnded()
	})
	if w != nil && w.transactor == nil {
		w.transactor, w.idState = tx.identity, idReady
		w.producer.ID, w.producer.Epoch = tx.Producer()
		w.producer.Transactional = true
		tx.writers, tx.hasWritten = append(tx.writers, w), true
	}
}

// Poll does what Consumer.Poll does, but the consumer's positions are committed with the
// transaction. Unless that is known to have committed, the partitions that it has read return to the
// group's committed offsets. The consumer must have the same client, and no AutoCommit.
func (tx *Transaction) Poll(k *Consumer, max int, wait env.Time, done func([]ConsumedRecord, *api.Error)) {
	if err := cmp.Or(tx.checkOpen(), tx.checkConsumer(k)); err != nil {
		tx.client.callInNextFlush(func() { done(nil, err) })
		return
	}
	if k.reads == nil {
		k.reads = &transactionReads{tx: tx, consumer: k}
		tx.reads = append(tx.reads, k.reads)
	}
	tx.pending++
	k.poll(max, wait, func(records []ConsumedRecord, err *api.Error) {
		if tx.ending && len(records) > 0 {
			records, err = nil, api.Errorf(api.Code_INVALID_TRANSACTION_STATE, "the transaction was ended during a poll")
			tx.fail(err)
		}
		done(records, err)
		tx.partEnded()
	})
}

// checkOpen says why nothing can be added to the transaction. It returns nil if something can.
func (tx *Transaction) checkOpen() *api.Error {
	switch {
	case tx.ending:
		return api.Errorf(api.Code_INVALID_TRANSACTION_STATE, "the transaction has ended; begin another")
	case tx.failure != nil && tx.failure.Code.Definite():
		return api.Errorf(tx.failure.Code, "the transaction has failed: %s", tx.failure.Message)
	case tx.failure != nil:
		return api.Errorf(api.Code_INVALID_TRANSACTION_STATE, "the transaction has failed: %s", tx.failure.Error())
	}
	return nil
}

func (tx *Transaction) checkConsumer(k *Consumer) *api.Error {
	switch {
	case k.client != tx.client:
		return api.Errorf(api.Code_INVALID_REQUEST, "the member of group %q belongs to another client than the transaction", k.options.Group)
	case k.options.AutoCommit > 0:
		return api.Errorf(api.Code_INVALID_REQUEST, "the member of group %q would commit outside the transaction; subscribe without AutoCommit", k.options.Group)
	case k.reads != nil && k.reads.tx != tx:
		return inTransaction(k.options.Group)
	case k.polls.current != nil:
		return polledTwice(k.options.Group)
	}
	return nil
}

// Commit sends the offsets of the polled records to their groups. It asks the coordinator to commit
// once all offsets and records are acknowledged. If one fails, Commit aborts and reports that error.
//
// An error with Result.Definite means that the transaction never commits. After any other error the
// outcome is unknown.
func (tx *Transaction) Commit(timeout env.Time, done func(Result)) {
	if !tx.end(timeout, done) {
		return
	}
	call := tx.client.latest
	for _, reads := range tx.reads {
		reads.stage()
	}
	tx.decide()
	tx.client.latest = call
}

// errAbortCalled is the failure of a transaction that its program has aborted.
var errAbortCalled = api.Errorf(api.Code_INVALID_TRANSACTION_STATE, "the program has aborted the transaction")

// Abort ends the transaction, which then never commits. An error means only that the coordinator has
// not confirmed that. The transaction may then hold readers back until its timeout.
func (tx *Transaction) Abort(timeout env.Time, done func(Result)) {
	if tx.end(timeout, done) {
		tx.failure = errAbortCalled
		tx.stop()
	}
}

// end registers the call of Commit or Abort. It refuses a second one, and then returns false.
func (tx *Transaction) end(timeout env.Time, done func(Result)) bool {
	if tx.ending {
		tx.client.refuse(done, tx.checkOpen())
		return false
	}
	tx.ending = true
	tx.transactor.wait(timeout, func(r Result) {
		tx.client.finish(0, func(r Result) { done(tx.complete(r)) }, r)
	})
	return true
}

func (tx *Transaction) partEnded() {
	tx.pending--
	tx.decide()
}

// fail keeps the transaction from committing, unless err is nil or it is too late.
func (tx *Transaction) fail(err *api.Error) {
	if err != nil && tx.failure == nil && !tx.decided {
		tx.failure = err
		tx.stop()
	}
}

// stop ends the produces and polls of a transaction that has failed.
func (tx *Transaction) stop() {
	err := tx.checkOpen()
	tx.closeWriters()
	for _, reads := range tx.reads {
		reads.stopPoll(err)
	}
	tx.decide()
}

// closeWriters removes the transaction's writers, and fails the records that they still have.
func (tx *Transaction) closeWriters() {
	err := tx.checkOpen()
	for _, w := range tx.writers {
		for _, b := range slices.Clone(w.inflight) {
			if b.attempt != nil {
				tx.client.network.drop(b.attempt)
				b.attempt, b.doubt = nil, api.Errorf(api.Code_TIMED_OUT, "not waited for")
			}
			w.failBatch(b, err)
		}
		w.restart()
		w.failQueued(w.lastCall, err)
		tx.client.timers.Stop(&w.timer)
		w.remove()
	}
	tx.writers = nil
}

// decide asks the coordinator to commit or abort, once it is clear which. An abort does not wait for
// requests in flight, because it fences them.
func (tx *Transaction) decide() {
	commit := tx.failure == nil
	if !tx.ending || tx.decided || commit && tx.pending > 0 {
		return
	}
	tx.decided = true
	tx.closeWriters()
	if tx.events.Ending != nil {
		tx.observeEnd = tx.events.Ending(commit)
	}
	switch {
	case !tx.hasWritten:
	case commit:
		tx.transactor.owes = requestCommit
	default:
		tx.transactor.owes = requestAbort
	}
	tx.transactor.pump()
}

// complete takes the result of the request to the coordinator, and returns that of Commit or Abort.
func (tx *Transaction) complete(r Result) Result {
	if tx.observeEnd != nil {
		tx.observeEnd(r)
	}
	tx.transactor.open = nil
	for _, reads := range tx.reads {
		reads.end(r.Err == nil && tx.failure == nil)
	}
	switch code := r.Err.GetCode(); {
	case tx.failure == nil || tx.failure == errAbortCalled:
		return r
	case code == api.Code_PRODUCER_FENCED || code == api.Code_TRANSACTION_ABORTED:
		return Result{Err: r.Err, Definite: true} // the cause of the failure
	}
	return Result{Err: tx.failure, Definite: true}
}
