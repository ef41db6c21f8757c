package load

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
)

// Queue returns a load in which the members of a share group work off a backlog in one partition. Producing
// the backlog takes Target.Duration, and the members get at most as long.
func Queue(members int) Load {
	return Load{cluster.TopicOptions{Goal: cluster.Throughput}, func(t *trial, ctx context.Context) error {
		ctx, dismiss := context.WithCancel(ctx)
		all, ctx := errgroup.WithContext(ctx)
		c := &crew{size: int64(members), begun: make(chan struct{})}
		for range members {
			all.Go(func() error { return c.work(ctx, t.topic) })
		}
		err := t.queue(ctx, c)
		dismiss()
		return cmp.Or(all.Wait(), err)
	}}
}

// crew is the members of a share group.
type crew struct {
	size int64
	// ready counts the members that have had a record. They then wait until begun is closed.
	ready atomic.Int64
	begun chan struct{}
	// records counts what they have taken from the backlog.
	records atomic.Int64
}

func (c *crew) work(ctx context.Context, topic cluster.Topic) error {
	first := true
	return cluster.Work(ctx, topic, func(records int) {
		if first {
			first = false
			c.ready.Add(1)
			select {
			case <-c.begun:
			case <-ctx.Done():
			}
		}
		c.records.Add(int64(records))
	})
}

func (t *trial) queue(ctx context.Context, c *crew) error {
	const markPause = 20 * time.Millisecond
	for c.ready.Load() < c.size {
		if err := cmp.Or(t.mark(ctx, startMark), sleep(ctx, markPause)); err != nil {
			return err
		}
	}
	backlog, err := t.streamUpTo(ctx, maxTopicBytes)
	if err = cmp.Or(err, t.awaitQuiet(ctx, maxQuietWait)); err != nil {
		return err
	}
	var records int
	used, err := t.costOfLoad(ctx, func() (err error) {
		close(c.begun)
		for end := time.Now().Add(t.Duration); err == nil && records < backlog && (records == 0 || time.Now().Before(end)); {
			err, records = sleep(ctx, time.Millisecond), int(c.records.Load())
		}
		return err
	})
	if records > backlog {
		return errors.New("some records had two first deliveries")
	}
	t.reportProduced(records, used)
	t.report("backlog, records", float64(backlog))
	t.report(peakMemory, mebibytes(used.servers.PeakBytes))
	return err
}
