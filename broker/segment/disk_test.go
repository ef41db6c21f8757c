package segment

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/prng"
)

// disk is an env.Disk in memory that can crash. A crash loses a random part of what was not synced.
// Callbacks fire only when the test calls disk.run or disk.step.
type disk struct {
	rng *prng.Stream
	// visible has the files that the process sees. durable has the files whose names are synced.
	visible, durable map[string]*file
	answers          []func()
	files            *files.Files
	// failSync is the name of a file whose next sync fails. Its unsynced writes then never become
	// durable, but reads still return them, as from the page cache.
	failSync string
	// If failLoad is n > 0, the nth call of Load and all later ones fail.
	failLoad int
	// failed[name] is the error of a failed call, such as the removal of a missing file. The next
	// sync of this name returns the error.
	failed      map[string]error
	loads       int
	loadedBytes int
	// recycledBytes counts the loaded bytes that the store has given back.
	recycledBytes int
}

type file struct {
	// visible is the contents that loads show, and durable the synced contents.
	visible, durable []byte
	// unsynced holds the writes since the last sync.
	unsynced []op
	// calls is the number of writes before those in unsynced.
	calls  int
	failed error
}

// op is a write at a position. If data is nil, it is a truncation to that position.
type op struct {
	position int64
	data     []byte
}

const sector = 512

func newDisk(seed uint64) *disk {
	d := &disk{rng: prng.New(seed), visible: map[string]*file{}, durable: map[string]*file{}, failed: map[string]error{}}
	d.files = files.New(d)
	return d
}

// testGroup is the raft group whose log the tests write.
const testGroup api.GroupID = 3

// log returns the folder and the raft group of the log on this disk.
func (d *disk) log() Log { return Log{Files: d.files, Folder: folder, Group: testGroup} }

// run completes disk calls until none is pending.
func (d *disk) run() {
	for len(d.answers) > 0 {
		d.step()
	}
}

// step completes the oldest pending disk call.
func (d *disk) step() {
	next := d.answers[0]
	d.answers = d.answers[1:]
	next()
}

// crash loses a random part of the unsynced calls, and starts a new process.
func (d *disk) crash() {
	names := map[string]*file{}
	for _, name := range slices.Sorted(maps.Keys(d.visible)) {
		if d.visible[name] == d.durable[name] || d.rng.Chance(1, 2) {
			names[name] = d.visible[name]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.durable)) {
		if d.visible[name] != d.durable[name] && names[name] == nil && (d.visible[name] != nil || d.rng.Chance(1, 2)) {
			names[name] = d.durable[name]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		names[name].crash(d.rng)
	}
	d.visible, d.durable = names, maps.Clone(names)
	d.restart()
}

// restart starts a new process, and leaves the disk as it is.
func (d *disk) restart() {
	d.answers, d.failed = nil, map[string]error{}
	d.files = files.New(d)
}

func (f *file) crash(rng *prng.Stream) {
	b := bytes.Clone(f.durable)
	ops := f.unsynced
	switch rng.Below(4) {
	case 0:
		ops = nil
	case 1: // a prefix of the writes survives, and the last of them is torn
		if len(ops) > 0 {
			ops = ops[:rng.Below(int64(len(ops)))+1]
			for _, o := range ops[:len(ops)-1] {
				b = o.apply(b)
			}
			b = ops[len(ops)-1].tear(b, rng)
		}
	case 2: // random sectors of each write survive
		for _, o := range ops {
			b = o.tear(b, rng)
		}
	default:
		for _, o := range ops {
			b = o.apply(b)
		}
	}
	f.visible, f.durable, f.failed = b, bytes.Clone(b), nil
	f.calls, f.unsynced = 0, nil
}

func (o op) apply(b []byte) []byte {
	if o.data == nil {
		return resize(b, o.position)
	}
	b = resize(b, max(int64(len(b)), o.position+int64(len(o.data))))
	copy(b[o.position:], o.data)
	return b
}

// tear applies a write to some of its sectors only.
func (o op) tear(b []byte, rng *prng.Stream) []byte {
	if rng.Chance(1, 4) {
		return b
	}
	if o.data == nil {
		return o.apply(b)
	}
	whole := o.apply(bytes.Clone(b))
	b = resize(b, int64(len(whole)))
	for at := o.position / sector * sector; at < int64(len(whole)); at += sector {
		if rng.Chance(2, 3) {
			end := min(at+sector, int64(len(whole)))
			copy(b[at:end], whole[at:end])
		}
	}
	return b
}

// resize returns b cut or extended with zeros to the given size. It may reuse and change b's array.
func resize(b []byte, size int64) []byte {
	if size <= int64(len(b)) {
		return b[:size]
	}
	return append(b, make([]byte, size-int64(len(b)))...)
}

func (d *disk) write(name string, o op) {
	f := d.visible[name]
	if f == nil {
		d.failed[name] = env.ErrNotExist
		return
	}
	f.unsynced = append(f.unsynced, o)
	f.visible = o.apply(f.visible)
}

func (d *disk) Create(name string, size int64) {
	if f := d.visible[name]; f != nil {
		f.failed = env.ErrExist
		return
	}
	d.visible[name] = &file{visible: make([]byte, size)}
}

func (d *disk) Append(name string, data []byte) {
	end := int64(0)
	if f := d.visible[name]; f != nil {
		end = int64(len(f.visible))
	}
	d.write(name, op{end, data})
}

func (d *disk) WriteAt(name string, position int64, data []byte) {
	d.write(name, op{position, data})
}

func (d *disk) Truncate(name string, size int64) { d.write(name, op{size, nil}) }

func (d *disk) Remove(name string) {
	switch {
	case d.visible[name] != nil:
		delete(d.visible, name)
	case strings.HasSuffix(name, "/") && len(d.list(name)) > 0:
		d.failed[name] = env.ErrIO
	case !strings.HasSuffix(name, "/"):
		d.failed[name] = env.ErrNotExist
	}
}

// Sync makes the earlier writes durable, but only once the test calls d.step or d.run.
func (d *disk) Sync(t env.Ticket, name string) {
	settle := d.sync(name)
	d.answers = append(d.answers, func() { d.files.Synced(t, settle()) })
}

func (d *disk) sync(name string) func() error {
	if err := d.failed[name]; err != nil {
		delete(d.failed, name)
		return func() error { return err }
	}
	if name == "" || strings.HasSuffix(name, "/") {
		seen := maps.Clone(d.visible)
		return func() error { return d.syncFolder(name, seen) }
	}
	f := d.visible[name]
	if f == nil {
		return func() error { return env.ErrNotExist }
	}
	if d.failSync == name {
		d.failSync, f.calls, f.unsynced = "", f.calls+len(f.unsynced), nil
		return func() error { return env.ErrIO }
	}
	through := f.calls + len(f.unsynced)
	return func() error { return f.sync(through) }
}

// sync makes the file's writes durable up to the given sequence number. Writes are numbered from
// the file's creation or the last crash.
func (f *file) sync(through int) error {
	for ; f.calls < through && len(f.unsynced) > 0; f.calls++ {
		f.durable = f.unsynced[0].apply(f.durable)
		f.unsynced = f.unsynced[1:]
	}
	err := f.failed
	f.failed = nil
	return err
}

func (d *disk) syncFolder(folder string, seen map[string]*file) error {
	for name := range d.durable {
		if strings.HasPrefix(name, folder) && seen[name] == nil {
			delete(d.durable, name)
		}
	}
	for name, f := range seen {
		if strings.HasPrefix(name, folder) {
			d.durable[name] = f
		}
	}
	return nil
}

func (d *disk) Load(t env.Ticket, name string, position int64, length int) {
	d.loads++
	d.loadedBytes += length
	var data []byte
	err := env.ErrNotExist
	if f := d.visible[name]; f != nil {
		from := min(position, int64(len(f.visible)))
		data, err = bytes.Clone(f.visible[from:min(from+int64(length), int64(len(f.visible)))]), nil
	}
	if d.failLoad--; d.failLoad == 0 {
		d.failLoad, data, err = 1, nil, env.ErrIO
	}
	d.answers = append(d.answers, func() { d.files.Loaded(t, data, err) })
}

// Recycle overwrites the data, so that a test sees if the store still uses it.
func (d *disk) Recycle(data []byte) {
	d.recycledBytes += len(data)
	clear(data[:cap(data)])
}

func (d *disk) Free() int64 { return 1 << 40 }

func (d *disk) List(t env.Ticket, folder string) {
	entries := d.list(folder)
	d.answers = append(d.answers, func() { d.files.Listed(t, entries, nil) })
}

// list returns the entries of a folder. A folder exists as long as it has files.
func (d *disk) list(folder string) []env.FileInfo {
	var entries []env.FileInfo
	for _, name := range slices.Sorted(maps.Keys(d.visible)) {
		rest, ok := strings.CutPrefix(name, folder)
		if !ok {
			continue
		}
		e := env.FileInfo{Name: name, Size: int64(len(d.visible[name].visible))}
		if below, _, deep := strings.Cut(rest, "/"); deep {
			e = env.FileInfo{Name: folder + below + "/"}
		}
		if !slices.Contains(entries, e) {
			entries = append(entries, e)
		}
	}
	return entries
}
