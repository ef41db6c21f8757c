// Package shipping is an example for simtest. Its bug is a commit before the work is done.
//
// A worker reads orders and books a parcel for each. If it commits first and then dies, its
// successor starts after orders that nobody has shipped.
//
// This package is not a stable API.
package shipping

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
)

// Worker ships orders.
type Worker struct {
	Carrier *Carrier
	Logf    func(format string, args ...any)
	// CommitFirst switches the bug on.
	CommitFirst bool
}

// Run ships orders until ctx ends.
func (w Worker) Run(ctx context.Context, c *client.Client) error {
	s, err := c.Subscribe(ctx, client.SubscribeOptions{Group: "shipping", Topics: []string{"orders"}})
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	handle := w.shipThenCommit
	if w.CommitFirst {
		handle = w.commitThenShip
	}
	for {
		orders, err := s.Poll(ctx)
		if err != nil {
			return err
		}
		if err := handle(ctx, s, orders); err != nil {
			return err
		}
	}
}

// commitThenShip is the bug: a crash between the two steps loses the orders.
func (w Worker) commitThenShip(ctx context.Context, s *client.Subscription, orders []client.GroupRecord) error {
	s.Done()
	if err := s.Commit(ctx); err != nil {
		return err
	}
	return w.ship(ctx, orders)
}

// shipThenCommit is the fix: after a crash between the two steps, the orders are delivered again.
func (w Worker) shipThenCommit(ctx context.Context, s *client.Subscription, orders []client.GroupRecord) error {
	if err := w.ship(ctx, orders); err != nil {
		return err
	}
	s.Done()
	return s.Commit(ctx)
}

func (w Worker) ship(ctx context.Context, orders []client.GroupRecord) error {
	for _, r := range orders {
		order := string(r.Value)
		if err := w.Carrier.Book(ctx, order); err != nil {
			return err
		}
		w.Logf("shipped %s", order)
	}
	return nil
}

// Carrier stands for the API of a parcel service. The zero value has no parcels.
type Carrier struct {
	parcels sync.Map // by order
}

// Book books the parcel of an order, unless it has one. Like a remote call, it takes time and
// stops when ctx ends.
func (c *Carrier) Book(ctx context.Context, order string) error {
	select {
	case <-time.After(50 * time.Millisecond):
		c.parcels.Store(order, true)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Has reports whether an order has a parcel.
func (c *Carrier) Has(order string) bool {
	_, ok := c.parcels.Load(order)
	return ok
}
