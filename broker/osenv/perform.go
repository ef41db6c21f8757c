package osenv

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
)

// zeros is the buffer that is written repeatedly to zero-fill a new file.
var zeros [256 << 10]byte

// fillSync is how many bytes of zeros are written between two syncs.
const fillSync = 4 << 20

// The kernel's own readahead is off, because it would read for background work beyond its budget. Instead, a
// Load of at least minReadAhead bytes reads as much again ahead, up to maxReadAhead.
const (
	minReadAhead = 64 << 10
	maxReadAhead = 1 << 20
)

// errRange: a size, position or length is negative.
var errRange = errors.New("negative size or position")

// perform runs one disk operation from a file's queue, or several consecutive appends. The calling
// worker must own the queue.
func (d *Disk) perform(l *fileQueue, calls []*call) {
	c := calls[0]
	err := c.check()
	switch c.kind {
	case load:
		d.load(l, c, err)
		return
	case loadPiece:
		d.loadPiece(l, c, err)
		return
	case writeBack:
		l.writeBack(c, err)
		d.driver.inbox.addNow(func(p env.Process) { p.Loaded(c.ticket, nil, nil) })
		return
	case writeOut:
		l.writeBack(c, err)
		return
	case list:
		d.list(c, err)
		return
	case evict:
		if err == nil && l.file != nil {
			l.file.Evict(c.position, int64(c.length))
		}
		return
	case syncAll:
		d.sync(l, c, err)
		return
	}
	if err == nil {
		err = d.change(l, calls)
	}
	if l.failed == nil {
		l.failed = err
	}
}

// check returns an error for a call with an impossible name, position or length.
func (c *call) check() error {
	err := checkName(c.name)
	switch {
	case err != nil:
	case c.position < 0 || c.length < 0:
		err = errRange
	case c.kind == list && !env.IsFolder(c.name),
		c.kind == remove && c.name == "",
		c.kind != list && c.kind != remove && c.kind != syncAll && env.IsFolder(c.name):
		err = env.ErrName
	}
	return explain(err, "use", c.name)
}

func (d *Disk) change(l *fileQueue, calls []*call) error {
	c := calls[0]
	switch c.kind {
	case create:
		return d.create(l, c.position)
	case remove:
		return d.remove(l)
	}
	if err := d.open(l); err != nil {
		return err
	}
	switch c.kind {
	case appendTo:
		return l.write(l.size, calls)
	case writeAt, writeCached:
		return l.write(c.position, calls)
	case truncate:
		return l.truncate(c.position)
	}
	panic(fmt.Sprintf("osenv: no such call: %d", c.kind))
}

// write writes the data of some calls to the open file. If that fails, it tries to restore the file's size.
func (l *fileQueue) write(position int64, calls []*call) error {
	pieces, end := make([][]byte, 0, 2*len(calls)), position
	for _, c := range calls {
		pieces, end = append(pieces, c.pieces...), end+int64(c.length)
	}
	if end == position {
		return nil
	}
	var err error
	if calls[0].kind == writeCached {
		err = l.file.WriteCached(position, pieces[0])
	} else {
		err = l.file.WriteAt(position, pieces...)
	}
	if err == nil {
		l.size = max(l.size, end)
	} else if end > l.size {
		err = errors.Join(err, l.file.Truncate(l.size))
	}
	return explain(err, "write", l.name)
}

func (l *fileQueue) truncate(size int64) error {
	if err := l.file.Truncate(size); err != nil {
		return explain(err, "truncate", l.name)
	}
	l.size = size
	return nil
}

// create makes a file of zeros. If that fails, it leaves no file.
func (d *Disk) create(l *fileQueue, size int64) error {
	if err := d.makeFolder(env.Above(l.name)); err != nil {
		return err
	}
	file, _, err := d.fs.Open(l.name, true)
	if err != nil {
		return explain(err, "create", l.name)
	}
	if err := d.fill(file, size); err != nil {
		err = errors.Join(err, file.Close(), d.fs.Remove(l.name))
		return explain(err, "create", l.name)
	}
	d.noteOpen(l, file, size)
	return nil
}

// fill writes zeros. It syncs a large file piece by piece. One long sync would delay the syncs of
// other files.
func (d *Disk) fill(file File, size int64) error {
	for position := int64(0); position < size; {
		n := min(size-position, int64(len(zeros)))
		if err := file.WriteAt(position, zeros[:n]); err != nil {
			return err
		}
		position += n
		if position%fillSync == 0 && position < size {
			d.syncs.Add(1)
			if err := file.Sync(); err != nil {
				return err
			}
		}
	}
	return nil
}

// makeFolder makes a folder and the folders above it, and syncs them. It does nothing if this
// process has already synced the folder. A folder from an earlier process is synced again, because
// that process may have ended before the sync.
//
// Workers make folders in parallel, because a large topic needs thousands. If two make the same
// folder, both sync it.
func (d *Disk) makeFolder(name string) error {
	if d.folderExists(name) {
		return nil
	}
	err := d.makeFolders(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		d.unmade[name] = err
	} else {
		delete(d.unmade, name)
	}
	return err
}

// whyMissing returns the reason why a folder could not be made, such as a full disk. Later calls
// fail because the folder is missing, and their errors should give this reason.
func (d *Disk) whyMissing(folder string, err error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if why := d.unmade[folder]; why != nil && errors.Is(err, env.ErrNotExist) {
		return why
	}
	return err
}

func (d *Disk) makeFolders(name string) error {
	if d.folderExists(name) {
		return nil
	}
	above := env.Above(name)
	if err := d.makeFolders(above); err != nil {
		return err
	}
	if err := d.fs.MakeFolder(name); err != nil && !errors.Is(err, fs.ErrExist) {
		return explain(err, "make folder", name)
	}
	d.syncs.Add(1)
	if err := d.fs.SyncFolder(above); err != nil {
		return explain(err, "sync folder", above)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.made[name] = true
	return nil
}

// folderExists reports whether this process knows that the folder exists and is synced.
func (d *Disk) folderExists(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.made[name]
}

// remove removes a file or folder, and clears any sync error remembered for it.
func (d *Disk) remove(l *fileQueue) error {
	d.closeFile(l)
	if env.IsFolder(l.name) {
		d.mu.Lock()
		delete(d.made, l.name)
		d.mu.Unlock()
	}
	if err := d.fs.Remove(l.name); err != nil {
		return explain(err, "remove", l.name)
	}
	l.broken = nil
	return nil
}

// sync answers a call of Sync. If a call on the file has failed since the last sync, the answer is
// the first such error (l.failed). Once a sync has failed, later syncs of the file fail untried
// (l.broken). Otherwise the answer is the result of this sync.
func (d *Disk) sync(l *fileQueue, c *call, err error) {
	if err == nil && l.broken == nil {
		err = d.syncNow(l)
	}
	err = cmp.Or(l.failed, l.broken, err)
	l.failed = nil
	d.driver.inbox.addNow(func(p env.Process) { p.Synced(c.ticket, err) })
}

func (d *Disk) syncNow(l *fileQueue) error {
	if env.IsFolder(l.name) {
		d.syncs.Add(1)
		return d.whyMissing(l.name, l.rememberSyncError(d.fs.SyncFolder(l.name)))
	}
	if err := d.open(l); err != nil {
		return err
	}
	d.syncs.Add(1)
	return l.rememberSyncError(l.file.Sync())
}

// rememberSyncError remembers a failed sync. It ignores the error that the file does not exist.
func (l *fileQueue) rememberSyncError(err error) error {
	err = explain(err, "sync", l.name)
	if err != nil && !errors.Is(err, env.ErrNotExist) {
		l.broken = err
	}
	return err
}

func (d *Disk) load(l *fileQueue, c *call, err error) {
	var data []byte
	if err == nil {
		err = d.open(l)
	}
	if err == nil && c.position < l.size {
		data = d.memory(int(min(int64(c.length), l.size-c.position)))
		var n int
		n, err = l.file.ReadAt(data, c.position)
		data = data[:n]
		if errors.Is(err, io.EOF) {
			err = nil
		}
		err = explain(err, "read", l.name)
	}
	if err != nil {
		data = nil
	}
	d.driver.inbox.addNow(func(p env.Process) { p.Loaded(c.ticket, data, err) })

	// A start and the catch-up of a follower read on where a long load has ended.
	if len(data) >= minReadAhead {
		l.file.ReadAhead(c.position+int64(len(data)), int64(min(len(data), maxReadAhead)))
	}
}

func (d *Disk) list(c *call, err error) {
	var entries []env.FileInfo
	if err == nil {
		entries, err = d.fs.List(c.name)
		err = explain(err, "list", c.name)
	}
	if errors.Is(err, env.ErrNotExist) {
		entries, err = nil, nil
	}
	slices.SortFunc(entries, func(a, b env.FileInfo) int { return strings.Compare(a.Name, b.Name) })
	d.driver.inbox.addNow(func(p env.Process) { p.Listed(c.ticket, entries, err) })
}
