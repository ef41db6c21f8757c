package client

import (
	"context"

	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// request is an operation to run, other than a produce.
type request struct {
	// op describes the operation in errors.
	op string
	// start begins the operation in the core.
	start func(timeout env.Time, done func(core.Result))
	// call describes the operation for Config.History; nil if such operations are not recorded.
	call func() histories.Call
}

// pending is a request in flight.
type pending struct {
	operation
	op     string
	result core.Result
}

// do runs a request and waits for its result.
func (c *Client) do(ctx context.Context, q request) (core.Result, error) {
	p, err := c.begin(ctx, q)
	if err != nil {
		return core.Result{}, err
	}
	return p.wait(ctx)
}

// begin starts a request in the core.
func (c *Client) begin(ctx context.Context, q request) (*pending, error) {
	c.scheduler.Called()
	if err := ctx.Err(); err != nil {
		return nil, neverBegunError(q.op, err)
	}
	if c.budget.isClosed() {
		return nil, neverBegunError(q.op, ErrClosed)
	}
	p := &pending{client: c, ctx: ctx, op: q.op}
	event := c.config.History.invoke(q.call, nil)
	done := func(r core.Result) {
		event.end(r)
		p.result = r
		p.end()
		c.scheduler.Yield()
	}
	if !c.driver.Post(func() { p.run(q.start, done) }) {
		event.end(closedResult())
		return nil, neverBegunError(q.op, ErrClosed)
	}
	return p, nil
}

// wait waits for the request's result. If ctx ends first, the outcome is unknown: the request keeps
// running until the context with which it was started ends.
func (p *pending) wait(ctx context.Context) (core.Result, error) {
	ctx = p.await(ctx)
	// Return the result if it has arrived, even if a context has ended or the client was closed.
	if p.isDone() {
		return p.result, errorOf(p.op, ctx, p.result)
	}
	return core.Result{}, unansweredError(p.op, ctx)
}
