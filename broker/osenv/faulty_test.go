package osenv

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
)

// faulty is an FS that injects faults. Before every operation it calls a hook, the field ask, which
// can delay the operation or make it fail.
type faulty struct {
	FS
	ask func(doing, name string) error

	mu   sync.Mutex
	log  []string // the operations so far, such as "sync x/f"
	open int      // number of files open now
	most int      // highest number of files open at the same time
}

func (f *faulty) logAndCheckFault(doing, name string) error {
	f.mu.Lock()
	f.log = append(f.log, doing+" "+name)
	ask := f.ask
	f.mu.Unlock()
	if err := ask(doing, name); err != nil {
		return &fs.PathError{Op: doing, Path: "/secret/" + name, Err: err}
	}
	return nil
}

func (f *faulty) did() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.log)
}

func (f *faulty) count(did string) (n int) {
	for _, d := range f.did() {
		if d == did {
			n++
		}
	}
	return n
}

// mostOpen is the highest number of files that were open at the same time.
func (f *faulty) mostOpen() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.most
}

func (f *faulty) opened(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open += n
	f.most = max(f.most, f.open)
}

func (f *faulty) Open(name string, create bool) (File, int64, error) {
	doing := "open"
	if create {
		doing = "create"
	}
	if err := f.logAndCheckFault(doing, name); err != nil {
		return nil, 0, err
	}
	file, size, err := f.FS.Open(name, create)
	if err != nil {
		return nil, 0, err
	}
	f.opened(1)
	return &faultyFile{file, f, name}, size, nil
}

func (f *faulty) MakeFolder(name string) error {
	return cmpErr(f.logAndCheckFault("mkdir", name), func() error { return f.FS.MakeFolder(name) })
}

func (f *faulty) Remove(name string) error {
	return cmpErr(f.logAndCheckFault("remove", name), func() error { return f.FS.Remove(name) })
}

func (f *faulty) SyncFolder(name string) error {
	return cmpErr(f.logAndCheckFault("sync", name), func() error { return f.FS.SyncFolder(name) })
}

func (f *faulty) List(name string) ([]env.FileInfo, error) {
	if err := f.logAndCheckFault("list", name); err != nil {
		return nil, err
	}
	return f.FS.List(name)
}

type faultyFile struct {
	File
	fs   *faulty
	name string
}

// WriteAt writes half of the bytes before it returns an injected error.
func (f *faultyFile) WriteAt(position int64, pieces ...[]byte) error {
	if err := f.fs.logAndCheckFault("write", f.name); err != nil {
		data := slices.Concat(pieces...)
		_ = f.File.WriteAt(position, data[:len(data)/2])
		return err
	}
	return f.File.WriteAt(position, pieces...)
}

func (f *faultyFile) ReadAt(data []byte, position int64) (int, error) {
	if err := f.fs.logAndCheckFault("read", f.name); err != nil {
		return 0, err
	}
	return f.File.ReadAt(data, position)
}

func (f *faultyFile) Sync() error {
	return cmpErr(f.fs.logAndCheckFault("sync", f.name), f.File.Sync)
}

func (f *faultyFile) Close() error {
	f.fs.opened(-1)
	return f.File.Close()
}

func cmpErr(err error, otherwise func() error) error {
	if err != nil {
		return err
	}
	return otherwise()
}

// rig is a Disk on a faulty FS, with a process that records the results of syncs and loads.
type rig struct {
	t      *testing.T
	fs     *faulty
	driver *Driver
	disk   *Disk
	tally  *tally
	mu     sync.Mutex
	faults map[string]error // by operation, such as "sync x/f"
	last   env.Ticket
}

func newRig(t *testing.T) *rig {
	folder, err := OpenFolder(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, driver: NewDriver(), tally: newTally(), faults: make(map[string]error)}
	r.fs = &faulty{FS: folder, ask: r.ask}
	r.disk = NewDisk(r.fs, folder.Free, r.driver)
	r.driver.Start(r.tally)
	t.Cleanup(func() {
		r.driver.Stop()
		r.disk.Close()
		folder.Close()
		if r.fs.open != 0 {
			t.Errorf("%d files were left open", r.fs.open)
		}
	})
	return r
}

func (r *rig) ask(doing, name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.faults[doing+" "+name]
}

// fail makes an operation return err from now on. If err is nil, the operation works again.
func (r *rig) fail(what string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faults[what] = err
}

func (r *rig) callDisk(f func(d *Disk)) { r.driver.Do(func() { f(r.disk) }) }

func (r *rig) begin(f func(t env.Ticket)) env.Ticket {
	r.last++
	r.driver.Do(func() { f(r.last) })
	return r.last
}

// answered reports whether the sync or load with ticket t has completed, and a sync's error.
func (r *rig) answered(t env.Ticket) (ok bool, err error) {
	r.driver.Do(func() {
		if err, ok = r.tally.synced[t]; !ok {
			_, ok = r.tally.loaded[t]
		}
	})
	return ok, err
}

func (r *rig) await(t env.Ticket) error {
	r.t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		if ok, err := r.answered(t); ok {
			return err
		}
		time.Sleep(50 * time.Microsecond)
	}
	r.t.Fatalf("ticket %d was never answered; done: %v", t, r.fs.did())
	return nil
}

func (r *rig) sync(name string) error {
	r.t.Helper()
	return r.await(r.begin(func(t env.Ticket) { r.disk.Sync(t, name) }))
}

func (r *rig) wantSync(name string, want error) {
	r.t.Helper()
	if err := r.sync(name); !errors.Is(err, want) {
		r.t.Fatalf("sync of %s: %v, want %v", name, err, want)
	}
}

func (r *rig) wantFile(name, want string) {
	r.t.Helper()
	t := r.begin(func(t env.Ticket) { r.disk.Load(t, name, 0, len(want)+1) })
	r.await(t)
	var got string
	r.driver.Do(func() { got = string(r.tally.loaded[t]) })
	if got != want {
		r.t.Fatalf("%s holds %.60q, want %.60q", name, got, want)
	}
}

func (r *rig) sizeOf(name string) []env.FileInfo {
	entries, err := r.fs.FS.List(env.Above(name))
	if err != nil {
		r.t.Fatal(err)
	}
	return slices.DeleteFunc(entries, func(e env.FileInfo) bool { return e.Name != name })
}

// hold blocks a file operation, such as "sync x/f", until release is called or the test ends. "sync
// x/*" blocks every operation that begins with "sync x/".
func (r *rig) hold(what string) (release func()) {
	held := make(chan struct{})
	r.fs.mu.Lock()
	defer r.fs.mu.Unlock()
	r.fs.ask = func(doing, name string) error {
		if doing+" "+name == what || strings.HasSuffix(what, "*") && strings.HasPrefix(doing+" "+name, what[:len(what)-1]) {
			<-held
		}
		return r.ask(doing, name)
	}
	release = sync.OnceFunc(func() { close(held) })
	r.t.Cleanup(release) // runs before Disk.Close, which would wait for the held operation
	return release
}
