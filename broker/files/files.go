// Package files wraps an env.Disk so that asynchronous operations take a completion callback. An
// env.Disk matches results to requests by an id (env.Ticket). This package assigns those ids, so a
// process must make all its disk calls through it.
//
// It also keeps background work from filling the device's queue ahead of the journal: LoadFor and WriteBack
// share one budget. See docs/design/storage.md.
//
// This package is not a stable API.
package files

import "github.com/reprise-mq/reprise/broker/env"

// Files wraps an env.Disk, and passes the result of each Sync, Load and List to its callback.
type Files struct {
	// OnLoad is called when a Load is passed to the disk, or a piece of one to the device, unless it is nil.
	OnLoad func(env.Ticket)

	disk env.Disk
	last env.Ticket
	// The callbacks of pending disk requests, by request id. Each id is in exactly one map.
	syncs map[env.Ticket]func(error)
	loads map[env.Ticket]func([]byte, error)
	lists map[env.Ticket]func([]env.FileInfo, error)
	// together collects the syncs during SyncTogether, and is nil otherwise.
	together *[]Sync
	// budget is nil until SetBudget.
	budget *budget
}

// New wraps a disk that nobody else uses.
func New(disk env.Disk) *Files {
	return &Files{
		disk:  disk,
		syncs: make(map[env.Ticket]func(error)),
		loads: make(map[env.Ticket]func([]byte, error)),
		lists: make(map[env.Ticket]func([]env.FileInfo, error)),
	}
}

// Create makes a file and fills it with zeros up to the given size; see env.Disk.
func (f *Files) Create(name string, size int64) { f.disk.Create(name, size) }

// Append writes at the end of a file; see env.Disk.
func (f *Files) Append(name string, pieces ...[]byte) { f.disk.Append(name, pieces...) }

// WriteAt writes at a position of a file; see env.Disk.
func (f *Files) WriteAt(name string, position int64, pieces ...[]byte) {
	f.disk.WriteAt(name, position, pieces...)
}

// Truncate sets a file's size; see env.Disk.
func (f *Files) Truncate(name string, size int64) { f.disk.Truncate(name, size) }

// Remove removes a file or an empty folder; see env.Disk.
func (f *Files) Remove(name string) { f.disk.Remove(name) }

// Sync makes a file or folder durable, then calls done; see env.Disk.
func (f *Files) Sync(name string, done func(error)) {
	t := f.ticket()
	f.syncs[t] = done
	if f.together != nil {
		*f.together = append(*f.together, Sync{t, name})
		return
	}
	f.disk.Sync(t, name)
}

// Load reads a range of a file, then calls done; see env.Disk.
func (f *Files) Load(name string, position int64, length int, done func([]byte, error)) {
	t := f.ticket()
	f.loads[t] = done
	if f.OnLoad != nil {
		f.OnLoad(t)
	}
	f.disk.Load(t, name, position, length)
}

// Recycle gives the data of a Load back, if the disk is an env.Recycler.
func (f *Files) Recycle(data []byte) {
	if r, ok := f.disk.(env.Recycler); ok {
		r.Recycle(data)
	}
}

// Evicter is a disk with a cache, such as the operating system's page cache.
type Evicter interface {
	// Evict advises that a synced range of a file will not be used soon. It changes the result of no
	// other call.
	Evict(name string, from, to int64)
}

// Evict drops a synced range of a file from the disk's cache, if the disk is an Evicter.
func (f *Files) Evict(name string, from, to int64) {
	if e, ok := f.disk.(Evicter); ok {
		e.Evict(name, from, to)
	}
}

// List lists a folder, then calls done; see env.Disk.
func (f *Files) List(folder string, done func([]env.FileInfo, error)) {
	t := f.ticket()
	f.lists[t] = done
	f.disk.List(t, folder)
}

// Synced passes the result of a Sync to the callback registered under the ticket t.
func (f *Files) Synced(t env.Ticket, err error) { take(f.syncs, t)(err) }

// Loaded passes the result of a Load to the callback registered under the ticket t.
func (f *Files) Loaded(t env.Ticket, data []byte, err error) { take(f.loads, t)(data, err) }

// Listed passes the result of a List to the callback registered under the ticket t.
func (f *Files) Listed(t env.Ticket, entries []env.FileInfo, err error) {
	take(f.lists, t)(entries, err)
}

func (f *Files) ticket() env.Ticket {
	f.last++
	return f.last
}

func take[F any](waiting map[env.Ticket]F, t env.Ticket) F {
	done, ok := waiting[t]
	if !ok {
		panic("files: answer for a ticket that nobody holds")
	}
	delete(waiting, t)
	return done
}
