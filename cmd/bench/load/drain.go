package load

import (
	"context"
	"time"
)

// Disks are idle if they write less than idleBytes in idleTime.
const (
	idleBytes = 512 << 10
	idleTime  = 200 * time.Millisecond
)

// drain waits until all replicas have stored all records on their disks, and returns since when that is so. The
// page cache hides the writes of a broker that does not sync, and the third replica may lag in any broker.
func (t *trial) drain(ctx context.Context) (time.Time, error) {
	t.Cluster.Flush()
	for {
		since := time.Now()
		before, _ := t.Cluster.Written()
		if err := sleep(ctx, idleTime); err != nil {
			return since, err
		}
		t.Cluster.Flush()
		after, _ := t.Cluster.Written()
		if after.Bytes-before.Bytes < idleBytes {
			return since, nil
		}
	}
}

// costOnOwnDisks is costOf until the work's records are on the nodes' own disks.
func (t *trial) costOnOwnDisks(ctx context.Context, work func() error) (cost, error) {
	defer t.Cluster.WriteBack(ctx)()
	var stored time.Time
	begun := time.Now()
	before, _ := t.Cluster.Written()
	c, err := t.costOf(func() error {
		err := work()
		if err == nil {
			stored, err = t.drain(ctx)
		}
		return err
	})
	after, _ := t.Cluster.Written()
	c.elapsed = stored.Sub(begun)
	c.written.Bytes = after.Bytes - before.Bytes
	c.written.Requests = after.Requests - before.Requests
	return c, err
}

// reportDisks reports how busy the nodes' own disks were.
func (t *trial) reportDisks(c cost) {
	if !t.Cluster.HasOwnDisks() {
		return
	}
	diskSeconds := float64(len(t.Cluster.Nodes)) * c.elapsed.Seconds()
	t.report("a disk writes, MiB/s", mebibytes(c.written.Bytes)/diskSeconds)
	t.report("a disk writes, requests/s", float64(c.written.Requests)/diskSeconds)
}
