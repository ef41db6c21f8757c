// Package disk is a simulated disk that can lose power. It keeps every file twice: as the process
// sees it, and as it is on stable storage (see Disk.Platter). Stable storage lacks the changes that
// were not synced yet. A crash decides which of them reach stable storage, change by change and
// sector by sector. A kill of the process loses the calls that were not carried out yet.
//
// Each random draw is a hash of the seed, the disk and the number of the operation or crash. So if
// a fault is removed from a plan, the other faults still draw the same numbers.
//
// A disk holds the files of one node, across restarts. It does not know their formats.
//
// This package is not a stable API.
package disk

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/eventqueue"
)

// Kind is the kind of an Operation.
type Kind uint8

// Kinds of Operation.
const (
	Create Kind = iota
	Write
	Truncate
	Remove
	Sync
)

var kindNames = [...]string{Create: "create", Write: "write", Truncate: "truncate", Remove: "remove", Sync: "sync"}

// String returns the kind's name.
func (k Kind) String() string { return kindNames[k] }

// Operation is a change of the disk, as a Watcher sees it.
type Operation struct {
	Kind Kind
	// Name is the name of the file or folder.
	Name string
	// Position is the position of a Write. For a creation or truncation, it is the new size.
	Position int64
	// Data is what a Write writes. It must not be changed.
	Data []byte
}

// Watcher is called for each operation. It must not call the disk.
type Watcher interface {
	// Called: the process called the operation, and sees its effect from now on.
	Called(op Operation)
	// Durable: the write survives any crash from now on.
	Durable(op Operation)
	// SyncFailed: the process is told that a sync of a file or folder has failed.
	SyncFailed(name string, err error)
}

// Disk is the tree of files of one node. It outlasts restarts of the node.
type Disk struct {
	agenda  *eventqueue.Agenda
	watcher Watcher
	seed    uint64 // already mixed with the disk's number
	speed   Speed

	life        uint64
	operations  uint64 // counter, hashed into each random delay
	crashes     uint64 // counter, hashed into the random effects of each crash
	made        uint64 // counts the files created, to give each a number
	stalledTill env.Time
	loadedAt    env.Time // when the last load began
	slow        int64    // factor of all delays, at least 1
	limit       int64    // greatest sum of the sizes of all files; below 0 is unlimited
	hidden      bool     // Handle.Free ignores the limit; see HideLimit
	lying       bool     // see Lie
	// loads has the times at which the running process's loads under way began, in order.
	loads []env.Time
	// latest has the running process's last call on each file or folder that it has changed.
	latest map[string]*call
	paging
	bandwidth
	lagging
	tree
	faults
}

// tree is the files and folders, as the process sees them.
type tree struct {
	files   map[string]*file
	folders map[string]*folder // the root is ""
	// names caches the sorted keys of files. It is nil after they have changed.
	names []string
}

// newTree makes a tree with only the root.
func newTree() tree {
	return tree{files: make(map[string]*file), folders: map[string]*folder{"": newFolder("")}}
}

// New returns an empty disk.
func New(a *eventqueue.Agenda, seed uint64, speed Speed, watcher Watcher) *Disk {
	return &Disk{
		agenda: a, watcher: watcher, seed: seed, speed: speed, slow: 1, limit: -1, tree: newTree(),
	}
}

// Open returns the handle through which a newly started process uses the disk. Calls on earlier
// handles are ignored from now on. When a sync, load or listing completes, the disk calls
// answer(f), which must run f on the process to deliver the result.
func (d *Disk) Open(answer func(func(env.Process))) *Handle {
	d.endLife()
	d.pieceBegins = nil
	d.failed = false
	for i := range d.hits {
		d.hits[i].lacksWrites, d.hits[i].misread = false, false
	}
	return &Handle{disk: d, life: d.life, answer: answer, failed: make(map[string]error), broken: make(map[string]bool)}
}

// endLife invalidates the process's Handle.
func (d *Disk) endLife() {
	d.life++
	d.loads = nil
	d.latest = make(map[string]*call)
}

// Slow multiplies every delay from now on; 1 is the normal speed.
func (d *Disk) Slow(factor int64) { d.slow = max(factor, 1) }

// Stall keeps all syncs, loads and listings from completing until t.
func (d *Disk) Stall(t env.Time) { d.stalledTill = max(d.stalledTill, t) }

// LimitFree sets the number of free bytes; a number below 0 removes the limit.
func (d *Disk) LimitFree(room int64) {
	d.limit, d.hidden = room, false
	if room >= 0 {
		d.limit += d.used()
	}
}

// HideLimit makes the disk report free space although writes fail. A quota or a lack of inodes has
// this effect on a real disk. LimitFree ends it.
func (d *Disk) HideLimit() { d.hidden = true }

// Free returns the number of free bytes.
func (d *Disk) Free() int64 {
	if d.limit < 0 {
		return math.MaxInt64
	}
	return max(d.limit-d.used(), 0)
}

func (t *tree) used() (bytes int64) {
	for _, name := range t.sortedNames() {
		bytes += int64(len(t.files[name].seen))
	}
	return bytes
}

// Names lists all files, as the process sees them, sorted.
func (t *tree) Names() []string { return slices.Clone(t.sortedNames()) }

func (t *tree) sortedNames() []string {
	if t.names == nil {
		t.names = slices.Sorted(maps.Keys(t.files))
	}
	return t.names
}

// bind gives a name to a file, or removes the name if f is nil.
func (t *tree) bind(name string, f *file) {
	t.names = nil
	if f == nil {
		delete(t.files, name)
	} else {
		t.files[name] = f
	}
}

// Folders lists all folders except the root, as the process sees them, sorted.
func (t *tree) Folders() []string { return slices.Sorted(maps.Keys(t.folders))[1:] }

// Contents returns a file as the process sees it, or nil if the file does not exist. The bytes are
// valid until the next call, and the caller must not change them.
func (t *tree) Contents(name string) []byte {
	f := t.files[name]
	if f == nil {
		return nil
	}
	return f.seen
}

// Platter returns the synced content of a file. This is what remains if the power fails and all
// unsynced changes are lost. It returns nil if the file would be gone.
func (t *tree) Platter(name string) []byte {
	if f := t.folders[parent(name)]; f != nil && f.durable[name] != nil {
		return f.durable[name].durable
	}
	return nil
}

// SyncedParts returns the synced bytes of a file, and whether the file's directory entry is synced
// too. The file must exist.
func (t *tree) SyncedParts(name string) (data []byte, named bool) {
	f := t.files[name]
	return f.durable, t.folders[parent(name)].durable[name] == f
}

// isValidName reports whether env.Disk allows a name for a file. For a folder, pass the name
// without the slash at its end.
func isValidName(name string) bool {
	for element := range strings.SplitSeq(name, "/") {
		if element == "" || element == "." || element == ".." {
			return false
		}
		for i := range len(element) {
			if !strings.Contains("abcdefghijklmnopqrstuvwxyz0123456789-_.", element[i:i+1]) {
				return false
			}
		}
	}
	return true
}

// isPathTaken reports whether a file cannot be created because its path is taken: there is a folder
// of that name, or one of the folders above it is a file.
func (t *tree) isPathTaken(name string) bool {
	if t.folders[name+"/"] != nil {
		return true
	}
	for above := parent(name); above != ""; above = parent(above) {
		if t.files[strings.TrimSuffix(above, "/")] != nil {
			return true
		}
	}
	return false
}

// parent returns the folder of a file or folder.
func parent(name string) string {
	return name[:strings.LastIndexByte(strings.TrimSuffix(name, "/"), '/')+1]
}

// makeFolder creates a folder and its parent folders, durably.
func (t *tree) makeFolder(name string) *folder {
	if f := t.folders[name]; f != nil {
		return f
	}
	above := t.makeFolder(parent(name))
	f := newFolder(name)
	t.folders[name] = f
	above.pending = append(above.pending, rename{name: name, folder: f})
	above.settle(above.changeCount())
	return f
}

// list returns the direct entries of a folder.
func (t *tree) list(folder string) []env.FileInfo {
	var entries []env.FileInfo
	for _, name := range t.sortedNames() {
		if parent(name) == folder {
			entries = append(entries, env.FileInfo{Name: name, Size: int64(len(t.files[name].seen))})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.folders)) {
		if name != "" && parent(name) == folder {
			entries = append(entries, env.FileInfo{Name: name})
		}
	}
	slices.SortFunc(entries, func(a, b env.FileInfo) int { return strings.Compare(a.Name, b.Name) })
	return entries
}
