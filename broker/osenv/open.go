package osenv

import "sync/atomic"

// Limits on the files that stay open. filesOf lowers them if file descriptors are scarce. In
// addition, each worker may briefly have one more file open.
const (
	// poolFiles is how many files each top-level folder may always keep open.
	poolFiles = 256
	// processFiles limits the open files of all disks of the process together. Below this limit, a
	// folder may exceed poolFiles. The value is above the usual number of partitions on a node:
	// with more active segments than open files, nearly every append would close a file, and that
	// costs a sync.
	processFiles = 16384
)

// openFiles counts the open files of all disks, because the nodes of a test share the descriptors
// of one process.
var openFiles atomic.Int64

// filesOf returns how many of the wanted files may stay open: at most a quarter of the process's
// limit on file descriptors.
func filesOf(wanted, limit int) int { return min(wanted, limit/4) }

// workersOf returns how many workers a top-level folder may have, each of which may need a descriptor.
func workersOf(limit int) int { return max(min(poolWorkers, limit/8), 1) }

// SpareFiles is how many files and connections this process can open in addition to the files of a
// Disk. sizes says how many files each top-level folder has at most.
func SpareFiles(sizes ...int) int { return spareOf(fileLimit(), sizes) }

func spareOf(limit int, sizes []int) int {
	spare := limit
	for _, files := range sizes {
		spare -= filesOf(min(files, processFiles), limit) + workersOf(limit)
	}
	return spare
}

// open opens the file l.name, unless it is already open.
func (d *Disk) open(l *fileQueue) error {
	if l.file != nil {
		d.markUsed(l)
		return nil
	}
	file, size, err := d.fs.Open(l.name, false)
	if err != nil {
		return explain(err, "open", l.name)
	}
	d.noteOpen(l, file, size)
	return nil
}

func (d *Disk) markUsed(l *fileQueue) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l.pool.open.MoveToBack(l.place)
}

// noteOpen stores a newly opened file in l, and marks it as the most recently used.
func (d *Disk) noteOpen(l *fileQueue, file File, size int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l.file, l.size = file, size
	l.place = l.pool.open.PushBack(l)
	openFiles.Add(1)
}

// closeSurplus closes a file if too many are open. Of the files that no worker is using, it closes
// the one that was used longest ago. If workers are using all of them, the worker that calls
// closeSurplus closes its own file.
func (d *Disk) closeSurplus(own *fileQueue) {
	d.mu.Lock()
	l := d.surplus(own)
	if l != nil {
		l.owned = true
	}
	d.mu.Unlock()
	if l == nil {
		return
	}
	d.syncAndClose(l)
	if l == own {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	l.owned = false
	d.schedule(l)
	d.forget(l)
}

func (d *Disk) surplus(own *fileQueue) *fileQueue {
	open := &own.pool.open
	if own.file == nil || open.Len() <= d.poolFiles || openFiles.Load() <= int64(d.processFiles) {
		return nil
	}
	for e := open.Front(); e != nil; e = e.Next() {
		if l := e.Value.(*fileQueue); !l.owned {
			return l
		}
	}
	return own
}

// syncAndClose syncs and closes a file. Without the sync, the operating system might fail to write
// the data later, and nobody would notice, because the file is closed.
func (d *Disk) syncAndClose(l *fileQueue) {
	if l.broken == nil {
		d.syncs.Add(1)
		// The queue remembers a failure, and its next sync reports it.
		_ = l.rememberSyncError(l.file.Sync())
	}
	d.closeFile(l)
}

// closeFile closes the queue's file, if it is open. It ignores an error, because syncs report lost
// writes.
func (d *Disk) closeFile(l *fileQueue) {
	if l.file == nil {
		return
	}
	l.file.Close()
	l.file = nil
	openFiles.Add(-1)
	d.mu.Lock()
	defer d.mu.Unlock()
	l.pool.open.Remove(l.place)
}
