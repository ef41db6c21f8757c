package clients

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// orderBook is the application of docs/guides/moving-from-kafka.md. It numbers the orders of each partition.
type orderBook struct {
	t *testing.T
	// sent counts the acknowledged orders of each partition.
	sent atomic.Int64
}

// orderReader is a consumer's memory, which it keeps when it changes clusters.
type orderReader struct {
	// next has the first order of each partition that was not read yet.
	next     [partitions]atomic.Int64
	repeated atomic.Int64
}

// site has the options that lead a client to a cluster.
type site []kgo.Opt

func (s site) connect(t *testing.T, options ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(options, s...)...)
	check(t, err)
	t.Cleanup(cl.Close)
	return cl
}

// repeat runs a step again and again, until it fails or stop is called. Then it closes the client.
func (b *orderBook) repeat(cl *kgo.Client, step func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer cl.Close()
		for ; ctx.Err() == nil; time.Sleep(250 * time.Millisecond) {
			if err := step(ctx); err != nil && b.t.Context().Err() == nil {
				b.t.Error(err)
				return
			}
		}
	})
	b.t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}

func (b *orderBook) produce(to site) (stop func()) {
	const atOnce = 25
	cl := to.connect(b.t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return b.repeat(cl, func(context.Context) error {
		var records []*kgo.Record
		for i := range int64(atOnce * partitions) {
			records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % partitions), Value: fmt.Append(nil, b.sent.Load()+i/partitions)})
		}
		defer b.sent.Add(atOnce)
		return cl.ProduceSync(b.t.Context(), records...).FirstErr()
	})
}

// abort writes a record that no reader may get. It also makes the offsets of the two clusters differ.
func (b *orderBook) abort(to site) {
	cl, ctx := to.connect(b.t, kgo.TransactionalID("aborter")), b.t.Context()
	check(b.t, cl.BeginTransaction(), cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("aborted")}).FirstErr(), cl.EndTransaction(ctx, kgo.TryAbort))
}

// consume fails the test if an order is skipped.
func (b *orderBook) consume(from site, r *orderReader, options ...kgo.Opt) (stop func()) {
	cl := from.connect(b.t, append(options, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	return b.repeat(cl, func(ctx context.Context) error {
		for _, record := range cl.PollFetches(ctx).Records() {
			next := &r.next[record.Partition]
			switch order, err := strconv.ParseInt(string(record.Value), 10, 64); {
			case err != nil || order > next.Load():
				return fmt.Errorf("offset %d of partition %d has order %s, want %d", record.Offset, record.Partition, record.Value, next.Load())
			case order < next.Load():
				r.repeated.Add(1)
			default:
				next.Add(1)
			}
		}
		return nil
	})
}

// awaitRead waits until a reader has all orders that were sent by now, and some more of each partition.
func (b *orderBook) awaitRead(r *orderReader, more int64) {
	b.t.Helper()
	want := b.sent.Load() + more
	awaitLong(b.t, func() error {
		for p := range r.next {
			if got := r.next[p].Load(); got < want {
				return fmt.Errorf("%d of %d orders of partition %d are read", got, want, p)
			}
		}
		return nil
	})
}
