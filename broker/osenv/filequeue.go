package osenv

import (
	linked "container/list"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

// poolWorkers limits the concurrent disk calls within one top-level folder, such as journal/. There is one
// for each of limits.Node.Holders, so that their syncs share a commit of the file system.
const poolWorkers = 16

// mergeBytes is the size up to which appends gather, to be written in one call. The kernel takes larger pages
// for a large write, which makes each byte cheaper.
const mergeBytes = 512 << 10

type kind uint8

const (
	create kind = iota
	appendTo
	writeAt
	truncate
	remove
	syncAll
	load
	list
	evict
	loadPiece
	writeCached
	writeBack
	writeOut
)

// call is one call that the process has made to the disk.
type call struct {
	kind     kind
	name     string
	ticket   env.Ticket
	position int64 // for create and truncate: the file's size
	length   int
	pieces   [][]byte
	piece    *files.Piece // for loadPiece

	waits int     // calls of other queues to finish before this one begins
	next  []*call // calls of other queues that wait for this one
}

// isBarrier reports whether later calls for anything in this call's folder must wait for this call.
func (c *call) isBarrier() bool {
	return c.kind == list || c.kind == remove && env.IsFolder(c.name)
}

// changesNames reports whether the call may create or remove a directory entry.
func (c *call) changesNames() bool { return c.kind == create || c.kind == remove }

// fileQueue is the queue of calls for one file or folder, with the state of that file.
type fileQueue struct {
	name  string
	pool  *pool
	calls []*call // oldest first; a call stays here until it has finished
	owned bool    // a worker runs its calls, or the queue is in pool.ready
	// barrier is the last queued call for which isBarrier is true, or nil.
	// removal is the last queued call that removes this folder, or nil.
	barrier, removal *call

	// Only the worker that owns the queue uses the following fields.
	file   File            // open, or nil
	size   int64           // of the open file
	place  *linked.Element // this queue's element in pool.open, while the file is open
	failed error           // the first failed call since the last sync
	broken error           // a failed sync, after which the state of the file is unknown
}

// pool holds the workers and open files of one top-level folder, such as journal/ or groups/.
type pool struct {
	ready   []*fileQueue // to be served, in turn
	workers int          // at most poolWorkers, or backgroundWorkers
	// open lists the queues whose file is open. The file that was used longest ago is at the front.
	open linked.List
}

// enqueue puts a call on its queue.
func (d *Disk) enqueue(c *call) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.enqueueLocked(c)
	}
}

func (d *Disk) enqueueLocked(c *call) {
	l := d.queueOf(c.name)
	d.waitForOthers(c)
	if c.isBarrier() {
		l.barrier = c
		if c.kind == remove {
			l.removal = c
		}
	}
	l.calls = append(l.calls, c)
	if !d.linger(l, c) {
		d.schedule(l)
	}
}

func (d *Disk) queueOf(name string) *fileQueue {
	l := d.queues[name]
	if l == nil {
		l = &fileQueue{name: name, pool: d.pool(name)}
		d.queues[name] = l
		d.below.add(l)
	}
	return l
}

func (d *Disk) pool(name string) *pool {
	top, _, found := strings.Cut(name, "/")
	if !found || checkName(name) != nil {
		top = ""
	}
	p := d.pools[top]
	if p == nil {
		p = &pool{}
		d.pools[top] = p
	}
	return p
}

// waitForOthers makes c wait for conflicting earlier calls in other queues. It waits for the
// removal of a folder above it, and for a listing whose result it could change. A call on a folder
// also waits for calls on the folder's contents (see lastBefore).
func (d *Disk) waitForOthers(c *call) {
	for folder := range foldersAbove(c.name) {
		switch above := d.queues[folder]; {
		case above == nil || above.barrier == nil:
		case d.showsInListing(c, folder):
			c.startAfter(above.barrier)
		case above.removal != nil:
			c.startAfter(above.removal)
		}
	}
	for below := range d.below[c.name] {
		if b := below.lastBefore(c); b != nil {
			c.startAfter(b)
			d.schedule(below) // start any appends that are held back for merging
		}
	}
}

// showsInListing reports whether a call could change the listing of a folder above it. A call in a
// subfolder can only do so by creating that subfolder.
//
// Only such calls may wait for a listing. The deletion of a large topic lists groups/ for seconds,
// and a delayed call on a segment can hold up the journal.
func (d *Disk) showsInListing(c *call, folder string) bool {
	element, rest, _ := strings.Cut(c.name[len(folder):], "/")
	if rest == "" {
		return true
	}
	sub := c.name[:len(folder)+len(element)+1]
	stays := d.made[sub] && (d.queues[sub] == nil || d.queues[sub].removal == nil)
	return c.kind == create && !stays
}

// lastBefore returns the last call in l that must finish before c starts, or nil. c is a call on a
// folder that contains l's file. A folder sync waits only for creations and removals.
func (l *fileQueue) lastBefore(c *call) *call {
	for _, b := range slices.Backward(l.calls) {
		if c.kind != syncAll || b.changesNames() {
			return b
		}
	}
	return nil
}

func (c *call) startAfter(b *call) {
	c.waits++
	b.next = append(b.next, c)
}

// schedule hands a queue to the workers if its first call can begin.
func (d *Disk) schedule(l *fileQueue) {
	delete(d.lingering, l)
	if l.owned || len(l.calls) == 0 || l.calls[0].waits > 0 || d.closed {
		return
	}
	l.owned = true
	p := l.pool
	most := d.poolWorkers
	if l.calls[0].isBackground() {
		p = &d.background
		most = backgroundWorkers
	}
	p.ready = append(p.ready, l)
	if p.workers < most {
		p.workers++
		d.workers.Add(1)
		d.crew.run(func() { d.work(p); d.workers.Done() })
	}
}

// work serves the queues of a pool until none is ready.
func (d *Disk) work(p *pool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(p.ready) > 0 && !d.closed {
		l := p.ready[0]
		p.ready = p.ready[1:]
		calls := l.batch()
		d.mu.Unlock()
		d.perform(l, calls)
		d.closeSurplus(l)
		d.mu.Lock()
		d.finish(l, len(calls))
	}
	p.workers--
}

// batch returns the calls to run next: one call, or several appends in a row.
func (l *fileQueue) batch() []*call {
	n, bytes := 1, l.calls[0].length
	for l.calls[0].kind == appendTo && n < len(l.calls) && bytes < mergeBytes {
		c := l.calls[n]
		if c.kind != appendTo || c.waits > 0 {
			break
		}
		n, bytes = n+1, bytes+c.length
	}
	return l.calls[:n:n]
}

// finish removes the calls that have run from their queue, and starts those that waited for them.
func (d *Disk) finish(l *fileQueue, n int) {
	done := l.calls[:n]
	l.calls = l.calls[n:]
	l.owned = false
	for i, c := range done {
		done[i] = nil
		if c == l.barrier {
			l.barrier = nil
		}
		if c == l.removal {
			l.removal = nil
		}
		for _, next := range c.next {
			next.waits--
			d.schedule(d.queues[next.name])
		}
	}
	d.schedule(l)
	d.forget(l)
}

// forget drops a queue if it has no calls and no state to keep.
func (d *Disk) forget(l *fileQueue) {
	if !l.owned && len(l.calls) == 0 && l.file == nil && l.failed == nil && l.broken == nil {
		delete(d.queues, l.name)
		d.below.remove(l)
	}
}

// checkName checks the name of a file or folder.
func checkName(name string) error {
	if env.IsFolder(name) {
		return env.CheckFolder(name)
	}
	return env.CheckFile(name)
}
