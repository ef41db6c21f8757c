package client_test

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/broker/client"
)

// This example produces records asynchronously. A callback reports whether each one was stored.
func Example_produceWithCallback() {
	withOrders(produceWithCallback)
	// Unordered output:
	// safe: 2 books
	// safe: 1 pen
}

func produceWithCallback(ctx context.Context, bootstrap []string) error {
	c, err := client.New(client.Config{Bootstrap: bootstrap})
	if err != nil {
		return err
	}
	for _, order := range []string{"2 books", "1 pen"} {
		c.ProduceFunc(ctx, "orders", client.Record{Value: []byte(order)}, func(a client.Appended) {
			if a.Err != nil {
				fmt.Println("failed:", order, a.Err)
				return
			}
			fmt.Println("safe:", order)
		})
	}
	return c.Close(ctx) // waits for the last callback
}
