package load

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/internal/loop"
	"github.com/reprise-mq/reprise/cmd/bench/machine"
	"github.com/reprise-mq/reprise/cmd/bench/table"
)

// A cluster is quiet when it uses less than quietCores for quietTime.
const (
	quietCores   = 0.3
	quietTime    = 200 * time.Millisecond
	maxQuietWait = 5 * time.Second
	// deletionWait is added to maxQuietWait for each partition of a deleted topic.
	deletionWait = 30 * time.Millisecond
)

// cost is the time, CPU and memory that a piece of work used.
type cost struct {
	elapsed   time.Duration
	clientCPU time.Duration
	servers   machine.Usage   // CPU summed over the nodes; memory of the node that uses most
	written   machine.Written // only on the nodes' own disks
}

// cores returns how many cores the servers kept busy.
func (c cost) cores() float64 { return c.servers.CPU.Seconds() / c.elapsed.Seconds() }

// costOfLoad is costOf for the main part of a load, which Target.Profile covers.
func (t *trial) costOfLoad(ctx context.Context, work func() error) (cost, error) {
	profiled := func() error { return t.profile(ctx, "", work) }
	if t.Cluster.HasOwnDisks() {
		return t.costOnOwnDisks(ctx, profiled)
	}
	return t.costOf(profiled)
}

// profiled lets Target.Profile cover all of a load.
func profiled(run func(*trial, context.Context) error) func(*trial, context.Context) error {
	return func(t *trial, ctx context.Context) error {
		return t.profile(ctx, "", func() error { return run(t, ctx) })
	}
}

// profile calls work. With Target.Profile it reports figures of the loops, whose names get the prefix.
func (t *trial) profile(ctx context.Context, prefix string, work func() error) error {
	if !t.Profile {
		return work()
	}
	u, err := loop.During(ctx, t.Cluster.Loops, work)
	if u.Samples > 0 {
		share := 100 * float64(u.InLoop) / float64(u.Samples)
		t.loopFigures = append(t.loopFigures, table.Figure{Name: prefix + "loop, % of servers' CPU", Value: share})
	}
	t.loopFigures = append(t.loopFigures, table.Figure{Name: prefix + "longest step, ms", Value: milliseconds(u.LongestStep)})
	return err
}

func (t *trial) costOf(work func() error) (cost, error) {
	before, err := t.usage()
	if err != nil {
		return cost{}, err
	}
	for _, node := range t.Cluster.Nodes {
		if err := node.ResetPeak(); err != nil {
			return cost{}, err
		}
	}
	begun, clientCPU := time.Now(), machine.OwnCPU()
	failure := work()
	c := cost{elapsed: time.Since(begun), clientCPU: machine.OwnCPU() - clientCPU}
	c.servers, err = t.usage()
	c.servers.CPU -= before.CPU
	return c, errors.Join(failure, err)
}

// usage returns the nodes' total CPU time, and the highest memory use of any one node.
func (t *trial) usage() (all machine.Usage, err error) {
	for _, node := range t.Cluster.Nodes {
		u, err := node.Usage()
		if err != nil {
			return all, err
		}
		all.CPU += u.CPU
		all.MemoryBytes = max(all.MemoryBytes, u.MemoryBytes)
		all.PeakBytes = max(all.PeakBytes, u.PeakBytes)
	}
	return all, nil
}

// awaitQuiet waits up to the limit for the servers' CPU use to fall below quietCores, and then
// flushes the page cache to disk.
func (t *trial) awaitQuiet(ctx context.Context, limit time.Duration) error {
	defer machine.Flush()
	for range limit / quietTime {
		c, err := t.costOf(func() error { return sleep(ctx, quietTime) })
		if err != nil || c.cores() < quietCores {
			return err
		}
	}
	return nil
}

func (t *trial) reportProduced(records int, c cost) {
	t.report(Rate, float64(records)/c.elapsed.Seconds())
	t.report(totalCPU, microseconds(c.servers.CPU+c.clientCPU)/float64(records))
	t.report(ServerCPU, microseconds(c.servers.CPU)/float64(records))
	t.report("CPU of client, µs/record", microseconds(c.clientCPU)/float64(records))
	t.reportDisks(c)
}

func seconds(s float64) time.Duration      { return time.Duration(s * float64(time.Second)) }
func microseconds(d time.Duration) float64 { return d.Seconds() * 1e6 }
func milliseconds(d time.Duration) float64 { return d.Seconds() * 1e3 }
func mebibytes(bytes int64) float64        { return float64(bytes) / (1 << 20) }
