package client_test

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// The calls that share a batch with a record over max.decompressed.message.bytes succeed in order, with or without a key.
func TestLargeRecordsFailAlone(t *testing.T) {
	cluster, ctx := embed.Run(t, embed.Config{Nodes: 1}), within(t, time.Minute)
	c := connect(t, client.Config{Bootstrap: cluster.Bootstrap(), Compression: batch.Gzip, Linger: 50 * time.Millisecond})
	if err := c.CreateTopic(ctx, "t", client.TopicOptions{Partitions: 1, Configs: map[string]string{"max.decompressed.message.bytes": "1000"}}); err != nil {
		t.Fatal(err)
	}
	sizes := []int{10, 10, 2000, 10, 10, 2000, 10, 10}
	var results []*client.Produced
	for i, size := range sizes {
		r := client.Record{Key: [][]byte{nil, {1}}[i%2], Value: make([]byte, size)}
		results = append(results, c.ProduceAsync(ctx, client.Idempotent, "t", 0, r))
	}
	next := 0
	for i, size := range sizes {
		switch offset, err := results[i].Wait(ctx); {
		case size < 1000 && err == nil && int(offset) == next:
			next++
		case size < 1000 || !errors.Is(err, &client.Error{Code: client.CodeInvalidRecord}):
			t.Errorf("record %d of %d bytes: offset %d, error %v", i, size, offset, err)
		}
	}
}
