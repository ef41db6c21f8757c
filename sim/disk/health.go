package disk

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

// briskDelay is the longest usual delay of an operation on a disk that is not impaired.
const briskDelay = 5 * env.Millisecond

// briskQueue is the longest wait for the bandwidth of such a disk.
const briskQueue = 100 * env.Millisecond

// Stalled reports whether syncs, loads and listings wait for a stall to end.
func (d *Disk) Stalled() bool { return d.agenda.Now() < d.stalledTill }

// Loading reports whether a load has begun so recently that the next one may be about to follow.
func (d *Disk) Loading() bool { return d.agenda.Now() < d.loadedAt+2*briskDelay }

// LoadWait returns how long the oldest load under way has waited, or 0.
func (d *Disk) LoadWait() env.Time {
	if len(d.loads) == 0 {
		return 0
	}
	return d.agenda.Now() - d.loads[0]
}

// beginLoad counts a load for LoadWait, until ended is called.
func (d *Disk) beginLoad() (ended func()) {
	began := d.agenda.Now()
	d.loads = append(d.loads, began)
	return func() {
		at := slices.Index(d.loads, began)
		d.loads = slices.Delete(d.loads, at, at+1)
	}
}

// Impaired reports whether the disk is slow, has failed a call of the running process, or may
// return other data than was written. A Lag does not count, because judges allow for it.
func (d *Disk) Impaired() bool {
	slow := max(d.speed.SyncMax, d.speed.LoadMax)*env.Time(d.slow) > briskDelay || d.busyTill > d.agenda.Now()+briskQueue
	return slow || d.failed || d.stale > 0 || d.failReads > 0 || len(d.damaged) > 0 && d.DamagedFile() != "" || len(d.lengths) > 0 && len(d.Incomplete()) > 0
}
