package invoices

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

var topics = []simtest.Topic{{Name: "orders", Partitions: 2}, {Name: "invoices", Partitions: 2}}

func billsEveryOrder(biller Biller) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		c.Go("shop", shop)
		c.Go("biller", func(ctx context.Context, _ *client.Client) error {
			return biller.Run(ctx, kgo.SeedBrokers(c.Addresses()...), kgo.Dialer(simtest.Dialer(ctx)))
		})
		c.Wait("shop")
		c.Settle()
		billed := make(map[string]bool)
		for _, invoice := range c.Records("invoices") {
			billed[string(invoice.Key)] = true
		}
		for _, order := range c.Records("orders") {
			if !billed[string(order.Value)] {
				c.Fatalf("%s has no invoice", order.Value)
			}
		}
	}
}

// shop takes orders for 25 seconds.
func shop(ctx context.Context, c *client.Client) error {
	for i := range 50 {
		record := client.Record{Value: fmt.Append(nil, "order-", i)}
		if _, err := c.Produce(ctx, "orders", client.AnyPartition, record); err != nil {
			return err
		}
		time.Sleep(500 * time.Millisecond)
	}
	return nil
}

func TestFix(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seeds: 3}, billsEveryOrder(Biller{Send: SendAndWait}))
}

// To see the report: go test -run Bug -v
func TestBug(t *testing.T) {
	t.Parallel()
	failure := simtest.Find(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seeds: 100}, billsEveryOrder(Biller{Send: SendAndForget}))
	if failure == nil {
		t.Fatal("no seed finds the bug")
	}
	t.Log(failure.Report)
	if !strings.Contains(failure.Message, "has no invoice") {
		t.Errorf("this is another failure: %s", failure.Message)
	}
	// A run on franz-go may not repeat, and shrinking may then keep needless faults.
	if n := len(failure.Faults); n < 1 || n > 3 && failure.Repeated {
		t.Errorf("%d faults, want 1 to 3", n)
	}
}
