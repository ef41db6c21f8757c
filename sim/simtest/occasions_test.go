package simtest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// connector returns a body whose process writes its status, waits, and then copies 100 rows. It saves no position.
func connector(warmUp time.Duration) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		c.Go("connector", func(ctx context.Context, k *client.Client) error {
			_, err := k.Produce(ctx, "status", 0, client.Record{Value: []byte("starting")})
			pause := warmUp
			for row := 0; row < 100 && err == nil; row++ {
				select {
				case <-time.After(pause):
				case <-ctx.Done():
				}
				_, err = k.Produce(ctx, "rows", 0, client.Record{Key: fmt.Append(nil, row)})
				pause = 50 * time.Millisecond
			}
			return err
		})
		c.Wait()
	}
}

func copying(faults ...simtest.Fault) simtest.Config {
	return simtest.Config{
		Nodes: 1, Seeds: 1, NoShrink: true, Schedule: faults,
		Topics: []simtest.Topic{{Name: "status"}, {Name: "rows"}}, Expect: []string{"rows: once"},
	}
}

func TestFaultsWaitForTheTopicsOfTheRules(t *testing.T) {
	t.Parallel()
	kill := simtest.Fault{Kind: simtest.Kill, FromWork: true, At: time.Second, For: time.Second}
	if f := simtest.Find(t, copying(kill), connector(40*time.Second)); f == nil || f.Name != "double-result" {
		t.Errorf("the kill has not hit the rows: %+v", f)
	}
}
