package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// Every error of Transact matches one of these by errors.Is, and also its cause.
var (
	// ErrAborted: none of the transaction counts, now or later.
	ErrAborted = errors.New("the transaction is aborted")
	// ErrFenced: none of the transaction counts, because another producer has taken the transactional
	// id. Stop: a new Transactor would fence that producer in turn.
	ErrFenced = errors.New("another producer has taken the transactional id")
	// ErrOutcomeUnknown: the commit was not answered. All of the transaction counts, or none of it. Its
	// subscriptions deliver its records again only if none does.
	ErrOutcomeUnknown = errors.New("the outcome of the transaction is unknown")

	// errTransient marks the errors for which IsTransient is true.
	errTransient = errors.New("the next transaction may succeed")
)

// IsTransient reports whether Transact has failed because of an outage, a rebalance or a timeout, so
// that a worker should go on. It is false for ErrFenced, errors of other packages, an ended context, a
// closed client, and mistakes such as a missing topic or permission.
//
// It may be true for ErrOutcomeUnknown. Repeating is then safe only if the input comes from Tx.Poll.
func IsTransient(err error) bool { return errors.Is(err, errTransient) }

// TransactorOptions configure a Transactor.
type TransactorOptions struct {
	// ID is the transactional id, 1 to 249 bytes of UTF-8. Give each worker its own, and the same after
	// a restart.
	ID string
	// Timeout is how long a transaction may stay open after its first write (default 60 s, at most
	// the cluster's transaction.max.timeout.ms).
	// A worker that dies holds readers back for so long, unless its id is taken again.
	Timeout time.Duration
}

// Transactor holds a transactional id, and runs one transaction at a time. It needs no closing.
type Transactor struct {
	client *Client
	id     string
	// core may be used only by the driver's goroutine.
	core *core.Transactor
}

// Transactor takes a transactional id. That fences its earlier holders, and aborts their open
// transaction.
func (c *Client) Transactor(ctx context.Context, id string) (*Transactor, error) {
	return c.TransactorWith(ctx, TransactorOptions{ID: id})
}

// TransactorWith is Transactor with options.
func (c *Client) TransactorWith(ctx context.Context, options TransactorOptions) (*Transactor, error) {
	t := &Transactor{client: c, id: options.ID}
	_, err := c.do(ctx, request{op: fmt.Sprintf("take the transactional id %q", t.id), start: func(timeout env.Time, done func(core.Result)) {
		var invalid *api.Error
		if t.core, invalid = c.core.Transactor(core.TransactorOptions{ID: t.id, Timeout: duration(options.Timeout)}); invalid != nil {
			c.core.Latest() // ctx must not give an earlier operation up
			done(resultOf(invalid))
			return
		}
		t.core.Init(timeout, done)
	}})
	if err != nil {
		return nil, err
	}
	return t, nil
}

// Transact calls f once. If f returns nil, Transact commits the records that f has produced together
// with the offsets of those that it has polled. It aborts if f returns an error or panics, if a
// produce fails, or if ctx ends before the commit. Such an abort may outlast ctx by a second.
//
// The result is nil if the transaction has committed. Otherwise it is an *Error that matches ErrAborted,
// ErrFenced or ErrOutcomeUnknown, and the polled partitions return to the group's committed offsets.
func (t *Transactor) Transact(ctx context.Context, f func(*Tx) error) error {
	tx := newTx(ctx, t)
	if err := tx.begin(); err != nil {
		return tx.errorFor(err, false)
	}
	defer tx.abort() // f may panic, or end its goroutine
	err := f(tx)
	if err == nil {
		err = tx.awaitProduces()
	}
	if err == nil {
		if err = tx.end(ctx, "commit", tx.core.Commit); err == nil {
			return nil
		}
	}
	var e *Error
	inDoubt := tx.ending.Load() && errors.As(err, &e) && !e.Definite
	tx.abort()
	return tx.errorFor(err, inDoubt)
}

// errorFor makes the error of Transact from its cause.
func (tx *Tx) errorFor(cause error, inDoubt bool) error {
	e := &Error{Op: fmt.Sprintf("transact as %q", tx.transactor.id), Code: api.Code_TRANSACTION_ABORTED, Definite: !inDoubt}
	why, outcome, transient := cause.Error(), ErrAborted, error(nil)
	if inner := (*Error)(nil); errors.As(cause, &inner) {
		e.Code = inner.Code
		if why == inner.Error() {
			why = inner.Op + ": " + inner.Message // without its own verdict, which is about a part only
		}
		if isTransient(e.Code) && tx.ctx.Err() == nil && !errors.Is(cause, ErrClosed) {
			transient = errTransient
		}
	}
	switch {
	case inDoubt:
		outcome = ErrOutcomeUnknown
	case tx.fenced.Load():
		e.Code, outcome, transient = api.Code_PRODUCER_FENCED, ErrFenced, nil
	}
	e.Message, e.cause = fmt.Sprintf("%v: %s", outcome, why), errors.Join(outcome, cause, transient)
	return e
}

func isTransient(code api.Code) bool {
	switch code {
	case api.Code_TRANSACTION_ABORTED, api.Code_INVALID_TRANSACTION_STATE, api.Code_UNKNOWN_TRANSACTIONAL_ID,
		api.Code_PRODUCER_FENCED, api.Code_OUT_OF_ORDER_SEQUENCE, api.Code_UNKNOWN_PRODUCER,
		api.Code_MEMBER_FENCED, api.Code_UNKNOWN_MEMBER, api.Code_POLL_OVERDUE:
		return true
	}
	return code.Retriable()
}
