package load

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
)

// maxConnecting limits the producers that connect at once, so that no listen queue overflows.
const maxConnecting = 32

// Shape describes traffic as a cluster in production has it: records arrive at random with a fixed
// mean rate, and readers wait at the end of the log.
type Shape struct {
	// Rate is the records a second of all producers together; 0 means as many as the system takes.
	Rate float64
	// Of the Partitions, only the first Hot get records; 0 means all.
	Partitions, Hot int32
	// Each producer and each reader is a client of its own. Each reader reads everything.
	Producers, Readers int
	Codec              cluster.Codec
}

// Traffic returns a load of the given shape. It measures the servers' CPU, and latency as Latency does.
func Traffic(s Shape) Load {
	return Load{s.topicOptions(), func(t *trial, ctx context.Context) error {
		return t.traffic(ctx, s, func(context.Context) error { return nil })
	}}
}

func (s Shape) topicOptions() cluster.TopicOptions {
	return cluster.TopicOptions{Partitions: s.Partitions, Codec: s.Codec, Goal: cluster.Balance}
}

// flow is one run of a shape.
type flow struct {
	*trial
	Shape
	producers []*cluster.Producer
	epoch     time.Time // each value begins with its due time since then, or 0 if it is not measured
	// sent counts all records, and measured those after the lead-in.
	sent, measured atomic.Int64
}

// traffic runs a shape. It starts beside when the measurement starts.
func (t *trial) traffic(ctx context.Context, s Shape, beside func(context.Context) error) error {
	s.Hot = cmp.Or(s.Hot, s.Partitions)
	f := &flow{trial: t, Shape: s, epoch: time.Now()}
	for range s.Producers {
		p, err := cluster.NewProducer(t.topic)
		if err != nil {
			return err
		}
		defer p.Close()
		f.producers = append(f.producers, p)
	}
	if err := f.connect(ctx); err != nil {
		return err
	}
	all, ctx := errgroup.WithContext(ctx)
	latencies := make([][]time.Duration, s.Readers)
	var behind sync.WaitGroup
	behind.Add(s.Readers)
	for i := range latencies {
		all.Go(func() (err error) {
			latencies[i], err = f.read(ctx, sync.OnceFunc(behind.Done))
			return err
		})
	}
	behind.Wait()
	all.Go(func() error { return f.produce(ctx, beside) })
	if err := all.Wait(); err != nil {
		return err
	}
	t.reportLatencies(slices.Concat(latencies...))
	return nil
}

// connect lets each producer send startMark to each hot partition, which opens its connections.
func (f *flow) connect(ctx context.Context) error {
	marks := func(yield func(int32, []byte) bool) {
		for partition := range f.Hot {
			if !yield(partition, []byte(startMark)) {
				return
			}
		}
	}
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(maxConnecting)
	for _, p := range f.producers {
		all.Go(func() error { return p.Stream(ctx, marks) })
	}
	return all.Wait()
}

// read consumes the topic. It calls caughtUp when it has all start marks, and when it returns.
func (f *flow) read(ctx context.Context, caughtUp func()) (latencies []time.Duration, err error) {
	defer caughtUp()
	marks := int(f.Partitions) + f.Producers*int(f.Hot)
	records, err := f.consume(ctx, func(value []byte) {
		if len(value) != f.options.RecordBytes {
			if marks--; marks == 0 {
				caughtUp()
			}
		} else if due := time.Duration(binary.BigEndian.Uint64(value)); due > 0 {
			latencies = append(latencies, time.Since(f.epoch)-due)
		}
	})
	return latencies, cmp.Or(err, checkCount(int(f.sent.Load()), records))
}

// produce sends all records and then endMark, and reports the cost.
func (f *flow) produce(ctx context.Context, beside func(context.Context) error) error {
	if f.Rate == 0 {
		f.prefault()()
	}
	times := f.plan(time.Now())
	var sending, other errgroup.Group
	start := sync.OnceFunc(func() {
		for number, p := range f.producers {
			sending.Go(func() error { return p.Stream(ctx, f.arrivals(ctx, number, times)) })
		}
	})
	if times.measure.After(times.begin) {
		start()
		_ = sleep(ctx, time.Until(times.measure)) // if ctx has ended, the producers say so
	}
	other.Go(func() error { return beside(ctx) })
	c, err := f.costOfLoad(ctx, func() error {
		start()
		return sending.Wait()
	})
	if err := cmp.Or(err, sending.Wait(), other.Wait()); err != nil {
		return err
	}
	records := float64(f.measured.Load())
	if records == 0 {
		return errors.New("no record was due in so short a time")
	}
	f.report(Rate, records/c.elapsed.Seconds())
	f.report(ServerCPU, microseconds(c.servers.CPU)/records)
	f.report(serverCores, c.cores())
	f.report(peakMemory, mebibytes(c.servers.PeakBytes))
	return f.mark(ctx, endMark)
}

// schedule says when producers begin, from when their records are measured, and when they end.
type schedule struct{ begin, measure, end time.Time }

// plan gives a fixed rate a lead-in, in which queues reach their usual length, and partitions without
// traffic become idle. Full speed has none, because its backlog would be charged to the measured records.
func (f *flow) plan(now time.Time) schedule {
	if f.Rate == 0 {
		return schedule{now, now, now.Add(f.Duration)}
	}
	leadIn := min(f.Duration, idleAfter)
	length := min(f.Duration, seconds(float64(maxTopicBytes/f.options.RecordBytes)/f.Rate))
	return schedule{now, now.Add(leadIn), now.Add(leadIn + length)}
}

// arrivals yields the records of one producer as a Poisson process, which is the same in each run. It
// returns only at the schedule's end, because the client then sends its last batch without lingering.
func (f *flow) arrivals(ctx context.Context, producer int, times schedule) cluster.Records {
	random := rand.New(rand.NewPCG(uint64(producer), 0))
	if f.Rate == 0 {
		return f.flood(random, times.end)
	}
	pause := func() time.Duration { return seconds(random.ExpFloat64() * float64(f.Producers) / f.Rate) }
	return func(yield func(int32, []byte) bool) {
		for due := times.begin.Add(pause()); due.Before(times.end); due = due.Add(pause()) {
			var stamp time.Duration
			if due.After(times.measure) {
				stamp = due.Sub(f.epoch)
				f.measured.Add(1)
			}
			_, value := f.record(int(f.sent.Add(1)))
			if sleep(ctx, time.Until(due)) != nil || !yield(random.Int32N(f.Hot), stamped(value, stamp)) {
				return
			}
		}
		_ = sleep(ctx, time.Until(times.end)) // Stream reports the end of ctx
	}
}

// flood yields records without a pause, until end or until the topic holds maxTopicBytes.
func (f *flow) flood(random *rand.Rand, end time.Time) cluster.Records {
	return func(yield func(int32, []byte) bool) {
		for {
			n, now := int(f.sent.Add(1)), time.Now()
			f.measured.Add(1)
			_, value := f.record(n)
			if !yield(random.Int32N(f.Hot), stamped(value, now.Sub(f.epoch))) || now.After(end) || n*len(value) >= maxTopicBytes {
				return
			}
		}
	}
}
