package client_test

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/broker/client"
)

// An order gets exactly one invoice, because the invoice and the group's offset commit together.
func ExampleTransactor_Transact() {
	withOrders(func(ctx context.Context, bootstrap []string) error {
		c, err := client.New(client.Config{Bootstrap: bootstrap})
		if err != nil {
			return err
		}
		defer c.Close(ctx)
		if err := c.CreateTopic(ctx, "invoices", client.TopicOptions{Partitions: 1}); err != nil {
			return err
		}
		if _, err := c.Produce(ctx, "orders", 0, client.Record{Value: []byte("2 books")}); err != nil {
			return err
		}
		if err := writeInvoices(ctx, c); err != nil {
			return err
		}
		invoice, err := c.Consume("invoices", 0, client.Earliest).Next(ctx)
		fmt.Printf("%s\n", invoice.Value)
		return err
	})
	// Output: invoice for 2 books
}

func writeInvoices(ctx context.Context, c *client.Client) error {
	t, err := c.Transactor(ctx, "billing-1")
	if err != nil {
		return err
	}
	s, err := c.Subscribe(ctx, client.SubscribeOptions{Group: "billing", Topics: []string{"orders"}})
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	for {
		err := t.Transact(ctx, func(tx *client.Tx) error {
			orders, err := tx.Poll(ctx, s)
			for _, order := range orders {
				tx.Produce("invoices", client.Record{Key: order.Key, Value: fmt.Appendf(nil, "invoice for %s", order.Value)})
			}
			return err // nil commits
		})
		if !client.IsTransient(err) {
			return err
		}
	}
}
