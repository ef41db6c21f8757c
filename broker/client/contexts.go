package client

import (
	"context"

	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/client/hosted"
)

// contexts cancels operations when their contexts end. Operations with the same context share one
// call of context.AfterFunc (a watch), because that call costs more than encoding a record. Only
// the driver's goroutine may use this type.
type contexts struct {
	scheduler hosted.Scheduler
	// watches groups the pending operations by the Done channel of their context. An entry is
	// deleted when its last operation completes.
	watches map[<-chan struct{}]*watch
}

// A watch holds the pending operations of one context, to cancel them when the context ends.
type watch struct {
	done       <-chan struct{}
	stop       func() bool
	operations table[core.Operation]
}

// watched is the handle that contexts.add returns for an operation and contexts.remove takes to
// unregister it. The zero value means that the operation was not registered.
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
	w.stop = c.scheduler.PostWhenDone(ctx, w.giveUp)
	return w
}

// remove unregisters a completed operation, so that its context no longer cancels it.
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

// close unregisters all context.AfterFunc callbacks, so that no context keeps the client in memory.
// The driver must have stopped.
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
