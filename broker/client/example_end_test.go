package client_test

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
)

// On a signal a worker finishes its records, commits them and leaves its group. The other members
// then take over its partitions immediately.
func Example_orderlyEnd() {
	withOrders(func(ctx context.Context, bootstrap []string) error {
		if err := produceWithKey(ctx, bootstrap); err != nil {
			return err
		}
		ctx, stop := context.WithCancel(ctx)
		return workUntilSignal(ctx, bootstrap, func(order []byte) {
			fmt.Printf("the last order: %s\n", order)
			stop() // as a signal does
		})
	})
	// Output:
	// the order has offset 0
	// the last order: 2 books
}

func workUntilSignal(ctx context.Context, bootstrap []string, handle func(order []byte)) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	s, err := client.Subscribe(ctx, client.Config{Bootstrap: bootstrap}, client.SubscribeOptions{
		Group: "packing", Topics: []string{"orders"}, AutoCommit: 5 * time.Second,
	})
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	for {
		records, err := s.Poll(ctx)
		if err != nil && ctx.Err() != nil {
			s.Done()
			return s.Commit(context.WithoutCancel(ctx))
		}
		if err != nil {
			return err
		}
		for _, r := range records {
			handle(r.Value)
		}
	}
}
