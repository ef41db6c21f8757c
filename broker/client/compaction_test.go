package client_test

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// A compacted topic refuses records without a key. Those that share their batches or follow them are
// appended once and in order. An empty key is a key, and an empty value is no tombstone.
func TestKeylessRecordsFailAlone(t *testing.T) {
	cluster := embed.Run(t, embed.Config{Nodes: 1})
	c, ctx := connect(t, client.Config{Bootstrap: cluster.Bootstrap()}), within(t, time.Minute)
	for _, mode := range []client.Mode{client.Idempotent, client.Plain} {
		topic := fmt.Sprintf("t%d", mode)
		if err := c.CreateTopic(ctx, topic, client.TopicOptions{Partitions: 1, Configs: map[string]string{"cleanup.policy": "compact"}}); err != nil {
			t.Fatal(err)
		}
		var sent, want, got []client.Record
		var results []*client.Produced
		for i := range 60 {
			r := client.Record{Key: [][]byte{nil, {}, fmt.Append(nil, i)}[i%3], Value: [][]byte{nil, {}, {1}, make([]byte, 30_000)}[i%4]}
			sent, results = append(sent, r), append(results, c.ProduceAsync(ctx, mode, topic, 0, r))
		}
		for i, r := range sent {
			switch _, err := results[i].Wait(ctx); {
			case r.Key != nil && err == nil:
				want = append(want, r)
			case r.Key != nil || !errors.Is(err, &client.Error{Code: client.CodeInvalidRecord}):
				t.Fatalf("mode %v, record %d: %v", mode, i, err)
			}
		}
		for r, err := range c.Read(ctx, topic, client.ReadOptions{UntilEnd: true}) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, client.Record{Key: r.Key, Value: r.Value})
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("mode %v: the %d records that were read differ from the %d acknowledged ones", mode, len(got), len(want))
		}
	}
}
