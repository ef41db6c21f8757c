package load

import (
	"cmp"
	"context"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
)

// Backlog is Traffic beside a reader of another topic, whose records are not in the page cache. That
// reader takes the given number of records a second, so that a faster system gets no more work.
func Backlog(s Shape, rate float64) Load {
	return Load{s.topicOptions(), func(live *trial, ctx context.Context) error {
		backlog := Load{
			cluster.TopicOptions{Partitions: cluster.Size, Goal: cluster.Throughput},
			func(old *trial, ctx context.Context) error { return live.besideBacklog(ctx, s, old, rate) },
		}
		_, err := backlog.Measure(ctx, Target{Cluster: live.Cluster, Duration: live.Duration + patience})
		return err
	}}
}

func (t *trial) besideBacklog(ctx context.Context, s Shape, old *trial, rate float64) error {
	records, err := old.fillDisk(ctx, int(rate*t.Duration.Seconds())*old.options.RecordBytes)
	if err != nil {
		return err
	}
	var took time.Duration
	err = t.traffic(ctx, s, func(ctx context.Context) error {
		begun := time.Now()
		due := begun
		consumed, err := old.consume(ctx, func([]byte) {
			due = due.Add(seconds(1 / rate))
			time.Sleep(time.Until(due).Truncate(time.Millisecond))
		})
		took = time.Since(begun)
		return cmp.Or(err, checkCount(records, consumed))
	})
	if err == nil {
		t.report("old records/s", float64(records)/took.Seconds())
	}
	return err
}

// fillDisk produces so many bytes and endMark, and drops them from the page cache.
func (t *trial) fillDisk(ctx context.Context, bytes int) (records int, err error) {
	if records, err = t.streamUpTo(ctx, min(bytes, maxTopicBytes)); err != nil {
		return 0, err
	}
	if err := t.mark(ctx, endMark); err != nil {
		return 0, err
	}
	if err := t.awaitQuiet(ctx, maxQuietWait); err != nil {
		return 0, err
	}
	return records, t.Cluster.Evict()
}
