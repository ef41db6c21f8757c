package client

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// Tx is an open transaction. Any goroutine may use it until the function given to Transact returns.
// Later calls fail and have no effect.
type Tx struct {
	ctx        context.Context
	client     *Client
	transactor *Transactor
	// core may be called only by the driver's goroutine.
	core   *core.Transaction
	record *transactionHistory
	// ending: Commit or Abort has reached the core. fenced is what the core last said of the Transactor.
	ending, fenced atomic.Bool

	mu sync.Mutex
	// returned: the function has returned nil, and the commit waits for arrived.
	returned bool
	// arriving counts the produces that have neither reached the core nor failed.
	arriving int
	arrived  chan struct{}
	// failure is the error of the first produce that did not reach the core.
	failure error
}

func newTx(ctx context.Context, t *Transactor) *Tx {
	return &Tx{ctx: ctx, client: t.client, transactor: t, record: t.client.config.History.transaction(), arrived: make(chan struct{})}
}

// Poll does what Subscription.Poll does, but the offsets of the records are committed with the
// transaction. The subscription must belong to the same client, and have no AutoCommit. Its own Poll
// and Commit fail until the transaction has ended.
//
// A failed Poll does not abort the transaction, so a deadline in ctx may limit the wait for more records.
func (tx *Tx) Poll(ctx context.Context, s *Subscription) ([]GroupRecord, error) {
	if s == nil || s.client != tx.client {
		return nil, &Error{Op: "poll", Code: api.Code_INVALID_REQUEST, Definite: true, Message: "the subscription must come from the transactor's client"}
	}
	if tx.ending.Load() {
		return nil, endedError("poll")
	}
	return s.poll(ctx, func(max int, wait env.Time, done func([]GroupRecord, *api.Error)) {
		tx.record.polls(s)
		tx.core.Poll(s.consumer, max, wait, done)
	})
}

// Produce adds a record to the transaction. It goes to the partition of its key, or to any partition if
// it has no key. Produce waits only as ProduceAsync does. Its result may be ignored, because a record
// that fails aborts the transaction. Do not change the record's bytes before Transact returns.
func (tx *Tx) Produce(topic string, record Record) *Produced {
	return tx.ProduceTo(topic, AnyPartition, record)
}

// ProduceTo is Produce for records that go to one partition as one batch.
func (tx *Tx) ProduceTo(topic string, partition int32, records ...Record) *Produced {
	p := tx.client.newProduced(tx.ctx, Idempotent, topic, partition)
	p.handle.state = p
	if err := tx.expect(topic); err != nil {
		p.result = notAppended(partition, err)
		p.report()
		return &p.handle
	}
	p.tx = tx
	return &p.produce(records, nil).handle
}

// expect counts a produce that is on its way to the core, or says why the transaction takes no more.
func (tx *Tx) expect(topic string) error {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.returned || tx.ending.Load() {
		return endedError("produce to " + topic)
	}
	if tx.failure == nil {
		tx.arriving++
	}
	return tx.failure
}

func endedError(op string) error {
	return &Error{Op: op, Code: api.Code_INVALID_REQUEST, Definite: true, Message: "the transaction has ended; use a Tx only inside its function"}
}

// arrive notes that a produce has reached the core, or has failed before that.
func (tx *Tx) arrive(err error) {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.failure = cmp.Or(tx.failure, err)
	if tx.arriving--; tx.arriving == 0 && tx.returned {
		close(tx.arrived)
	}
}

// awaitProduces waits until the core knows all produces, so that the commit overtakes none. It returns
// an error if one has failed on the way.
func (tx *Tx) awaitProduces() error {
	tx.mu.Lock()
	if tx.returned = true; tx.arriving == 0 {
		close(tx.arrived)
	}
	tx.mu.Unlock()
	select {
	case <-tx.arrived:
		return tx.failure // nobody writes it any more
	case <-tx.client.stopped:
		return neverBegunError("commit", ErrClosed)
	}
}

func (tx *Tx) begin() error {
	return tx.call(tx.ctx, "begin", func(timeout env.Time, done func(core.Result)) {
		tx.transactor.core.Begin(tx.record.events(), timeout, func(begun *core.Transaction, r core.Result) {
			tx.core = begun
			done(r)
		})
	})
}

// end calls the core's Commit or Abort, unless ctx has ended.
func (tx *Tx) end(ctx context.Context, op string, end func(env.Time, func(core.Result))) error {
	return tx.call(ctx, op, func(timeout env.Time, done func(core.Result)) {
		tx.ending.Store(true)
		end(timeout, done)
	})
}

// abort aborts the transaction, unless it has ended. Errors do not matter: the transaction never
// commits, and the core goes on trying.
func (tx *Tx) abort() {
	if !tx.ending.Load() {
		_ = tx.end(tx.ctx, "abort", tx.core.Abort)
	}
	if !tx.ending.Load() {
		_ = tx.end(context.WithoutCancel(tx.ctx), "abort", func(_ env.Time, done func(core.Result)) { tx.core.Abort(duration(lastWord), done) })
	}
}

// call runs an operation of the transactor. Unlike Client.do it always waits for the core, which
// answers when ctx ends, because otherwise a transaction could stay open that nobody ends.
func (tx *Tx) call(ctx context.Context, op string, start func(env.Time, func(core.Result))) error {
	p, err := tx.client.begin(ctx, request{op: op, start: func(timeout env.Time, done func(core.Result)) {
		start(timeout, func(r core.Result) {
			tx.fenced.Store(tx.transactor.core.Fenced())
			done(r)
		})
	}})
	if err != nil {
		return err
	}
	if _, err = p.wait(context.WithoutCancel(ctx)); !p.isDone() {
		tx.ending.Store(true) // the client is stopping, and may still run the operation
	}
	return err
}
