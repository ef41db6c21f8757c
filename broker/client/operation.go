package client

import (
	"context"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// operation lets goroutines wait for an asynchronous call into the client core. The result is
// stored in the struct that embeds operation (the type production or the type pending).
type operation struct {
	client *Client
	// ctx bounds the operation; nil for no bound. Each wait for the result may have a context of
	// its own.
	ctx context.Context
	// answered is set when the result is there.
	answered signal
	// watched is the operation's entry in Client.contexts, which watches ctx for cancellation. Only
	// the driver's goroutine may use it.
	watched watched
}

// run calls start, which begins the operation in the core. If the context has already ended, run
// passes an error to done instead. Only the driver's goroutine may call run.
func (o *operation) run(start func(timeout env.Time, done func(core.Result)), done func(core.Result)) {
	if o.ctx.Err() != nil {
		done(core.Result{Err: api.Errorf(api.Code_NOT_LEADER, "given up before it began"), Definite: true})
		return
	}
	c := o.client
	start(c.timeout(o.ctx), done)
	o.watched = c.contexts.add(o.ctx, c.core.Latest())
}

// end stops watching the context, and wakes the goroutines that wait for the result. The caller
// must store the result first.
func (o *operation) end() {
	o.client.contexts.remove(o.watched)
	o.watched = watched{}
	o.answered.set()
}

// isDone reports whether the result is there.
func (o *operation) isDone() bool { return o.answered.isSet() }

// verdict is how long before the context's deadline an operation times out in the core, at most.
// So the caller still gets the core's error, which says whether the operation may have happened.
const verdict = 20 * time.Millisecond

// timeout returns the time limit for an operation in the core. It ends slightly before the deadline
// of ctx, so that the core's error still reaches the caller. It is never 0, because 0 selects the
// core's default.
func (c *Client) timeout(ctx context.Context) env.Time {
	deadline, ok := ctx.Deadline()
	if !ok {
		return duration(c.config.Timeout)
	}
	left := c.intake.clock.until(deadline)
	return max(1, duration(left-min(verdict, left/8)))
}

// lastWord is how long a call still waits for the core's answer after its context has ended.
// Usually the core answers at once.
const lastWord = time.Second

// await blocks until the result is ready, ctx ends, or the client stops. If the operation's own
// context, o.ctx, has ended, the core gets a grace period (lastWord) to deliver its result. await
// returns the context whose error the caller should report: o.ctx if that has ended, otherwise ctx.
func (o *operation) await(ctx context.Context) context.Context {
	if !o.isDone() {
		select {
		case <-o.answered.channel():
		case <-ctx.Done():
		case <-o.client.stopped:
		}
	}
	if o.ctx == nil || o.ctx.Err() == nil {
		return ctx
	}
	if !o.isDone() {
		select {
		case <-o.answered.channel():
		case <-time.After(lastWord):
		case <-o.client.stopped:
		}
	}
	return o.ctx
}

// closedResult is the result of an operation that did not reach the core before the client stopped.
func closedResult() core.Result {
	return core.Result{Err: api.Errorf(api.Code_SHUTTING_DOWN, "the client is closed"), Definite: true}
}
