package disk

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
)

// Handle gives a process access to the disk until the process ends. It implements env.Disk.
type Handle struct {
	disk   *Disk
	life   uint64
	answer func(func(env.Process))
	// failed holds each file's first error since its last Sync. The file's next Sync returns it.
	failed map[string]error
	// broken holds the names of files that had a failed sync. Every later sync of such a file fails
	// too.
	broken map[string]bool
	// recycled is memory that the process has given back, nil if there is none.
	recycled []byte
}

var (
	_ env.Disk     = (*Handle)(nil)
	_ env.Recycler = (*Handle)(nil)
)

// Create makes a file; see env.Disk.
func (h *Handle) Create(name string, size int64) {
	d := h.disk
	switch {
	case h.dead():
		return
	case d.files[name] != nil:
		h.fail(name, env.ErrExist)
		return
	case !isValidName(name), d.isPathTaken(name):
		h.fail(name, env.ErrIO)
		return
	case size > d.Free():
		h.refuse(name)
		return
	}
	above := d.makeFolder(parent(name))
	d.made++
	f := &file{name: name, number: d.made}
	d.bind(name, f)
	c := d.enqueue(name)
	c.creates = true
	above.pending = append(above.pending, rename{name: name, file: f, call: c})
	f.addChange(change{position: size, call: c})
	d.watcher.Called(Operation{Kind: Create, Name: name, Position: size})
}

// Append writes at the end of a file; see env.Disk.
func (h *Handle) Append(name string, pieces ...[]byte) {
	if f := h.file(name); f != nil {
		h.write(f, int64(len(f.seen)), pieces)
	}
}

// WriteAt writes at a position of a file; see env.Disk.
func (h *Handle) WriteAt(name string, position int64, pieces ...[]byte) {
	if f := h.file(name); f != nil {
		h.write(f, position, pieces)
	}
}

// Truncate sets a file's size; see env.Disk.
func (h *Handle) Truncate(name string, size int64) {
	f := h.file(name)
	switch {
	case f == nil:
	case size-int64(len(f.seen)) > h.disk.Free():
		h.refuse(name)
	default:
		f.addChange(change{position: size, call: h.disk.enqueue(name)})
		h.disk.watcher.Called(Operation{Kind: Truncate, Name: name, Position: size})
	}
}

// Remove removes a file or an empty folder; see env.Disk.
func (h *Handle) Remove(name string) {
	d := h.disk
	switch {
	case h.dead():
		return
	case d.files[name] != nil:
		d.bind(name, nil)
		delete(d.lengths, name)
		delete(h.broken, name)
	case name != "" && d.folders[name] != nil:
		if len(d.list(name)) > 0 {
			h.fail(name, env.ErrIO)
			return
		}
		delete(d.folders, name)
	default:
		h.fail(name, env.ErrNotExist)
		return
	}
	above := d.folders[parent(name)]
	above.pending = append(above.pending, rename{name: name, call: d.enqueue(name)})
	d.watcher.Called(Operation{Kind: Remove, Name: name})
}

// Sync makes a file or folder durable; see env.Disk.
func (h *Handle) Sync(ticket env.Ticket, name string) {
	if h.dead() {
		return
	}
	d := h.disk
	d.watcher.Called(Operation{Kind: Sync, Name: name})
	err := h.failed[name]
	delete(h.failed, name)
	answer := h.answerAfter(d.latest[name])
	if f := d.files[name]; f != nil {
		through, broken := f.changeCount(), d.failsSync(f)
		h.scheduleEnd(&f.queue, d.syncDelay(f), func() {
			switch {
			case broken || h.broken[name]:
				f.drop(through)
				h.broken[name] = true
				err = cmp.Or(err, env.ErrIO)
			case err == nil:
				if d.lying {
					f.detach(through)
				}
				d.persist(func() { d.settleFile(f, through) })
			}
			if err != nil {
				d.watcher.SyncFailed(name, err)
			}
			answer(func(p env.Process) { p.Synced(ticket, err) })
		})
		return
	}
	if f := d.folders[name]; f != nil {
		through := f.changeCount()
		h.scheduleEnd(&f.queue, d.syncDelay(nil), func() {
			if d.lying {
				f.finishCalls(through)
			}
			d.persist(func() { f.settle(through) })
			answer(func(p env.Process) { p.Synced(ticket, err) })
		})
		return
	}
	if err == nil {
		err = env.ErrNotExist
	}
	h.scheduleEnd(&queue{}, d.syncDelay(nil), func() {
		answer(func(p env.Process) { p.Synced(ticket, err) })
	})
}

// settleFile puts a file's changes up to the given number on stable storage. A fault may misdirect one of them.
func (d *Disk) settleFile(f *file, through uint64) {
	astray, led := d.divert(f, through)
	d.reportDurable(f, f.settle(through))
	if led {
		d.misplace(f, astray)
	}
}

// Load reads a range of a file; see env.Disk.
func (h *Handle) Load(ticket env.Ticket, name string, position int64, length int) {
	h.disk.plainLoads++
	h.load(name, position, length, h.disk.loadDelay, func(p env.Process, data []byte, err error) {
		p.Loaded(ticket, data, err)
	})
}

// load reads a range of a file, and calls done after the delay for so many bytes.
func (h *Handle) load(
	name string, position int64, length int, delay func(bytes int) env.Time, done func(env.Process, []byte, error),
) {
	if h.dead() {
		return
	}
	h.disk.loadedAt = h.disk.agenda.Now()
	answer := h.answerAfter(h.disk.latest[name])
	f := h.disk.files[name]
	if f == nil {
		h.scheduleEnd(&queue{}, delay(0), func() {
			answer(func(p env.Process) { done(p, nil, env.ErrNotExist) })
		})
		return
	}
	size := int64(len(f.seen))
	from := min(position, size)
	data := h.copyOf(f.seen[from:min(from+int64(length), size)])
	h.disk.readStale(f, data)
	var err error
	if h.disk.unreadable(f, from, len(data)) || h.disk.failsRead(name) {
		data, err = nil, env.ErrIO
	}
	ended := h.disk.beginLoad()
	h.scheduleEnd(&f.queue, delay(len(data)), func() {
		ended()
		answer(func(p env.Process) { done(p, data, err) })
	})
}

// copyOf copies the data of a Load, into recycled memory if the latest one is large enough.
func (h *Handle) copyOf(data []byte) []byte {
	if h.recycled == nil || len(data) > cap(h.recycled) || len(data) < cap(h.recycled)/maxSlack {
		return slices.Clone(data)
	}
	data, h.recycled = append(h.recycled[:0], data...), nil
	return data
}

// maxSlack is how many times as large as a Load its recycled memory may be.
const maxSlack = 8

// Recycle overwrites the data of a Load, so that a process which still uses it fails. It keeps the
// memory for a later Load; see env.Recycler.
func (h *Handle) Recycle(data []byte) {
	clear(data[:cap(data)])
	if cap(data) > cap(h.recycled) || cap(data) < cap(h.recycled)/maxSlack {
		h.recycled = data
	}
}

// List lists a folder; see env.Disk.
func (h *Handle) List(ticket env.Ticket, name string) {
	if h.dead() {
		return
	}
	var err error
	if name != "" && (!strings.HasSuffix(name, "/") || !isValidName(name[:len(name)-1])) {
		err = env.ErrIO
	}
	entries, answer := h.disk.list(name), h.answerAfter(h.disk.latestBelow(name)...)
	if h.disk.failsRead(name) {
		entries, err = nil, env.ErrIO
	}
	h.scheduleEnd(&queue{}, h.disk.loadDelay(0), func() {
		answer(func(p env.Process) { p.Listed(ticket, entries, err) })
	})
}

// Free is the free space that the process sees; see env.Disk.
func (h *Handle) Free() int64 {
	if h.disk.hidden {
		return math.MaxInt64
	}
	return h.disk.Free()
}

// answerAfter returns the function that answers an operation which waits for some calls. The answer
// proves that these calls were carried out.
func (h *Handle) answerAfter(calls ...*call) func(func(env.Process)) {
	return func(result func(env.Process)) {
		for _, c := range calls {
			c.finish()
		}
		h.answer(result)
	}
}

func (h *Handle) dead() bool { return h.life != h.disk.life }

// file finds a file by its name. If there is no such file, it returns nil and saves the error for
// the next Sync of that name.
func (h *Handle) file(name string) *file {
	if h.dead() {
		return nil
	}
	f := h.disk.files[name]
	if f == nil {
		h.fail(name, env.ErrNotExist)
	}
	return f
}

func (h *Handle) fail(name string, err error) {
	if h.failed[name] == nil {
		h.failed[name] = err
	}
}

func (h *Handle) refuse(name string) {
	h.disk.noteHarm(name, FailedWrite)
	h.fail(name, env.ErrNoSpace)
}

func (h *Handle) write(f *file, position int64, pieces [][]byte) {
	data := join(pieces)
	if len(data) == 0 {
		return
	}
	if h.disk.failsWrite(f) {
		h.fail(f.name, env.ErrIO)
		return
	}
	if free := h.disk.Free(); position+int64(len(data))-int64(len(f.seen)) > free {
		// Like a real disk, this one writes the bytes that still fit.
		h.refuse(f.name)
		data = data[:max(int64(len(f.seen))+free-position, 0)]
		if len(data) == 0 {
			return
		}
	}
	f.unsynced += len(data)
	f.addChange(change{position: position, data: data, pieces: pieces, call: h.disk.enqueue(f.name)})
	h.disk.watcher.Called(Operation{Kind: Write, Name: f.name, Position: position, Data: data})
}

func join(pieces [][]byte) []byte {
	if len(pieces) == 1 {
		return pieces[0]
	}
	return slices.Concat(pieces...)
}

// reportDurable reports the durable writes to the watcher.
func (d *Disk) reportDurable(f *file, changes []change) {
	for _, c := range changes {
		d.repairOverwritten(f, c)
		if c.data != nil {
			d.watcher.Durable(Operation{Kind: Write, Name: f.name, Position: c.position, Data: c.data})
		}
	}
}
