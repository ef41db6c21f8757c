package core

import (
	"cmp"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// TransactorOptions configure a Transactor.
type TransactorOptions struct {
	// ID is the transactional id, 1 to 249 bytes of UTF-8.
	ID string
	// Timeout is how long a transaction may stay open after its first write (default 60 s).
	Timeout env.Time
}

// Transactor holds a transactional id, and runs one transaction after the other. Only one call of
// Init, Begin, Commit or Abort may be in progress.
//
// Every transaction that writes has an epoch of its own, so no late request touches a later one. The
// answer to EndTransaction has the next epoch. The Transactor therefore repeats that request until it
// is answered, even if its caller has given up, and begins no transaction before.
type Transactor struct {
	client  *Client
	options TransactorOptions
	// identity has the producer id 0 until the id is taken. Requests share it, so it is replaced and
	// never changed.
	identity *api.Transactor
	// owes is the request that must be answered before the next transaction.
	owes coordinatorRequest
	// token is the same in all attempts of one InitTransactor.
	token uint64
	// inDoubt: an attempt to commit may have been carried out.
	inDoubt bool
	// fenced is set for good once another producer has taken the id.
	fenced *api.Error

	// running is the request in flight, waiter the call that waits for it, and open the transaction
	// without a result. Each may be nil.
	running *operation
	waiter  *transactorCall
	open    *Transaction
}

// coordinatorRequest is a kind of request from a Transactor to its coordinator.
type coordinatorRequest uint8

const (
	requestNone coordinatorRequest = iota
	requestInit
	requestCommit
	requestAbort
)

// transactorCall is a call of Init, Begin, Commit or Abort in progress.
type transactorCall struct {
	transactor *Transactor
	timer      timers.Timer
	// ended is called at once with the result. It must pass it on through Client.finish.
	ended func(Result)
}

// Transactor makes a Transactor. It takes the id only at the first Init or Begin.
func (c *Client) Transactor(options TransactorOptions) (*Transactor, *api.Error) {
	if err := checkTransactionalID(options.ID); err != nil {
		return nil, err
	}
	set(&options.Timeout, 60*env.Second)
	t := &Transactor{client: c, options: options, identity: &api.Transactor{TransactionalId: options.ID}}
	t.oweInit()
	return t, nil
}

func checkTransactionalID(id string) *api.Error {
	if id == "" || len(id) > maxGroupName || !utf8.ValidString(id) {
		return api.Errorf(api.Code_INVALID_REQUEST, "%+q cannot be a transactional id: an id is UTF-8 of 1 to %d bytes", id, maxGroupName)
	}
	return nil
}

// Fenced reports whether another producer has taken the id. Every later call fails.
func (t *Transactor) Fenced() bool { return t.fenced != nil }

// Init prepares the next transaction. The first call takes the id, which fences earlier holders and
// aborts their open transaction. Later calls settle the last transaction, and fence nobody.
func (t *Transactor) Init(timeout env.Time, done func(Result)) { t.prepare(timeout, func() {}, done) }

// Begin does what Init does, and begins a transaction. The transaction is nil after an error.
func (t *Transactor) Begin(events TransactionEvents, timeout env.Time, done func(*Transaction, Result)) {
	var tx *Transaction
	t.prepare(timeout, func() {
		tx = newTransaction(t, events)
		t.open = tx
	}, func(r Result) { done(tx, r) })
}

// prepare calls ready as soon as a transaction may begin, and done in the Flush after that.
func (t *Transactor) prepare(timeout env.Time, ready func(), done func(Result)) {
	if t.open != nil || t.waiter != nil {
		t.client.refuse(done, api.Errorf(api.Code_INVALID_REQUEST,
			"the transactional id %q has a transaction under way; concurrent transactions need an id each", t.options.ID))
		return
	}
	t.wait(timeout, func(r Result) {
		if r.Err == nil {
			ready()
		}
		t.client.finish(0, done, r)
	})
	t.pump()
}

// wait registers the call in progress. The client's limit on operations does not apply, because a
// transaction must be able to end.
func (t *Transactor) wait(timeout env.Time, ended func(Result)) {
	c := t.client
	t.waiter = &transactorCall{transactor: t, ended: ended}
	t.waiter.timer.Do = t.waiter.GiveUp
	c.timers.Set(&t.waiter.timer, c.clock.Now()+maxTime(cmp.Or(max(0, timeout), c.config.OperationTimeout)))
	c.waiting++
	c.latest = t.waiter
}

// answer ends the call in progress, if there is one.
func (t *Transactor) answer(r Result) {
	if w := t.waiter; w != nil {
		t.waiter = nil
		t.client.timers.Stop(&w.timer)
		w.ended(r)
	}
}

// GiveUp implements Operation. A transaction that has not asked to commit yet is aborted.
func (w *transactorCall) GiveUp() {
	t := w.transactor
	switch {
	case t.waiter != w:
		return
	case t.open != nil:
		t.open.fail(api.Errorf(api.Code_TIMED_OUT, "the records and offsets of the transaction were not acknowledged in time"))
	}
	err := api.Errorf(api.Code_TIMED_OUT, "the coordinator of transactional id %q did not answer in time", t.options.ID)
	switch o := t.running; {
	case o == nil:
	case o.last != nil:
		err.Message += "; the last attempt: " + o.last.Error()
	case o.attempts == 0:
		err.Message += "; " + t.client.cluster.whyNoLeader(api.GroupsTopic)
	}
	t.answer(Result{Err: err})
	if t.owes == requestInit && t.running != nil {
		t.running.GiveUp() // it could fence a later holder
	}
}

// pump sends the request that the Transactor owes. If there is none, it ends the call in progress.
func (t *Transactor) pump() {
	shard := &api.TopicRef{Name: api.GroupsTopic}
	switch {
	case t.running != nil:
	case t.fenced != nil || t.owes == requestNone:
		t.answer(Result{Err: t.fenced, Definite: true})
	case t.owes == requestInit:
		t.send(shard, api.NewRequest(&api.InitTransactorRequest{
			Shard: shard, Transactor: t.identity, TimeoutMs: milliseconds(t.options.Timeout), Token: t.token,
		}))
	default:
		t.send(shard, api.NewRequest(&api.EndTransactionRequest{Shard: shard, Transactor: t.identity, Commit: t.owes == requestCommit}))
	}
}

func (t *Transactor) send(shard *api.TopicRef, request *api.Request) {
	t.running = &operation{
		request: request, effect: repeatable, target: targetPartition, topicRef: shard, consumerGroup: t.options.ID, done: t.handleResult,
	}
	t.client.run(t.running, 0)
}

// handleResult applies the result of a request, and goes on while a call waits.
func (t *Transactor) handleResult(r Result) {
	o := t.running
	t.running = nil
	t.inDoubt = t.owes == requestCommit && (t.inDoubt || !r.Definite)
	if !r.Definite && o.last != nil {
		r.Err = o.last // the coordinator's own answer may remove the doubt
	}
	if level := t.client.cluster.level; r.Err.GetCode() == api.Code_INVALID_REQUEST && level < api.TransactionLevel {
		// A node of an older release says only that it does not know the request.
		r.Err = api.Errorf(api.Code_INVALID_REQUEST, "transactions need cluster level %d, and the cluster has level %d; upgrade all nodes", api.TransactionLevel, level)
	}
	switch {
	case r.Err == nil:
		id, epoch := nextProducer(r.Response)
		t.identity = &api.Transactor{TransactionalId: t.options.ID, ProducerId: id, Epoch: epoch}
		t.owes, t.inDoubt = requestNone, false
	case o.isFinal(r.Err) || t.client.clock.Now() < o.deadline:
		t.handleRefusal(r.Err)
	}
	if t.waiter != nil {
		t.pump()
	}
}

// nextProducer returns the producer id and epoch in an answer to InitTransactor or EndTransaction.
func nextProducer(r *api.Response) (id int64, epoch int32) {
	if given := r.GetInitTransactor(); given != nil {
		return given.ProducerId, given.Epoch
	}
	return r.GetEndTransaction().GetProducerId(), r.GetEndTransaction().GetEpoch()
}

// handleRefusal decides what the Transactor owes after an error that a retry would not cure. Only the
// coordinator is believed that the producer is fenced, because partitions say so after a timeout, too.
func (t *Transactor) handleRefusal(err *api.Error) {
	result := Result{Err: err, Definite: !t.inDoubt || err.Code == api.Code_TRANSACTION_ABORTED}
	if !result.Definite {
		result.Err = api.Errorf(api.Code_TIMED_OUT, "an attempt to commit was not answered, and a later one got %s", err.Error())
	}
	isOver := err.Code == api.Code_TRANSACTION_ABORTED || err.Code == api.Code_INVALID_TRANSACTION_STATE || err.Code == api.Code_UNKNOWN_TRANSACTIONAL_ID
	switch {
	case err.Code == api.Code_PRODUCER_FENCED:
		t.client.config.traceMark("transactor was fenced")
		t.fenced = err
	case isOver && t.owes != requestInit:
		t.client.config.traceMark("transactor recovers its epoch")
		t.oweInit()
		if t.open == nil {
			return // the call in progress waits for the next transaction
		}
	case t.owes == requestCommit && !t.inDoubt:
		t.owes = requestAbort // the caller is told that it never commits
	}
	t.answer(result)
}

func (t *Transactor) oweInit() {
	t.owes, t.inDoubt, t.token = requestInit, false, t.client.random.Uint64()|1
}
