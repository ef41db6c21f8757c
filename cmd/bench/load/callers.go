package load

import (
	"context"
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
	c, err := t.costOfLoad(ctx, func() error {
		var all errgroup.Group
		end := time.Now().Add(t.Duration)
		for range callers {
			all.Go(func() error { return t.callUntil(ctx, end, &records) })
		}
		return all.Wait()
	})
	if err != nil {
		return err
	}
	t.reportProduced(int(records.Load()), c)
	t.report(peakMemory, mebibytes(c.servers.PeakBytes))
	_, err = t.readBack(ctx, int(records.Load()))
	return err
}

// callUntil produces one record at a time, until end or until the topic holds maxTopicBytes.
// records is a counter that all producing goroutines share.
func (t *trial) callUntil(ctx context.Context, end time.Time, records *atomic.Int64) error {
	for {
		n := int(records.Add(1))
		partition, value := t.record(n)
		if err := t.topic.Produce(ctx, partition, value); err != nil {
			return err
		}
		if time.Now().After(end) || n*len(value) >= maxTopicBytes {
			return nil
		}
	}
}
