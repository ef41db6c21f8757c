// Package disktest gives the test of a storage package one simulated disk, and a process on it that
// the test advances step by step. The disk answers in the order of the calls. What survives a crash
// is decided by package disk, as in a simulation.
//
// This package is not a stable API.
package disktest

import (
	"bytes"
	"maps"
	"path"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/eventqueue"
)

// Disk is a simulated disk with a running process. After the end of a process, the next one starts
// at once.
type Disk struct {
	*disk.Disk
	// Files is how the running process uses the disk.
	Files *files.Files
	// Writes, Loads and Lists count the calls of all processes. A test may reset them.
	Writes, Loads, Lists int
	// LoadedBytes counts the bytes that loads asked for, and RecycledBytes those given back.
	LoadedBytes, RecycledBytes int
	// OnLoaded and OnListed, unless nil, replace the result of each load or listing that succeeded.
	OnLoaded func([]byte) ([]byte, error)
	OnListed func([]env.FileInfo) ([]env.FileInfo, error)
	// Discard makes WriteAt do nothing, so that a benchmark measures only its caller.
	Discard bool

	agenda  *eventqueue.Agenda
	process *process
}

// New returns an empty disk. The seed decides what its crashes destroy.
func New(seed uint64) *Disk {
	d := &Disk{agenda: eventqueue.New()}
	d.Disk = disk.New(d.agenda, seed, disk.Speed{}, unwatched{})
	d.start()
	return d
}

// Of returns a disk with the given files, all synced.
func Of(contents map[string][]byte) *Disk {
	d := New(1)
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		d.Put(name, contents[name])
	}
	return d
}

// Put creates or replaces a file, and syncs it. It completes all pending calls.
func (d *Disk) Put(name string, data []byte) {
	if slices.Contains(d.Names(), name) {
		d.Unlink(name)
	}
	folder, _ := path.Split(name)
	d.Files.Create(name, 0)
	d.process.Handle.Append(name, data)
	for _, name := range []string{name, folder} {
		d.Files.Sync(name, func(err error) {
			if err != nil {
				panic("disktest: put " + name + ": " + err.Error())
			}
		})
	}
	d.Run()
}

// Snapshot returns a copy of all files, as the process sees them.
func (d *Disk) Snapshot() map[string][]byte {
	all := map[string][]byte{}
	for _, name := range d.Names() {
		all[name] = bytes.Clone(d.Contents(name))
	}
	return all
}

// Pending counts the syncs, loads and listings that have no answer yet.
func (d *Disk) Pending() int { return d.agenda.Len() }

// Step completes the oldest pending call. It returns false if there is none.
func (d *Disk) Step() bool { return d.agenda.Next(0) }

// Run completes calls until none is pending.
func (d *Disk) Run() {
	for d.Step() {
	}
}

// FailSyncOf fails the sync of a file that completes next, as on Linux: the unsynced data can still
// be read, but is not on the disk. Later syncs succeed, and do not write it either. The sync of a
// folder only reports the error.
func (d *Disk) FailSyncOf(name string) {
	d.process.failing = name
	d.markFileClean(name)
}

func (d *Disk) markFileClean(name string) {
	if slices.Contains(d.Names(), name) {
		d.MarkClean(name)
	}
}

// Restart ends the process. All its changes stay, synced or not.
func (d *Disk) Restart() {
	d.Exit()
	d.start()
}

// Kill ends the process, which loses some of its last calls.
func (d *Disk) Kill() {
	d.Disk.Kill()
	d.start()
}

// Crash cuts the power. Any sectors and names that are not synced may survive.
func (d *Disk) Crash() {
	d.PowerOff(disk.Crash{Lose: 20, Mix: 60, Tear: 70, Scatter: true})
	d.start()
}

// LoseUnsynced cuts the power. Only what is synced survives.
func (d *Disk) LoseUnsynced() {
	d.PowerOff(disk.Crash{Lose: 100})
	d.start()
}

func (d *Disk) start() {
	p := &process{disk: d, syncs: map[env.Ticket]string{}}
	p.Handle = d.Open(func(deliver func(env.Process)) { deliver(p) })
	d.Run() // the pending calls of the last process end without an answer
	d.process, d.Files = p, files.New(p)
}

// process stands between Disk.Files and the simulated disk. It counts the calls, and changes the
// answers as the test has asked.
type process struct {
	*disk.Handle
	// Process is nil, because a disk calls only the three methods that process has itself.
	env.Process
	disk *Disk
	// syncs has the name that each pending sync is for.
	syncs map[env.Ticket]string
	// failing is the file whose next sync fails, or "".
	failing string
}

func (p *process) WriteAt(name string, position int64, pieces ...[]byte) {
	if p.disk.Writes++; !p.disk.Discard {
		p.Handle.WriteAt(name, position, pieces...)
	}
}

func (p *process) Sync(ticket env.Ticket, name string) {
	if p.syncs[ticket] = name; p.fails(name) {
		p.disk.markFileClean(name)
	}
	p.Handle.Sync(ticket, name)
}

func (p *process) Synced(ticket env.Ticket, err error) {
	if p.fails(p.syncs[ticket]) {
		p.failing, err = "", env.ErrIO
	}
	delete(p.syncs, ticket)
	p.disk.Files.Synced(ticket, err)
}

func (p *process) fails(name string) bool { return p.failing != "" && p.failing == name }

func (p *process) Load(ticket env.Ticket, name string, position int64, length int) {
	p.disk.Loads++
	p.disk.LoadedBytes += length
	p.Handle.Load(ticket, name, position, length)
}

func (p *process) Loaded(ticket env.Ticket, data []byte, err error) {
	if err == nil && p.disk.OnLoaded != nil {
		data, err = p.disk.OnLoaded(data)
	}
	p.disk.Files.Loaded(ticket, data, err)
}

func (p *process) Recycle(data []byte) {
	p.disk.RecycledBytes += len(data)
	p.Handle.Recycle(data)
}

func (p *process) List(ticket env.Ticket, folder string) {
	p.disk.Lists++
	p.Handle.List(ticket, folder)
}

func (p *process) Listed(ticket env.Ticket, entries []env.FileInfo, err error) {
	if err == nil && p.disk.OnListed != nil {
		entries, err = p.disk.OnListed(entries)
	}
	p.disk.Files.Listed(ticket, entries, err)
}

// unwatched is a disk.Watcher that does nothing.
type unwatched struct{}

func (unwatched) Called(disk.Operation)    {}
func (unwatched) Durable(disk.Operation)   {}
func (unwatched) SyncFailed(string, error) {}
