package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// A program updates and deletes keys in transactions. Readers of both protocols get the compacted
// topic, and the run's history must pass.
func TestCompactedTopic(t *testing.T) {
	t.Parallel()
	topic := simtest.Topic{Name: "jobs", Configs: map[string]string{
		"cleanup.policy": "compact", "max.compaction.lag.ms": "500", "delete.retention.ms": "1000", "min.cleanable.dirty.ratio": "0.1",
	}}
	simtest.Run(t, simtest.Config{Topics: []simtest.Topic{topic}, Seed: 1}, func(c *simtest.Cluster) {
		c.Go("writer", updateJobs)
		c.Wait()
		c.Records("jobs")
		time.Sleep(10 * time.Second)
		got := map[string]string{}
		for _, r := range c.Records("jobs") {
			got[string(r.Key)] += string(r.Value)
		}
		if want := map[string]string{"1": "17", "2": "18", "3": "19"}; !maps.Equal(got, want) || countJobs(c, kgo.ReadUncommitted()) != len(want) {
			c.Errorf("the topic has %v, want %v for both clients", got, want)
		}
	})
}

// updateJobs writes four keys in turn, aborts some updates, and at last deletes key 0.
func updateJobs(ctx context.Context, k *client.Client) error {
	t, err := k.Transactor(ctx, "w")
	if err != nil {
		return err
	}
	for i := range 20 {
		record, result := client.Record{Key: fmt.Append(nil, i%4), Value: fmt.Append(nil, i)}, error(nil)
		if i%5 == 0 {
			result = errors.ErrUnsupported
		} else if i == 16 {
			record.Value = nil
		}
		if err := t.Transact(ctx, func(tx *client.Tx) error {
			_, err := tx.Produce("jobs", record).Wait(ctx)
			return errors.Join(err, result)
		}); !errors.Is(err, result) {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
	return nil
}
