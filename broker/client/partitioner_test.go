package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

// A record with a key goes to the partition that Kafka's clients choose. The large numbers are the
// murmur2 hashes of the keys. Records without a key are spread over all partitions.
func TestPartitioner(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{})
	ctx := within(t, time.Minute)
	for key, want := range map[string]int{"21": 0x7fffffff & -973932308 % 3, "foobar": 0x7fffffff & -790332482 % 3, "abc": 479470107 % 3} {
		before := k.end("t", want)
		if _, err := c.Produce(ctx, "t", client.AnyPartition, client.Record{Key: []byte(key), Value: []byte("v")}); err != nil {
			t.Fatal(err)
		}
		if k.end("t", want) != before+1 {
			t.Errorf("key %q did not go to partition %d", key, want)
		}
	}
	big := bytes.Repeat([]byte("x"), 10<<10)
	for range 60 {
		if _, err := c.Produce(ctx, "t", client.AnyPartition, client.Record{Value: big}); err != nil {
			t.Fatal(err)
		}
	}
	for p := range 3 {
		if n := k.end("t", p); n < 5 {
			t.Errorf("partition %d has %d records", p, n)
		}
	}
}

// A topic of 8 partitions is re-created with 1. At most one produce may fail, because the first
// error makes the client look up the partition count again.
func TestPartitionsAreFewer(t *testing.T) {
	k := newCluster(t)
	k.create("orders", 8)
	c := k.client(client.Config{})
	produce := func(i int) error {
		_, err := c.Produce(within(t, time.Minute), "orders", client.AnyPartition, client.Record{Key: fmt.Append(nil, i)})
		return err
	}
	if err := produce(0); err != nil {
		t.Fatal(err)
	}
	k.recreate("orders", 1)
	failed := 0
	for i := range 20 {
		if produce(i) != nil {
			failed++
		}
	}
	if failed > 1 {
		t.Errorf("%d of 20 records fail", failed)
	}
}

// If the client cannot find out the number of partitions, it cannot choose a partition. The record
// is then definitely not appended.
func TestPartitionsUnknown(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{})
	k.mute.Store(true)
	_, err := c.Produce(within(t, 200*time.Millisecond), "t", client.AnyPartition, record("x"))
	var e *client.Error
	if !errors.As(err, &e) || !e.Definite || e.Op != "produce to t" || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
}

// When the cached number of partitions is too old, the client asks for it again. It uses the old
// number until the answer arrives.
func TestPartitionsAge(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{})
	ctx := within(t, time.Minute)
	keyed := func(i int) client.Record { return client.Record{Key: fmt.Append(nil, i)} }
	if _, err := c.Produce(ctx, "t", client.AnyPartition, keyed(0)); err != nil {
		t.Fatal(err)
	}
	k.ignore(func(q *api.Request) bool { return q.GetMetadata() != nil })
	c.AgeSpreads()
	for i := range 10 {
		if _, err := c.Produce(within(t, time.Minute), "t", client.AnyPartition, keyed(i)); err != nil {
			t.Errorf("while nobody tells how many partitions there are: %v", err)
		}
	}
	k.ignore(nil)
	k.recreate("t", 6)
	c.AgeSpreads()
	for i, added := 0, 0; added == 0; i++ {
		if _, err := c.Produce(ctx, "t", client.AnyPartition, keyed(i)); err != nil {
			t.Fatal(err)
		}
		added = k.end("t", 5)
	}
	k.must(k.admin.DeleteTopic(ctx, "t"))
	if _, err := c.Produce(ctx, "t", client.AnyPartition, keyed(0)); !errors.Is(err, client.ErrUnknownTopic) {
		t.Errorf("to a topic that is no more: %v", err)
	}
}
