// Package invoices is an example for simtest, on the Kafka client franz-go. Its bug is a write whose
// result nobody waits for.
//
// A biller reads orders and writes an invoice for each. The package imports nothing of Reprise: its
// test only passes it a dialer.
//
// This package is not a stable API.
package invoices

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Biller writes an invoice for each order, at least once.
type Biller struct {
	// Send is SendAndWait or SendAndForget.
	Send func(context.Context, *kgo.Client, []*kgo.Record) error
}

// SendAndForget is the bug: Produce only buffers a record, so the commit can overtake it.
func SendAndForget(ctx context.Context, c *kgo.Client, invoices []*kgo.Record) error {
	for _, invoice := range invoices {
		c.Produce(ctx, invoice, nil)
	}
	return nil
}

// SendAndWait is the fix: it returns when the cluster has the invoices.
func SendAndWait(ctx context.Context, c *kgo.Client, invoices []*kgo.Record) error {
	return c.ProduceSync(ctx, invoices...).FirstErr()
}

// Run bills orders until ctx ends. The options say how to reach the cluster.
func (b Biller) Run(ctx context.Context, options ...kgo.Opt) error {
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.WithContext(ctx), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(6 * time.Second), kgo.HeartbeatInterval(2 * time.Second),
	}, options...)...)
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	// The first writes would wait for this id on a mutex, which stops virtual time. With
	// reprise-sim test, a program needs no such care.
	if _, _, err := c.ProducerID(ctx); err != nil {
		return err
	}
	for ctx.Err() == nil {
		if err := b.bill(ctx, c, c.PollFetches(ctx).Records()); err != nil {
			return err
		}
		c.AllowRebalance()
	}
	return ctx.Err()
}

func (b Biller) bill(ctx context.Context, c *kgo.Client, orders []*kgo.Record) error {
	if len(orders) == 0 {
		return nil // the poll has only errors, from which the client recovers by itself
	}
	var invoices []*kgo.Record
	for _, order := range orders {
		invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: order.Value})
	}
	if err := b.Send(ctx, c, invoices); err != nil {
		return err
	}
	return c.CommitRecords(ctx, orders...)
}
