package client

import (
	"context"

	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/osenv"
)

// contexts cancels operations when their contexts end. Operations with the same context share one
// call of context.AfterFunc (a watch), because that call costs more than encoding a record. Only
// the driver's goroutine may use this type.
type contexts struct {
	driver *osenv.Driver
	// watches maps a context's Done channel to its watch. Each watch has at least one operation.
	watches map[<-chan struct{}]*watch
}

// watch has the unanswered operations of one context.
type watch struct {
	done       <-chan struct{}
	stop       func() bool
	operations table[core.Operation]
}

// watched says in which watch and slot an operation is registered, so that it can be removed. The
// zero value means that the operation is not watched.
type watched struct {
	watch *watch
	slot  int
}

// add watches the context of an operation. The operation is nil if the core has refused it.
func (c *contexts) add(ctx context.Context, o core.Operation) watched {
	done := ctx.Done()
	if done == nil || o == nil {
		return watched{}
	}
	w := c.watches[done]
	if w == nil {
		w = c.newWatch(ctx)
		c.watches[done] = w
	}
	return watched{w, w.operations.add(o)}
}

func (c *contexts) newWatch(ctx context.Context) *watch {
	w := &watch{done: ctx.Done()}
	w.stop = context.AfterFunc(ctx, func() { c.driver.Post(w.giveUp) })
	return w
}

// remove forgets an operation that has its result.
func (c *contexts) remove(o watched) {
	w := o.watch
	if w == nil {
		return
	}
	w.operations.remove(o.slot)
	if w.operations.size() == 0 {
		w.stop()
		delete(c.watches, w.done)
	}
}

// close ends all watches, so that no context keeps the client in memory. The driver must have
// stopped.
func (c *contexts) close() {
	for _, w := range c.watches {
		w.stop()
	}
}

// giveUp cancels the operations of a context that has ended. The core completes each at once, with
// an error that says whether it may have taken effect.
func (w *watch) giveUp() {
	for _, o := range w.operations.members() {
		o.GiveUp()
	}
}
