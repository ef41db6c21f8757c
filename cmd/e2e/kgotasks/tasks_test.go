// Package kgotasks reimplements the examples of Reprise's Go client with the Kafka client franz-go,
// so that the manual can compare how many lines each client needs. Each function does the same as
// the example of the same name in broker/client/example_*_test.go, and handles errors in the same
// way.
package kgotasks

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/plugin/kprom"
	"github.com/twmb/franz-go/plugin/kslog"
)

func produceWithKey(ctx context.Context, brokers []string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	if err != nil {
		return err
	}
	defer c.Close()
	order, err := c.ProduceSync(ctx, &kgo.Record{Topic: "orders", Key: []byte("alice"), Value: []byte("2 books")}).First()
	if err != nil {
		return err
	}
	fmt.Println("the order has offset", order.Offset)
	return nil
}

func produceBatch(ctx context.Context, brokers []string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	if err != nil {
		return err
	}
	defer c.Close()
	var orders []*kgo.Record
	for i := range 100 {
		orders = append(orders, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, "customer ", i%10), Value: []byte("a book")})
	}
	if err := c.ProduceSync(ctx, orders...).FirstErr(); err != nil {
		return err
	}
	fmt.Println(len(orders), "orders are safe")
	return nil
}

func produceWithCallback(ctx context.Context, brokers []string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	if err != nil {
		return err
	}
	defer c.Close()
	for _, order := range []string{"2 books", "1 pen"} {
		c.Produce(ctx, &kgo.Record{Topic: "orders", Value: []byte(order)}, func(_ *kgo.Record, err error) {
			if err != nil {
				fmt.Println("failed:", order, err)
				return
			}
			fmt.Println("safe:", order)
		})
	}
	return c.Flush(ctx) // returns after the last callback has run
}

func readTopic(ctx context.Context, brokers []string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumeTopics("orders"))
	if err != nil {
		return err
	}
	defer c.Close()
	starts, err := kadm.NewClient(c).ListStartOffsets(ctx, "orders")
	if err != nil {
		return err
	}
	ends, err := kadm.NewClient(c).ListEndOffsets(ctx, "orders")
	if err != nil {
		return err
	}
	orders, all := 0, int64(0)
	ends.Each(func(end kadm.ListedOffset) { all += end.Offset - starts["orders"][end.Partition].Offset })
	for int64(orders) < all {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset < ends["orders"][r.Partition].Offset {
				orders++
			}
		})
	}
	fmt.Println(orders, "orders are there")
	return nil
}

func consumeInGroup(ctx context.Context, brokers []string, bill func(order []byte) error) error {
	c, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, p map[string][]int32) { log.Println("bills orders of", p) }),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, p map[string][]int32) { log.Println("gives up", p) }),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, p map[string][]int32) { log.Println("has lost", p) }),
	)
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	for {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, r := range fetches.Records() {
			if err := bill(r.Value); err != nil {
				return err
			}
		}
		if err := c.CommitUncommittedOffsets(ctx); err != nil {
			return err
		}
		c.AllowRebalance()
	}
}

func readSince(ctx context.Context, brokers []string, since time.Time) error {
	c, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.ConsumeTopics("orders"),
		kgo.ConsumeStartOffset(kgo.NewOffset().AfterMilli(since.UnixMilli())),
	)
	if err != nil {
		return err
	}
	defer c.Close()
	fetches := c.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return err
	}
	fmt.Printf("the first order of the last hour: %s\n", fetches.Records()[0].Value)
	return nil
}

func headers(ctx context.Context, brokers []string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumeTopics("orders"))
	if err != nil {
		return err
	}
	defer c.Close()
	order := &kgo.Record{Topic: "orders", Value: []byte("2 books"), Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("4711")}}}
	if err := c.ProduceSync(ctx, order).FirstErr(); err != nil {
		return err
	}
	fetches := c.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return err
	}
	for _, h := range fetches.Records()[0].Headers {
		fmt.Printf("%s: %s\n", h.Key, h.Value)
	}
	return nil
}

func workUntilSignal(ctx context.Context, brokers []string, handle func(order []byte)) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.ConsumerGroup("packing"),
		kgo.ConsumeTopics("orders"),
		kgo.BlockRebalanceOnPoll(),
	)
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	for {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			return c.CommitUncommittedOffsets(context.WithoutCancel(ctx))
		}
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) { handle(r.Value) })
		c.AllowRebalance()
	}
}

func connectWithMetrics(brokers []string) (*kgo.Client, error) {
	metrics := kprom.NewMetrics("shop")
	http.Handle("/metrics", metrics.Handler())
	return kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.WithLogger(kslog.New(slog.Default())),
		kgo.WithHooks(metrics),
	)
}

// Each franz-go example in this file must work against a fake Kafka cluster.
func TestTasks(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(4, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	brokers := cluster.ListenAddrs()
	for name, task := range map[string]func(context.Context, []string) error{
		"produceWithKey": produceWithKey, "produceBatch": produceBatch, "produceWithCallback": produceWithCallback, "headers": headers,
	} {
		if err := task(t.Context(), brokers); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := errors.Join(readTopic(t.Context(), brokers), readSince(t.Context(), brokers, time.Now().Add(-time.Hour))); err != nil {
		t.Error(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	if err := consumeInGroup(ctx, brokers, func([]byte) error { stop(); return nil }); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	ctx, stop = context.WithCancel(t.Context())
	if err := workUntilSignal(ctx, brokers, func([]byte) { stop() }); err != nil {
		t.Error(err)
	}
	c, err := connectWithMetrics(brokers)
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
}

func TestProduceWithKey(t *testing.T) { testProduceWithKey(t) }

func testProduceWithKey(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(4, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	if err := produceWithKey(t.Context(), cluster.ListenAddrs()); err != nil {
		t.Fatal(err)
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fetches := c.PollRecords(t.Context(), 1)
	if err := fetches.Err(); err != nil {
		t.Fatal(err)
	}
	if order := fetches.Records()[0]; string(order.Value) != "2 books" {
		t.Errorf("the order is %q", order.Value)
	}
}
