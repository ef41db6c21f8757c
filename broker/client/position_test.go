package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// readThenReplace makes a topic of ten records, and calls the function read with a client. Then the
// topic is deleted and created again with ten other records.
func readThenReplace(t *testing.T, read func(context.Context, *client.Client)) (context.Context, *client.Client) {
	k := newCluster(t)
	reader, other := k.client(client.Config{}), k.client(client.Config{})
	ctx := within(t, 60*time.Second)
	fill := func(name string) {
		for i := range 10 {
			r := record(fmt.Sprint(name, i))
			r.Timestamp = api.Milliseconds(i + 1)
			if _, err := other.Produce(ctx, "t", 0, r); err != nil {
				t.Fatal(err)
			}
		}
	}
	fill("old")
	read(ctx, reader)
	k.recreate("t", 3)
	fill("new")
	return ctx, reader
}

// The topic of a consumer is deleted and created again. The consumer reports that once and
// continues at the start of the new topic, no matter where it was.
func TestConsumerOfAReplacedTopic(t *testing.T) {
	for name, begin := range map[string]func(context.Context, *client.Client) *client.Consumer{
		"reading": func(ctx context.Context, c *client.Client) *client.Consumer {
			k := c.Consume("t", 0, client.Earliest)
			for range 5 {
				if _, err := k.Next(ctx); err != nil {
					t.Fatal(err)
				}
			}
			return k
		},
		"moved": func(ctx context.Context, c *client.Client) *client.Consumer {
			k := c.Consume("t", 0, client.Earliest)
			if _, err := k.Next(ctx); err != nil {
				t.Fatal(err)
			}
			k.SeekTo(7)
			return k
		},
		"at a time": func(ctx context.Context, c *client.Client) *client.Consumer {
			offset, _, _, err := c.OffsetAtTime(ctx, "t", 0, 5)
			if err != nil || offset == 0 {
				t.Fatal(offset, err)
			}
			return c.Consume("t", 0, offset)
		},
		"restarted": func(ctx context.Context, c *client.Client) *client.Consumer {
			k := c.Consume("t", 0, client.Earliest)
			if _, err := k.Next(ctx); err != nil {
				t.Fatal(err)
			}
			again := c.Consume("t", 0, client.Latest)
			again.SeekToPosition(k.Position())
			return again
		},
	} {
		var k *client.Consumer
		ctx, _ := readThenReplace(t, func(ctx context.Context, c *client.Client) { k = begin(ctx, c) })
		var err error
		for said := 0; ; said++ {
			var m client.Message
			if m, err = k.Next(ctx); err != nil && said == 0 {
				if !errors.Is(err, client.ErrTopicReplaced) || !errors.Is(err, client.ErrUnknownTopic) {
					t.Errorf("%s: %v", name, err)
				}
				continue
			}
			if name != "reading" && said == 0 {
				t.Errorf("%s: goes on at %q without a word", name, m.Value)
			}
			if err != nil || string(m.Value) == "new0" {
				break
			}
			if said == 0 && m.Offset >= 5 && string(m.Value[:3]) == "old" {
				said-- // a prefetched record of the old topic; the error is still to come
				continue
			}
			t.Fatalf("%s: after %d errors it goes on at %q", name, said, m.Value)
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A topic is deleted and created again. The client refuses an old offset once. If the program
// repeats the call, the client uses the offset in the new topic. But if the program names the old
// topic's id, the client refuses the offset every time.
func TestOffsetsOfAReplacedTopic(t *testing.T) {
	var was client.Fetched
	ctx, c := readThenReplace(t, func(ctx context.Context, c *client.Client) {
		var err error
		if was, err = c.Fetch(ctx, "t", 0, 0, client.FetchOptions{}); err != nil {
			t.Fatal(err)
		}
	})
	if _, err := c.DeleteRecords(ctx, "t", 0, 5); !errors.Is(err, client.ErrTopicReplaced) {
		t.Errorf("delete: %v", err)
	}
	for range 2 {
		if _, err := c.Fetch(ctx, "t", 0, 5, client.FetchOptions{Topic: was.Topic}); !errors.Is(err, client.ErrTopicReplaced) {
			t.Errorf("fetch of the former topic: %v", err)
		}
	}
	if got, err := c.Fetch(ctx, "t", 0, 5, client.FetchOptions{}); err != nil || len(got.Messages) != 5 || got.Topic == was.Topic {
		t.Errorf("once it was said: %+v, %v", got, err)
	}
}

// Programs use time.Time to search by time, and to read the timestamps of records.
func TestTimes(t *testing.T) {
	cluster := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"t": 1}})
	c := connect(t, client.Config{Bootstrap: cluster.Bootstrap()})
	ctx := within(t, time.Minute)
	noon := time.Date(2026, 5, 1, 12, 0, 0, 700, time.UTC)
	for hour := range 3 {
		r := client.Record{Value: []byte("v"), Timestamp: client.Stamp(noon.Add(time.Duration(hour) * time.Hour))}
		if _, err := c.Produce(ctx, "t", 0, r); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		since time.Time
		want  int64
	}{{time.Time{}, 0}, {noon, 0}, {noon.Add(time.Minute), 1}, {noon.Add(2 * time.Hour), 2}, {noon.Add(3 * time.Hour), 3}} {
		if offset, err := c.OffsetSince(ctx, "t", 0, test.since); err != nil || offset != test.want {
			t.Errorf("since %v: offset %d, not %d, %v", test.since, offset, test.want, err)
		}
	}
	m, err := c.Consume("t", 0, 1).Next(ctx)
	if want := noon.Add(time.Hour).Truncate(time.Millisecond); err != nil || !m.Timestamp.Time().Equal(want) {
		t.Errorf("the record is of %v, not %v, %v", m.Timestamp.Time(), want, err)
	}
}
