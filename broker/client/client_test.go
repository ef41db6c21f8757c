package client_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/histories"
)

func record(v string) client.Record { return client.Record{Value: []byte(v)} }

func TestProduceFetch(t *testing.T) {
	for _, compression := range []batch.Compression{batch.None, batch.Gzip} {
		c := newCluster(t).client(client.Config{Compression: compression})
		ctx := within(t, time.Minute)
		for i := range int64(3) {
			offset, err := c.Produce(ctx, "t", 1, record(fmt.Sprint("v", i)))
			if err != nil || offset != i {
				t.Fatalf("offset %d, %v", offset, err)
			}
		}
		got, err := c.Fetch(ctx, "t", 1, 1, client.FetchOptions{})
		if err != nil || len(got.Messages) != 2 || string(got.Messages[0].Value) != "v1" || got.HighWatermark != 3 {
			t.Errorf("%+v, %v", got, err)
		}
		if end, err := c.ListOffsets(ctx, "t", 1, api.OffsetSpec_LATEST); err != nil || end != 3 {
			t.Errorf("end %d, %v", end, err)
		}
		if start, err := c.DeleteRecords(ctx, "t", 1, 2); err != nil || start != 2 {
			t.Errorf("start %d, %v", start, err)
		}
		if _, err := c.Fetch(ctx, "t", 1, 0, client.FetchOptions{}); !errors.Is(err, client.ErrOutOfRange) {
			t.Errorf("%v", err)
		}
	}
}

func TestTopics(t *testing.T) {
	c := connect(t, client.Config{Bootstrap: embed.Run(t, embed.Config{}).Bootstrap()})
	ctx := within(t, time.Minute)
	if err := c.CreateTopic(ctx, "new", client.TopicOptions{Partitions: 2}); err != nil {
		t.Fatal(err)
	}
	if err := c.CreateTopic(ctx, "new", client.TopicOptions{Partitions: 2}); !errors.Is(err, client.ErrTopicExists) {
		t.Errorf("%v", err)
	}
	if m, err := c.Metadata(ctx, "new"); err != nil || len(m.Topics[0].Partitions) != 2 || len(m.Nodes) != 3 {
		t.Errorf("%v, %v", m, err)
	}
	if err := c.DeleteTopic(ctx, "new"); err != nil {
		t.Error(err)
	}
	_, err := c.Produce(ctx, "new", client.AnyPartition, record("x"))
	var e *client.Error
	if !errors.As(err, &e) || e.Code != api.Code_UNKNOWN_TOPIC_OR_PARTITION || !e.Definite {
		t.Errorf("%v", err)
	}
	if _, err := c.Produce(ctx, "t", 99, record("x")); !errors.Is(err, client.ErrUnknownTopic) {
		t.Errorf("%v", err)
	}
}

// Concurrent callers share batches.
func TestCallersMerge(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{Linger: 30 * time.Millisecond})
	ctx := within(t, time.Minute)
	const callers, each = 50, 20
	var wg sync.WaitGroup
	for caller := range callers {
		wg.Go(func() {
			last := int64(-1)
			for i := range each {
				offset, err := c.Produce(ctx, "t", 0, record(fmt.Sprint(caller, " ", i)))
				if err != nil || offset <= last {
					t.Errorf("offset %d after %d, %v", offset, last, err)
					return
				}
				last = offset
			}
		})
	}
	wg.Wait()
	if n := k.end("t", 0); n != callers*each {
		t.Errorf("%d records", n)
	}
	if k.produced.Load()*5 > callers*each {
		t.Errorf("%d records took %d requests", callers*each, k.produced.Load())
	}
}

func TestPipeline(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{Buffer: 64 << 10})
	ctx := within(t, time.Minute)
	var under []*client.Produced
	for i := range 5000 {
		under = append(under, c.ProduceAsync(ctx, client.Idempotent, "t", 2, record(fmt.Sprint(i))))
	}
	for i, p := range under {
		if offset, err := p.Wait(ctx); err != nil || offset != int64(i) {
			t.Fatalf("record %d at offset %d, %v", i, offset, err)
		}
	}
}

// A client accepts any size of the buffer. If a record is larger than the buffer, it is sent alone.
func TestBuffers(t *testing.T) {
	k := newCluster(t)
	ctx := within(t, time.Minute)
	for i, buffer := range []int{1, 1 << 10, math.MaxInt/2 + 1, math.MaxInt} {
		c := k.client(client.Config{Buffer: buffer})
		first := c.ProduceAsync(ctx, client.Idempotent, "t", 0, client.Record{Value: make([]byte, 10<<20)})
		if _, err := c.Produce(ctx, "t", 0, record("x")); err != nil {
			t.Errorf("buffer of %d: %v", buffer, err)
		}
		if offset, err := first.Wait(ctx); err != nil || offset != int64(2*i) {
			t.Errorf("buffer of %d: offset %d, %v", buffer, offset, err)
		}
	}
}

func TestLeaderDies(t *testing.T) {
	k := embed.Run(t, embed.Config{Topics: map[string]int32{"t": 1}})
	c := connect(t, client.Config{Bootstrap: k.Bootstrap(), AttemptTimeout: 200 * time.Millisecond})
	ctx := within(t, 2*time.Minute)
	var leader *embed.Node
	for i := range 200 {
		var err error
		switch i {
		case 49, 99:
			leader, err = k.Leader(ctx, "t", 0)
		case 50:
			leader.Kill()
		case 75:
			err = leader.Start()
		case 100:
			leader.Unplug()
		}
		if err != nil {
			t.Fatal(err)
		}
		if offset, err := c.Produce(ctx, "t", 0, record(fmt.Sprint(i))); err != nil || offset != int64(i) {
			t.Fatalf("record %d at offset %d, %v", i, offset, err)
		}
	}
}

func TestDeadline(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{})
	if _, err := c.Produce(within(t, time.Minute), "t", 0, record("first")); err != nil {
		t.Fatal(err)
	}
	k.mute.Store(true)
	var err error
	// On a busy machine, the deadline may pass before the record is sent. The test needs a record
	// that was sent but not answered, so it tries again with a longer timeout.
	for wait, before := 300*time.Millisecond, k.produced.Load(); k.produced.Load() == before && wait < time.Minute; wait *= 2 {
		_, err = c.Produce(within(t, wait), "t", 0, record("second"))
	}
	var e *client.Error
	if !errors.As(err, &e) || e.Definite || !errors.Is(err, client.ErrTimedOut) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
	// This record is never sent, because no node says who leads the topic.
	_, err = c.Produce(within(t, 300*time.Millisecond), "other", 0, record("third"))
	if !errors.As(err, &e) || !e.Definite || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(50*time.Millisecond, cancel)
	if _, err := c.Produce(ctx, "t", 0, record("fourth")); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
}

// A call whose context has ended does not begin, and its error says so. If a call waited too long
// for room in the buffer, its error names the buffer.
func TestTooLateToBegin(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{Buffer: 1 << 10, AttemptTimeout: 50 * time.Millisecond})
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_, produced := c.Produce(ended, "t", 0, record("x"))
	_, asked := c.Metadata(ended)
	k.mute.Store(true)
	ctx := within(t, time.Minute)
	first := c.ProduceAsync(ctx, client.Idempotent, "t", 0, client.Record{Value: make([]byte, 1<<10)})
	_, crowded := c.Produce(within(t, 500*time.Millisecond), "t", 0, record("x"))
	k.mute.Store(false)
	for _, one := range []struct {
		err         error
		code, cause error
	}{
		{produced, client.ErrTimedOut, context.Canceled},
		{asked, client.ErrTimedOut, context.Canceled},
		{crowded, &client.Error{Code: api.Code_OVERLOADED}, context.DeadlineExceeded},
	} {
		var e *client.Error
		if !errors.As(one.err, &e) || !e.Definite || !errors.Is(one.err, one.code) || !errors.Is(one.err, one.cause) {
			t.Errorf("%v; want %v", one.err, one.code)
		}
	}
	if _, err := first.Wait(ctx); err != nil {
		t.Error(err)
	}
}

func TestConsumer(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{})
	ctx := within(t, time.Minute)
	for i := range 100 {
		if _, err := c.Produce(ctx, "t", 0, record(fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	earliest, latest, middle := c.Consume("t", 0, client.Earliest), c.Consume("t", 0, client.Latest), c.Consume("t", 0, 40)
	// Poll until the consumer that starts at Latest has looked up the end offset.
	for latest.Offset() != 100 && ctx.Err() == nil {
		if _, err := latest.Next(within(t, 100*time.Millisecond)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
	}
	if _, err := c.Produce(ctx, "t", 0, record("100")); err != nil {
		t.Fatal(err)
	}
	for _, one := range []struct {
		from int64
		of   *client.Consumer
	}{{0, earliest}, {100, latest}, {40, middle}} {
		for offset := one.from; offset <= 100; offset++ {
			m, err := one.of.Next(ctx)
			if err != nil || int64(m.Offset) != offset || string(m.Value) != fmt.Sprint(offset) {
				t.Fatalf("%+v, %v at %d", m, err, offset)
			}
		}
	}
	if _, err := c.DeleteRecords(ctx, "t", 0, 50); err != nil {
		t.Fatal(err)
	}
	middle.SeekTo(10)
	if _, err := middle.Next(ctx); !errors.Is(err, client.ErrOutOfRange) {
		t.Errorf("%v", err)
	}
	middle.SeekTo(client.Earliest)
	if m, err := middle.Next(ctx); err != nil || m.Offset != 50 || middle.Offset() != 51 {
		t.Errorf("%+v, %v", m, err)
	}
}

func TestClose(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{Linger: 50 * time.Millisecond})
	ctx := within(t, time.Minute)
	p := c.ProduceAsync(ctx, client.Idempotent, "t", 0, record("last"))
	if err := c.Close(ctx); err != nil {
		t.Fatal(err)
	}
	if offset, err := p.Wait(ctx); err != nil || offset != 0 {
		t.Errorf("offset %d, %v", offset, err)
	}
	if _, err := c.Produce(ctx, "t", 0, record("late")); !errors.Is(err, client.ErrClosed) {
		t.Errorf("%v", err)
	}
	if _, err := c.Metadata(ctx); !errors.Is(err, client.ErrClosed) {
		t.Errorf("%v", err)
	}
	if err := c.Close(ctx); err != nil {
		t.Error(err)
	}
}

// Calls in progress during a Close fail with ErrClosed.
func TestCloseAmongCalls(t *testing.T) {
	k := newCluster(t)
	for range 30 {
		c := k.client(client.Config{})
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() {
				for {
					if _, err := c.Metadata(within(t, time.Minute)); err != nil {
						if !errors.Is(err, client.ErrClosed) {
							t.Error(err)
						}
						return
					}
				}
			})
		}
		time.Sleep(time.Millisecond)
		_ = c.Close(within(t, time.Minute))
		callers.Wait()
	}
}

// Produce does not change the caller's records. So a record that is used again gets a new
// timestamp, and two calls may share records.
func TestRecordsStay(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{})
	ctx := within(t, time.Minute)
	records := []client.Record{record("a"), record("b")}
	var wg sync.WaitGroup
	for p := range int32(3) {
		wg.Go(func() {
			if _, err := c.ProduceMode(ctx, client.Idempotent, "t", p, records...); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if records[0].Timestamp != 0 || records[1].Timestamp != 0 {
		t.Errorf("the caller's records became %+v", records)
	}
	if m, err := c.Consume("t", 0, 1).Next(ctx); err != nil || m.Timestamp == 0 {
		t.Errorf("a record has no time: %v", err)
	}
}

func TestCloseInTime(t *testing.T) {
	k := newCluster(t)
	c := k.client(client.Config{})
	k.mute.Store(true)
	p := c.ProduceAsync(context.Background(), client.Idempotent, "t", 0, record("stuck"))
	if err := c.Close(within(t, 100*time.Millisecond)); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
	if _, err := p.Wait(context.Background()); !errors.Is(err, client.ErrClosed) {
		t.Errorf("%v", err)
	}
	again := within(t, time.Minute)
	if err := c.Close(again); !errors.Is(err, client.ErrTimedOut) || again.Err() != nil {
		t.Errorf("closed again: %v, context %v", err, again.Err())
	}
}

func TestHistory(t *testing.T) {
	k := newCluster(t)
	var kept histories.History
	history := client.NewHistory(kept.Append)
	c := k.client(client.Config{History: history})
	ctx := within(t, time.Minute)
	var wg sync.WaitGroup
	for caller := range 8 {
		wg.Go(func() {
			for i := range 50 {
				v := histories.Value(caller*1000 + i)
				mode := client.Idempotent
				if i%10 == 9 {
					mode = client.Unacknowledged
				}
				if _, err := c.ProduceMode(ctx, mode, "t", int32(caller%3), client.Record{Value: histories.Payload(v, 50)}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	consumer := c.Consume("t", 0, client.Earliest)
	for range 50 {
		if _, err := consumer.Next(ctx); err != nil {
			t.Fatal(err)
		}
	}
	wg.Wait()
	consumer.SeekTo(1 << 40)
	if _, err := consumer.Next(ctx); err == nil {
		t.Error("read what is not there")
	}
	history.Note(histories.Note{Op: histories.Fault, Name: "none", Target: "none"})
	if err := c.Close(ctx); err != nil {
		t.Fatal(err)
	}
	operations, err := kept.Operations()
	if err != nil {
		t.Fatal(err)
	}
	count := map[histories.Kind]int{}
	for _, o := range operations {
		count[o.Outcome]++
	}
	if count[histories.Ok] < 360 || count[histories.Info] < 40 || count[histories.Fail] != 1 {
		t.Errorf("%v", count)
	}
}

func TestConfig(t *testing.T) {
	if _, err := client.New(client.Config{}); err == nil {
		t.Error("a client without a bootstrap address")
	}
	if _, err := client.New(client.Config{Bootstrap: []string{"x:1"}, Compression: 9}); err == nil {
		t.Error("a client with lz4")
	}
}

// DescribeProducers lists the client's own producer once it has appended a record.
func TestDescribeProducers(t *testing.T) {
	c := newCluster(t)
	cl := c.client(client.Config{})
	ctx := within(t, time.Minute)
	if list, known, err := cl.DescribeProducers(ctx, "t", 0, 0); err != nil || len(list) != 0 || known != 0 {
		t.Errorf("of an empty partition: %v, %d, %v", list, known, err)
	}
	if _, err := cl.Produce(ctx, "t", 0, client.Record{Value: []byte("x")}); err != nil {
		t.Fatal(err)
	}
	if list, known, err := cl.DescribeProducers(ctx, "t", 0, 0); err != nil || len(list) != 1 || known != 1 || list[0].ProducerId == 0 {
		t.Errorf("after a record: %v, %d, %v", list, known, err)
	}
	for _, name := range []string{"nowhere", "\xff"} {
		if _, _, err := cl.DescribeProducers(ctx, name, 0, 0); err == nil {
			t.Errorf("there are producers of topic %q", name)
		}
	}
}
