package disk

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

// CacheTime is how long a lying disk keeps synced changes in its volatile cache.
const CacheTime = env.Second

// Lie makes the disk break the contract of env.Disk, as a drive does whose write cache ignores
// flushes. A sync completes as soon as it would on an honest disk, but its changes reach stable storage
// only CacheTime later. A power failure loses all that the cache holds. The cache is written in order, so
// the disk then is as an honest one was a moment earlier, and no checksum can show the loss.
func (d *Disk) Lie() { d.lying = true }

// Lies reports whether Lie was called.
func (d *Disk) Lies() bool { return d.lying }

// persist calls settle, which puts the changes of a completed sync on stable storage.
func (d *Disk) persist(settle func()) {
	if !d.lying {
		settle()
		return
	}
	// The cache outlasts a kill of the process, but not a power failure.
	crashes := d.crashes
	d.agenda.After(CacheTime, func() {
		if d.crashes == crashes {
			settle()
		}
	})
}

// detach copies the data of the pending changes up to the given number, because the process may reuse
// its buffers once their sync has completed.
func (f *file) detach(through uint64) {
	for i := range f.pending {
		c := &f.pending[i]
		if f.settled+uint64(i) < through && c.pieces != nil {
			c.data = slices.Clone(c.data)
			c.pieces = nil
			c.sum = checksum(nil)
		}
	}
}

// finishCalls notes that the renames up to the given number have reached the disk, so that no kill undoes them.
func (f *folder) finishCalls(through uint64) {
	for i, r := range f.pending {
		if f.settled+uint64(i) < through {
			r.call.finish()
		}
	}
}
