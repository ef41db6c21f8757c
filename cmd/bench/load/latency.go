package load

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// Latency produces to one partition at Target.LatencyRate, and measures how long each record takes
// to reach a consumer. The time counts from when the record was due. So a system that holds the
// producer up cannot hide the delay ("coordinated omission").
func Latency() Load { return Load{run: profiled((*trial).latency)} }

func (t *trial) latency(ctx context.Context) error {
	if t.LatencyRate <= 0 {
		return errors.New("there is no rate to offer, because no stream was measured")
	}
	records := min(int(t.LatencyRate*t.Duration.Seconds())+1, maxTopicBytes/t.options.RecordBytes)
	latencies, epoch := make([]time.Duration, 0, records), time.Now()
	both, ctx := errgroup.WithContext(ctx)
	// Start the producer only when the consumer has read startMark, the record that the topic
	// already holds. So the time that the consumer takes to connect does not count as latency.
	startProducer := sync.OnceFunc(func() {
		both.Go(func() error { return t.producePaced(ctx, records, epoch) })
	})
	both.Go(func() error {
		_, err := t.consume(ctx, func(value []byte) {
			startProducer()
			if len(value) == t.options.RecordBytes {
				latencies = append(latencies, time.Since(epoch)-time.Duration(binary.BigEndian.Uint64(value)))
			}
		})
		return err
	})
	if err := both.Wait(); err != nil {
		return err
	}
	if err := checkCount(records, len(latencies)); err != nil {
		return err
	}
	t.report("offered, records/s", t.LatencyRate)
	t.reportLatencies(latencies)
	return nil
}

func (t *trial) reportLatencies(latencies []time.Duration) {
	slices.Sort(latencies)
	t.report(medianLatency, milliseconds(latencies[len(latencies)/2]))
	t.report(p99Latency, milliseconds(latencies[len(latencies)*99/100]))
}

// producePaced produces records at even intervals, and then endMark, which stops the consumer. Each
// value begins with the record's scheduled send time, relative to the epoch argument.
func (t *trial) producePaced(ctx context.Context, records int, epoch time.Time) error {
	begun := time.Since(epoch)
	err := t.topic.Stream(ctx, func(yield func(int32, []byte) bool) {
		for i := range records {
			due := begun + seconds(float64(i)/t.LatencyRate)
			time.Sleep(due - time.Since(epoch))
			partition, value := t.record(i)
			if ctx.Err() != nil || !yield(partition, stamped(value, due)) {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	return t.mark(ctx, endMark)
}

// stamped returns a copy of a value that begins with a time.
func stamped(value []byte, due time.Duration) []byte {
	value = slices.Clone(value)
	binary.BigEndian.PutUint64(value, uint64(due))
	return value
}
