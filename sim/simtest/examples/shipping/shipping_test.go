package shipping

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

var topics = []simtest.Topic{{Name: "orders", Partitions: 2}}

func shipsEveryOrder(worker Worker) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		worker.Carrier, worker.Logf = &Carrier{}, c.Logf
		c.Go("shop", shop)
		c.Go("worker", worker.Run)
		c.Wait("shop")
		c.Settle()
		for _, order := range c.Records("orders") {
			if !worker.Carrier.Has(string(order.Value)) {
				c.Fatalf("%s was never shipped", order.Value)
			}
		}
	}
}

// shop takes orders for 20 seconds.
func shop(ctx context.Context, c *client.Client) error {
	for i := range 20 {
		record := client.Record{Value: fmt.Append(nil, "order-", i)}
		if _, err := c.Produce(ctx, "orders", client.AnyPartition, record); err != nil {
			return err
		}
		time.Sleep(time.Second)
	}
	return nil
}

func TestFix(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seeds: 3}, shipsEveryOrder(Worker{}))
}

// To see the report: go test -run Bug -v
func TestBug(t *testing.T) {
	t.Parallel()
	failure := simtest.Find(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seeds: 100}, shipsEveryOrder(Worker{CommitFirst: true}))
	if failure == nil {
		t.Fatal("no seed finds the bug")
	}
	t.Log(failure.Report)
	if !strings.Contains(failure.Message, "was never shipped") {
		t.Errorf("this is another failure: %s", failure.Message)
	}
	if n := len(failure.Faults); n < 1 || n > 3 || !failure.Repeated {
		t.Errorf("%d faults, repeated: %t; want 1 to 3, and true", n, failure.Repeated)
	}
}
