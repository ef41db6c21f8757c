package load

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/machine"
)

const (
	// leadIn is how long the caller produces before the fault, so that the partition is busy.
	leadIn = time.Second
	// recordsAfterFault is how many records are timed after the fault. One is not enough: a signal
	// takes a moment to stop all threads, so the old leader may still acknowledge the first few.
	recordsAfterFault = 100
)

// fault is a pair of functions: inject takes a node down, and heal brings it back.
type fault struct{ inject, heal func(*machine.Process) error }

// KilledLeader measures the longest time that one caller waits for an acknowledgment after kill -9
// of the partition's leader.
func KilledLeader() Load {
	kill := func(p *machine.Process) error { p.Kill(); return nil }
	return failover(fault{kill, (*machine.Process).Start})
}

// FrozenLeader is like KilledLeader, but the leader falls silent with its connections open.
func FrozenLeader() Load { return failover(fault{(*machine.Process).Freeze, (*machine.Process).Thaw}) }

func failover(f fault) Load {
	return Load{cluster.TopicOptions{Goal: cluster.Failover}, func(t *trial, ctx context.Context) error { return t.failover(ctx, f) }}
}

func (t *trial) failover(ctx context.Context, f fault) error {
	if _, err := t.callUntil(ctx, time.Now().Add(leadIn), new(atomic.Int64)); err != nil {
		return err
	}
	leader, err := t.topic.Leader(ctx)
	if err != nil {
		return fmt.Errorf("find the leader: %w", err)
	}
	node, injected := t.Cluster.Nodes[leader], time.Now()
	if err := f.inject(node); err != nil {
		return err
	}
	gap, err := t.longestGap(ctx, injected)
	if err := errors.Join(err, f.heal(node)); err != nil {
		return err
	}
	t.report("gap, s", gap.Seconds())
	return t.Cluster.AwaitReady(ctx)
}

// longestGap produces records one by one, and returns the longest time without an acknowledgment.
func (t *trial) longestGap(ctx context.Context, since time.Time) (gap time.Duration, err error) {
	for i := range recordsAfterFault {
		partition, value := t.record(i)
		if err := t.topic.Produce(ctx, partition, value); err != nil {
			return 0, err
		}
		gap, since = max(gap, time.Since(since)), time.Now()
	}
	return gap, nil
}
