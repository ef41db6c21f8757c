// Package billing tests a right service on three Kafka clients. It needs reprise-sim test.
package billing

import (
	"context"
	"flag"
	"fmt"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

const (
	orders = 40
	// partitions is above 8, where the clients' maps begin to depend on hashes.
	partitions = 10
)

var seeds = flag.Uint64("seeds", 2, "the `number` of seeds for each client")

func (s service) billsEveryOrder(c *simtest.Cluster) {
	for _, name := range []string{"ann", "bob"} {
		c.Go(name, func(ctx context.Context, _ *client.Client) error {
			ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
			defer stop()
			return s(ctx, c.Addresses())
		})
	}
	for i := range orders {
		if _, err := c.Client().Produce(c.Context(), "orders", int32(i%partitions), client.Record{Value: fmt.Append(nil, i)}); err != nil {
			c.Fatalf("%v", err)
		}
		c.Sleep(500 * time.Millisecond)
	}
	c.Settle()
	billed := map[string]bool{}
	for _, invoice := range c.Records("invoices") {
		billed[string(invoice.Value)] = true
	}
	if len(billed) != orders {
		c.Fatalf("%d of %d orders are billed", len(billed), orders)
	}
}

func forEachSeed(t *testing.T, test func(*testing.T, simtest.Config, service)) {
	topics := []simtest.Topic{{Name: "orders", Partitions: partitions}, {Name: "invoices", Partitions: 2}}
	for name, s := range services {
		for i := range *seeds {
			t.Run(fmt.Sprint(name, "-", i+1), func(t *testing.T) {
				t.Parallel()
				test(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seed: i + 1, NoShrink: true}, s)
			})
		}
	}
}

func TestPasses(t *testing.T) {
	forEachSeed(t, func(t *testing.T, config simtest.Config, s service) { simtest.Run(t, config, s.billsEveryOrder) })
}

func TestRepeats(t *testing.T) {
	const done = "only a failure has a trace"
	forEachSeed(t, func(t *testing.T, config simtest.Config, s service) {
		f := simtest.Find(t, config, func(c *simtest.Cluster) {
			s.billsEveryOrder(c)
			c.Errorf(done)
		})
		if !f.Repeated || !strings.Contains(f.Message, done) {
			t.Error(f.Report)
		}
		fmt.Println("TRACE", t.Name(), f.Trace)
	})
}
