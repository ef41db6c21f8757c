package osenv

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
)

// Disk implements env.Disk on top of a file system (FS). Calls on one file run one after the other.
// Calls on different files run in parallel, with these exceptions:
//
//   - the sync of a folder waits for earlier creations and removals below it;
//   - List and the removal of a folder wait for every earlier call below the
//     folder. Later calls there wait for the removal, and for a List whose result they could change.
//
// Each folder directly under the root has its own workers. So the journal's calls do not queue
// behind those on segments. Background work has further workers.
//
// After a failed sync, nobody knows which writes were lost, and the next sync may succeed without
// them. So every later sync of that file fails, too, until the file is removed or the process ends.
//
// If no more files can be opened, a call that must open a file waits; see waitingFS.
type Disk struct {
	fs      *waitingFS
	driver  *Driver
	syncs   atomic.Uint64
	crew    *crew
	workers sync.WaitGroup
	free    func() int64
	// A file is closed only when both limits are exceeded: its top-level folder has more than
	// poolFiles files open, and the process has more than processFiles.
	poolFiles, processFiles int
	// poolWorkers limits the workers of each top-level folder.
	poolWorkers int

	mu     sync.Mutex
	closed bool
	queues map[string]*fileQueue // by name: files that are open or have a call or error pending
	pools  map[string]*pool      // by top folder; "" is for the files outside of them
	below  folderIndex           // the same queues, by the folders above them
	made   map[string]bool       // folders that exist and are synced
	unmade map[string]error      // by folder: the error of its last creation, if that failed
	// background has the workers of background work. It has no files of its own.
	background pool
	// lingering holds, for each file, the bytes of small writes that are delayed to be merged.
	lingering map[*fileQueue]int
	// lingerEnds is set while a timer runs that will release the delayed writes.
	lingerEnds bool
	// lingerTime is the longest delay.
	lingerTime time.Duration
}

var _ env.Disk = (*Disk)(nil)

// NewDisk returns a Disk that operates on fs and delivers its results through the driver d. askFree
// returns the free bytes of fs, as Folder.Free does.
func NewDisk(fs FS, askFree func() (int64, error), d *Driver) *Disk {
	disk := &Disk{
		fs:           &waitingFS{FS: fs, done: make(chan struct{}), short: func(error) {}, denied: func(error) {}},
		driver:       d,
		crew:         newCrew(d.ended),
		poolFiles:    filesOf(poolFiles, fileLimit()),
		processFiles: filesOf(processFiles, fileLimit()),
		poolWorkers:  workersOf(fileLimit()),
		queues:       make(map[string]*fileQueue),
		below:        make(folderIndex),
		pools:        make(map[string]*pool),
		made:         map[string]bool{"": true},
		lingering:    make(map[*fileQueue]int),
		lingerTime:   lingerTime,
		unmade:       make(map[string]error),
	}
	disk.free = disk.WatchFree(askFree)
	return disk
}

// TellShortage sets a function that is called once, when a call must wait because no more files can
// be opened. Any goroutine may call the function. Set it before the disk is used.
func (d *Disk) TellShortage(tell func(error)) { d.fs.short = tell }

// TellDenied sets a function that is called when the operating system denies access to a file. It
// lets the node tell wrong permissions from a damaged file. Any goroutine may call the function.
// Set it before the disk is used.
func (d *Disk) TellDenied(tell func(error)) { d.fs.denied = tell }

// Close waits for the calls that are running, drops the calls that wait, and closes every file. It
// syncs nothing. Stop the driver first.
func (d *Disk) Close() {
	d.mu.Lock()
	if !d.closed {
		d.closed = true
		close(d.fs.done)
	}
	d.mu.Unlock()
	d.workers.Wait()
	for _, l := range d.queues {
		if l.file != nil {
			l.file.Close()
			openFiles.Add(-1)
		}
	}
	clear(d.queues)
	clear(d.below)
}

// Syncs counts the syncs of files and folders so far. Any goroutine may call it.
func (d *Disk) Syncs() uint64 { return d.syncs.Load() }

// Create makes a file of zeros; see env.Disk. The zeros are really written. So later syncs of the
// file need not change its metadata.
func (d *Disk) Create(name string, size int64) {
	d.enqueue(&call{kind: create, name: name, position: size})
}

// Append writes at the end of a file; see env.Disk.
func (d *Disk) Append(name string, pieces ...[]byte) {
	d.enqueue(&call{kind: appendTo, name: name, pieces: pieces, length: lengthOf(pieces)})
}

// WriteAt writes at a position of a file; see env.Disk.
func (d *Disk) WriteAt(name string, position int64, pieces ...[]byte) {
	d.enqueue(&call{kind: writeAt, name: name, position: position, pieces: pieces, length: lengthOf(pieces)})
}

func lengthOf(pieces [][]byte) (n int) {
	for _, b := range pieces {
		n += len(b)
	}
	return n
}

// Truncate sets a file's size; see env.Disk.
func (d *Disk) Truncate(name string, size int64) {
	d.enqueue(&call{kind: truncate, name: name, position: size})
}

// Remove removes a file or an empty folder; see env.Disk.
func (d *Disk) Remove(name string) {
	d.enqueue(&call{kind: remove, name: name})
}

// Sync makes a file or folder durable; see env.Disk.
func (d *Disk) Sync(ticket env.Ticket, name string) {
	d.enqueue(&call{kind: syncAll, name: name, ticket: ticket})
}

// Load reads a range of a file; see env.Disk.
func (d *Disk) Load(ticket env.Ticket, name string, position int64, length int) {
	d.enqueue(&call{kind: load, name: name, ticket: ticket, position: position, length: length})
}

// List lists a folder; see env.Disk.
func (d *Disk) List(ticket env.Ticket, folder string) {
	d.enqueue(&call{kind: list, name: folder, ticket: ticket})
}

// Free returns the free space as it was last measured; see env.Disk. It also starts the next
// measurement in the background, because a measurement may take long.
func (d *Disk) Free() int64 { return d.free() }

// WatchFree returns a function like Free for the file system that ask measures. If that file system does not say
// how much space is free, the function reports unlimited space.
func (d *Disk) WatchFree(ask func() (int64, error)) func() int64 {
	var last atomic.Int64
	var measuring atomic.Bool
	measure := func() {
		free, err := ask()
		if err != nil {
			free = math.MaxInt64
		}
		last.Store(free)
		measuring.Store(false)
	}
	measure()

	return func() int64 {
		d.mu.Lock()
		defer d.mu.Unlock()
		if !d.closed && measuring.CompareAndSwap(false, true) {
			d.workers.Go(measure)
		}
		return last.Load()
	}
}
