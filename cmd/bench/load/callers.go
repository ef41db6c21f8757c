package load

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// Callers returns a load in which the given number of goroutines produce to one partition through
// one client. Each goroutine waits for an acknowledgment before it sends its next record.
func Callers(callers int) Load {
	return Load{run: func(t *trial, ctx context.Context) error { return t.callers(ctx, callers) }}
}

func (t *trial) callers(ctx context.Context, callers int) error {
	var records atomic.Int64
	latencies := make([][]time.Duration, callers)
	c, err := t.costOfLoad(ctx, func() error {
		var all errgroup.Group
		end := time.Now().Add(t.Duration)
		for i := range callers {
			all.Go(func() (err error) {
				latencies[i], err = t.callUntil(ctx, end, &records)
				return err
			})
		}
		return all.Wait()
	})
	if err != nil {
		return err
	}
	t.reportProduced(int(records.Load()), c)
	t.reportLatencies(slices.Concat(latencies...))
	t.report(peakMemory, mebibytes(c.servers.PeakBytes))
	_, err = t.readBack(ctx, int(records.Load()))
	return err
}

// callUntil produces one record at a time, until end or until the topic holds maxTopicBytes.
// records is a counter that all producing goroutines share.
func (t *trial) callUntil(ctx context.Context, end time.Time, records *atomic.Int64) (latencies []time.Duration, err error) {
	for {
		n := int(records.Add(1))
		partition, value := t.record(n)
		begun := time.Now()
		if err := t.topic.Produce(ctx, partition, value); err != nil {
			return nil, err
		}
		now := time.Now()
		latencies = append(latencies, now.Sub(begun))
		if now.After(end) || n*len(value) >= maxTopicBytes {
			return latencies, nil
		}
	}
}
