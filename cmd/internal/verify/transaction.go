package verify

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/histories"
)

const (
	// There are this many writers of transactions, and as many workers of the pipeline.
	transactors        = 2
	transactionRecords = 4
	transactionTimeout = 20 * time.Second
	// One in abortEvery transactions is aborted on purpose.
	abortEvery = 4
)

func (r *Run) transactionalIDs() (ids []string) {
	for i := range 2 * transactors {
		ids = append(ids, r.name(fmt.Sprint("writer-", i+1)))
	}
	return ids
}

func transactional(id string, more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.TransactionalID(id), kgo.TransactionTimeout(transactionTimeout))
}

// fenceWriters ends the transactions that are still open.
func (r *Run) fenceWriters(ctx context.Context) error {
	for _, id := range append(r.transactionalIDs(), r.provokerNames()...) {
		if err := r.initProducer(ctx, transactional(id)...); err != nil {
			return err
		}
	}
	return nil
}

// startTransactions replaces a client after any error. It never aborts a transaction whose commit is in doubt,
// so each transaction is asked to end in one way only.
func (r *Run) startTransactions(rate float64) {
	every := interval(rate / (transactors * transactionRecords))
	for i, id := range r.transactionalIDs() {
		r.workers.Go(func() {
			if i < transactors {
				r.repeat(max(every, retryPause), func() bool {
					r.transact(id, every)
					return true
				})
			} else if r.runs(Groups) {
				r.repeatUntilDrained(max(every, retryPause), func() bool {
					r.transform(id)
					return true
				})
			}
		})
	}
}

// transact writes transactions until one fails.
func (r *Run) transact(id string, every time.Duration) {
	client, closeClient := r.connect(transactional(id)...)
	defer closeClient()
	r.repeat(every, func() bool {
		txn, commit := r.newTxn(), rand.N(abortEvery) > 0
		if client.BeginTransaction() != nil || r.produceAll(client, txn, make([][]histories.Value, transactionRecords)) != nil {
			return false
		}
		complete := r.Invoke(histories.Call{Op: histories.EndTxn, Txn: txn, Commit: commit})
		err := client.EndTransaction(r.alive, kgo.TransactionEndTry(commit))
		complete(histories.Answer{}, err)
		return err == nil
	})
}

// transform puts out one record for each one in the queue, exactly once, until a step fails.
func (r *Run) transform(id string) {
	const mostInputs = 500
	session, err := kgo.NewGroupTransactSession(r.workerOptions(transactional(id, r.groupOptions("pipeline")...)...)...)
	defer r.own(session.Close, err)()
	// This ends the transaction of the worker before, whose staged offsets would hold up the group until its timeout.
	if _, _, err := session.Client().ProducerID(r.reading); err != nil {
		return
	}
	r.repeatUntilDrained(4*r.config.pollInterval(), func() bool {
		fetches := session.PollRecords(r.reading, mostInputs)
		if fetches.Err() != nil || fetches.NumRecords() == 0 {
			return fetches.Err() == nil
		}
		var inputs []histories.Value
		for _, record := range r.queue.recordsOf(fetches.Records()) {
			inputs = append(inputs, record.Value)
		}
		txn := r.newTxn()
		if session.Begin() != nil || r.produceAll(session.Client(), txn, slices.Collect(slices.Chunk(inputs, 1))) != nil {
			return false
		}
		staged := r.Invoke(histories.Call{Op: histories.Commit, Group: r.name("pipeline"), Offsets: offsetsAfter(fetches), Txn: txn})
		ended := r.Invoke(histories.Call{Op: histories.EndTxn, Txn: txn, Commit: true})
		committed, err := session.End(r.alive, kgo.TryCommit)
		outcome := err
		if !committed && err == nil { // the session has aborted, and does not tell whether it tried to commit first
			outcome = kerr.RebalanceInProgress
		}
		staged(histories.Answer{}, outcome)
		ended(histories.Answer{}, outcome)
		return err == nil
	})
}

// produceAll writes a record to the ledger for each element of from, which is that record's Call.From.
func (r *Run) produceAll(client *kgo.Client, txn histories.Txn, from [][]histories.Value) error {
	var writers sync.WaitGroup
	errs := make([]error, len(from))
	for i := range from {
		p := r.ledger.partitions[rand.N(len(r.ledger.partitions))]
		call := p.call(histories.Produce)
		call.Txn, call.From = txn, from[i]
		writers.Go(func() { _, errs[i] = r.produce(client, p, call) })
	}
	writers.Wait()
	return cmp.Or(errs...)
}
