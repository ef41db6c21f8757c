package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
)

// Calls are cancelled while no node answers. Each must fail with a definite error, and must not
// take effect when the nodes answer again: the next record still gets offset 0.
func TestGivenUpStaysAway(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{})
	k.mute.Store(true)
	calls := map[string]func(context.Context) error{
		"produce": func(ctx context.Context) error { _, err := c.Produce(ctx, "t", 0, record("x")); return err },
		"async": func(ctx context.Context) error {
			p := c.ProduceAsync(ctx, client.Idempotent, "t", 0, record("x"))
			<-ctx.Done()
			_, err := p.Wait(context.Background())
			return err
		},
		"any partition": func(ctx context.Context) error {
			_, err := c.Produce(ctx, "t", client.AnyPartition, record("x"))
			return err
		},
		"create":       func(ctx context.Context) error { return c.CreateTopic(ctx, "new", client.TopicOptions{Partitions: 1}) },
		"delete":       func(ctx context.Context) error { return c.DeleteTopic(ctx, "t") },
		"delete group": func(ctx context.Context) error { return c.DeleteGroup(ctx, "g") },
	}
	for name, call := range calls {
		ctx, cancel := context.WithCancel(within(t, time.Minute))
		time.AfterFunc(20*time.Millisecond, cancel)
		err := call(ctx)
		var e *client.Error
		if !errors.As(err, &e) || !e.Definite || !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", name, err)
		}
	}
	k.mute.Store(false)
	if offset, err := c.Produce(within(t, time.Minute), "t", 0, record("y")); err != nil || offset != 0 {
		t.Errorf("offset %d, %v", offset, err)
	}
}
