package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// ProduceAll with many keys survives the death of a leader. Each record is at the offset that its
// result names, and records with equal keys share a partition.
func TestProduceAll(t *testing.T) {
	cluster := embed.Run(t, embed.Config{Topics: map[string]int32{"t": 3}})
	ctx := within(t, time.Minute)
	c := connect(t, client.Config{Bootstrap: cluster.Bootstrap()})
	var records []client.Record
	for i := range 500 {
		records = append(records, client.Record{Key: fmt.Append(nil, "key", i%7), Value: fmt.Append(nil, i)})
	}
	if _, err := c.ProduceAll(ctx, "t", records...); err != nil {
		t.Fatal(err)
	}
	leader, err := cluster.Leader(ctx, "t", 0)
	if err != nil {
		t.Fatal(err)
	}
	leader.Kill()
	all, err := c.ProduceAll(ctx, "t", records...)
	if err != nil || len(all) != len(records) {
		t.Fatal(len(all), err)
	}
	for i, a := range all {
		got, err := c.Fetch(ctx, "t", a.Partition, a.Offset, client.FetchOptions{MaxBytes: 1})
		if err != nil || len(got.Messages) == 0 || string(got.Messages[0].Value) != fmt.Sprint(i) || a.Partition != all[i%7].Partition {
			t.Fatalf("record %d: %+v, %v", i, a, err)
		}
	}
}

// If one record fails, the others are still appended. The error is that of the first failed record.
func TestProduceAllFails(t *testing.T) {
	cluster := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"t": 3}})
	c := connect(t, client.Config{Bootstrap: cluster.Bootstrap()})
	ctx := within(t, time.Minute)
	if all, err := c.ProduceAll(ctx, "t"); all != nil || err != nil {
		t.Errorf("no records: %v, %v", all, err)
	}
	all, err := c.ProduceAll(ctx, "t", record("1"), client.Record{Value: make([]byte, 9<<20)}, record("3"))
	if why := (&client.Error{}); !errors.As(err, &why) || why.Code != client.CodeBatchTooLarge || len(all) != 3 || all[0].Err != nil || all[1].Err == nil || all[2].Err != nil {
		t.Errorf("one is too large: %+v, %v", all, err)
	}
	all, err = c.ProduceAll(ctx, "unknown", record("1"), record("2"))
	if !errors.Is(err, client.ErrUnknownTopic) || len(all) != 2 || all[1].Partition != client.AnyPartition || all[1].Offset != client.NoOffset {
		t.Errorf("no topic: %+v, %v", all, err)
	}
	ended, end := context.WithCancel(ctx)
	end()
	if all, err := c.ProduceAll(ended, "t", record("1")); !errors.Is(err, context.Canceled) || len(all) != 1 {
		t.Errorf("the context has ended: %+v, %v", all, err)
	}
	cluster.Node(1).Kill()
	soon, stop := context.WithTimeout(ctx, 300*time.Millisecond)
	defer stop()
	if all, err := c.ProduceAll(soon, "t", record("1"), record("2")); !errors.Is(err, context.DeadlineExceeded) || len(all) != 2 || all[0].Err == nil || all[1].Err == nil {
		t.Errorf("no node is there: %+v, %v", all, err)
	}
}

// results collects the results that ProduceFunc delivers.
type results struct {
	mu  sync.Mutex
	all []client.Appended
}

func (r *results) add(a client.Appended) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, a)
}

func (r *results) get() []client.Appended {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all)
}

// The callback of ProduceFunc may produce another record, even with a small buffer. After Close, a
// new call's callback gets ErrClosed.
func TestProduceFunc(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{Buffer: 1 << 10})
	ctx := within(t, time.Minute)
	var got results
	const n = 300
	for i := range n {
		c.ProduceFunc(ctx, "t", client.Record{Key: []byte("k"), Value: fmt.Append(nil, i)}, func(a client.Appended) {
			got.add(a)
			if i == 0 {
				c.ProduceFunc(ctx, "t", record("again"), got.add)
			}
		})
	}
	for len(got.get()) < n+1 && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	for i, a := range got.get() {
		if a.Err != nil {
			t.Fatalf("result %d: %+v", i, a)
		}
	}
	if err := c.Close(ctx); err != nil {
		t.Error(err)
	}
	c.ProduceFunc(ctx, "t", record("late"), got.add)
	if err := c.Close(ctx); err != nil {
		t.Error(err)
	}
	if all := got.get(); len(all) != n+2 || !errors.Is(all[n+1].Err, client.ErrClosed) {
		t.Errorf("%d results, the last %+v", len(all), all[len(all)-1])
	}
}

// ProduceFunc calls each callback once even if no answer arrives: when the call's context ends, or
// when Close stops waiting.
func TestProduceFuncWithoutAnswer(t *testing.T) {
	k := newCluster(t)
	k.ignore(func(q *api.Request) bool { return q.GetProduce() != nil })
	c := k.client(client.Config{})
	ctx := within(t, time.Minute)
	short, end := context.WithCancel(ctx)
	var ended, closed results
	c.ProduceFunc(short, "t", record("1"), ended.add)
	c.ProduceFunc(ctx, "t", record("2"), closed.add)
	end()
	for len(ended.get()) == 0 && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	if all := ended.get(); len(all) != 1 || !errors.Is(all[0].Err, context.Canceled) {
		t.Errorf("after the end of its context: %+v", all)
	}
	soon, stop := context.WithTimeout(ctx, 50*time.Millisecond)
	defer stop()
	if err := c.Close(soon); err == nil {
		t.Error("Close says nothing of the record without an answer")
	}
	for len(closed.get()) == 0 && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	if all := closed.get(); len(all) != 1 || !errors.Is(all[0].Err, client.ErrClosed) || len(ended.get()) != 1 {
		t.Errorf("after Close: %+v", all)
	}
}
