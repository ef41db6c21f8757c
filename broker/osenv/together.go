package osenv

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

var _ files.Combiner = (*Disk)(nil)

// SyncTogether runs some syncs in two steps; see files.Combiner. First the data of all files goes to the device,
// and then each file is synced.
//
// A file that has grown also needs a commit of the file system's own journal. Left alone, the first file to be
// written would start a commit without the others, and a dozen files would take four commits. On ext4 a running
// commit also splits the writes of the other files. Together that doubles the requests to the device.
func (d *Disk) SyncTogether(syncs []files.Sync) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return
	}

	var writes []*call
	for _, s := range syncs {
		if !env.IsFolder(s.Name) {
			write := &call{kind: writeOut, name: s.Name}
			d.enqueueLocked(write)
			writes = append(writes, write)
		}
	}
	// The lock is still held, so no write has finished, and no later append gets between a write and its sync.
	for _, s := range syncs {
		sync := &call{kind: syncAll, name: s.Name, ticket: s.Ticket}
		for _, write := range writes {
			sync.startAfter(write)
		}
		d.enqueueLocked(sync)
	}
}
