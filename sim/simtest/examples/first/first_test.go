package first

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// shop is the program under test.
func shop(ctx context.Context, c *client.Client) error {
	for i := range 20 {
		order := client.Record{Value: fmt.Append(nil, "order ", i)}
		if _, err := c.Produce(ctx, "orders", client.AnyPartition, order); err != nil {
			return err
		}
		time.Sleep(time.Second) // virtual time
	}
	return nil
}

func TestShop(t *testing.T) {
	config := simtest.Config{
		Topics: []simtest.Topic{{Name: "orders", Partitions: 2}},
		Faults: simtest.NodeFaults,
		Seeds:  5,
	}
	simtest.Run(t, config, func(c *simtest.Cluster) {
		c.Go("shop", shop)
		c.Wait("shop")
		c.Settle()
		if n := len(c.Records("orders")); n != 20 {
			c.Errorf("the topic has %d orders, want 20", n)
		}
	})
}
