package osenv

import (
	"context"
	"time"
)

// lingerTime is the longest time that a small write waits for further writes to its file. No
// client waits for such a write, and a longer time also merges those of partitions with little traffic.
const lingerTime = time.Second

// linger delays the newly queued call c if it is a small write, and reports whether it did. This
// lets writes share the wake-up of a worker, and appends a call. The process cannot observe
// the delay, because any call that could see the data releases the writes first. If the process
// ends without Drain, the delayed writes are lost, like all calls that wait.
func (d *Disk) linger(l *fileQueue, c *call) bool {
	bytes, waits := d.lingering[l]
	if c.kind != appendTo && c.kind != writeAt || !waits && len(l.calls) > 1 || bytes+c.length >= mergeBytes {
		return false
	}
	d.lingering[l] = bytes + c.length
	if !d.lingerEnds {
		d.lingerEnds = true
		time.AfterFunc(d.lingerTime, d.endLinger)
	}
	return true
}

// endLinger hands the workers all writes that were held back for merging.
func (d *Disk) endLinger() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lingerEnds = false
	for l := range d.lingering {
		d.schedule(l)
	}
}

// Drain waits until all queued calls have run, including delayed writes. The wait ends early if ctx ends.
// Drain adds no sync. Stop the driver first.
func (d *Disk) Drain(ctx context.Context) {
	d.endLinger()
	for d.isWorking() && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
}

func (d *Disk) isWorking() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.pools {
		if p.workers > 0 {
			return true
		}
	}
	return d.background.workers > 0
}
