package client_test

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/broker/client"
)

// One call appends records with many keys, and waits until all are acknowledged.
func Example_produceBatch() {
	withOrders(produceBatch)
	// Output: 100 orders are safe
}

func produceBatch(ctx context.Context, bootstrap []string) error {
	c, err := client.New(client.Config{Bootstrap: bootstrap})
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	var orders []client.Record
	for i := range 100 {
		orders = append(orders, client.Record{Key: fmt.Append(nil, "customer ", i%10), Value: []byte("a book")})
	}
	if _, err := c.ProduceAll(ctx, "orders", orders...); err != nil {
		return err
	}
	fmt.Println(len(orders), "orders are safe")
	return nil
}
