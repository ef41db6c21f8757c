package load

import (
	"context"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
)

// idleAfter is how long partitions are left alone before they count as idle.
const idleAfter = 3 * time.Second

// Idle measures the CPU and memory that the servers use for idle partitions, which hold one record
// each. Then it measures a restart, as Restart does.
func Idle(partitions int32) Load {
	return Load{cluster.TopicOptions{Partitions: partitions}, (*trial).idle}
}

// Restart kills all nodes, and measures the time from their start until they take records.
func Restart() Load { return Load{run: (*trial).restart} }

func (t *trial) idle(ctx context.Context) error {
	if err := sleep(ctx, idleAfter); err != nil {
		return err
	}
	c, err := t.costOfLoad(ctx, func() error { return sleep(ctx, t.Duration) })
	if err != nil {
		return err
	}
	t.report(serverCores, c.cores())
	t.report("memory of a node, MiB", mebibytes(c.servers.MemoryBytes))
	return t.restart(ctx)
}

func (t *trial) restart(ctx context.Context) error {
	t.Cluster.Kill()
	begun := time.Now()
	if err := t.Cluster.Start(ctx); err != nil {
		return err
	}
	partition, value := t.record(0)
	if err := t.topic.Produce(ctx, partition, value); err != nil {
		return err
	}
	t.report("restart to first produce, s", time.Since(begun).Seconds())
	if t.options.Partitions > 1 {
		if err := t.mark(ctx, endMark); err != nil {
			return err
		}
		t.report("to one in each partition, s", time.Since(begun).Seconds())
	}
	if err := t.Cluster.AwaitReady(ctx); err != nil {
		return err
	}
	servers, err := t.usage()
	t.report(peakMemory, mebibytes(servers.PeakBytes))
	return err
}
