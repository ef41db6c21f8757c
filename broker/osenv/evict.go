package osenv

import "github.com/reprise-mq/reprise/broker/files"

var _ files.Evicter = (*Disk)(nil)

// evictStep is the unit in which files leave the page cache. Linux caches a file in aligned folios of
// up to this size, and keeps a folio that lies only partly in the range.
const evictStep = 2 << 20

// Evict drops a synced range of a file from the page cache; see files.Evicter. It rounds both ends
// down. So consecutive ranges leave nothing behind, and the page that the next append changes need not
// be read again.
func (d *Disk) Evict(name string, from, to int64) {
	from, to = from-from%evictStep, to-to%evictStep
	if from < to {
		d.enqueue(&call{kind: evict, name: name, position: from, length: int(to - from)})
	}
}
