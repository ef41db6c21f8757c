package client_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/histories"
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

// The checker accepts what compaction has removed, whoever has turned it on. It reports a lost last value.
func TestHistoryOfCompactedTopics(t *testing.T) {
	t.Parallel()
	cluster, h := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"altered": 1}}), &histories.History{}
	admin, ctx := connect(t, client.Config{Bootstrap: cluster.Bootstrap()}), within(t, time.Minute)
	c := connect(t, client.Config{Bootstrap: cluster.Bootstrap(), History: client.NewHistory(h.Append)})
	configs := map[string]string{"cleanup.policy": "compact", "max.compaction.lag.ms": "1", "delete.retention.ms": "0"}
	write := func(topic string, first histories.Value) error {
		var records []client.Record
		for i, key := range []string{"a", "b", "a", "b", "c"} {
			records = append(records, client.Record{Key: []byte(key), Value: histories.Payload(first+histories.Value(i), 20)})
		}
		records[3].Headers, records[3].Value = []client.Header{{Key: histories.PayloadHeader, Value: records[3].Value}}, nil
		_, err := c.ProduceMode(ctx, client.Idempotent, topic, 0, records...)
		return err
	}
	if err := errors.Join(
		admin.CreateTopic(ctx, "found", client.TopicOptions{Partitions: 1, Configs: configs}), write("found", 10),
		write("altered", 20), c.AlterTopic(ctx, "altered", client.TopicChange{Set: configs}),
	); err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"altered", "found"} {
		for left := 0; left != 2; time.Sleep(50 * time.Millisecond) {
			f, err := c.Fetch(ctx, topic, 0, 0, client.FetchOptions{})
			if left = len(f.Messages); err != nil {
				t.Fatal(err)
			}
		}
	}
	if got := verdicts(h); got != "" {
		t.Errorf("the checker says %s", got)
	}
	last := h.Events[len(h.Events)-1].Answer
	last.Records = last.Records[1:]
	if got := verdicts(h); !strings.Contains(got, "lost-write") {
		t.Errorf("without the last value of a key the checker says %q", got)
	}
}
