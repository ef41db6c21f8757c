package server

import (
	"container/list"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
)

// The kinds of call to the file system, as the metrics, the log and the status name them.
const (
	callSync   = "sync"
	callRead   = "read"
	callWrite  = "write"
	callOpen   = "open"
	callCreate = "create"
	callRemove = "remove"
	callClose  = "close"
	callStatfs = "statfs"
)

var callKinds = []string{callSync, callRead, callWrite, callOpen, callCreate, callRemove, callClose, callStatfs}

// diskCalls keeps the calls to the file system that have not returned. A histogram cannot show a disk
// that hangs, because it counts a call only at its end. Any goroutine may use a diskCalls.
type diskCalls struct {
	// syncs and reads get the time of each such call that has returned.
	syncs, reads prometheus.Observer

	mu sync.Mutex
	// pending has a *pendingCall for each worker of the disk that is in a call, oldest first.
	pending list.List
}

type pendingCall struct {
	kind, file string
	began      time.Time
}

// begin notes a call. Pass the result to end when the call has returned.
func (c *diskCalls) begin(kind, file string) *list.Element {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pending.PushBack(&pendingCall{kind: kind, file: file, began: time.Now()})
}

func (c *diskCalls) end(e *list.Element) {
	c.mu.Lock()
	call := c.pending.Remove(e).(*pendingCall)
	c.mu.Unlock()
	switch call.kind {
	case callSync:
		c.syncs.Observe(time.Since(call.began).Seconds())
	case callRead:
		c.reads.Observe(time.Since(call.began).Seconds())
	}
}

// oldest implements broker.World.OldestCall.
func (c *diskCalls) oldest() broker.DiskCall {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := c.pending.Front()
	if first == nil {
		return broker.DiskCall{}
	}
	call := first.Value.(*pendingCall)
	return broker.DiskCall{Kind: call.kind, File: call.file, Wait: env.Time(time.Since(call.began))}
}

// waits returns the age of the oldest call of each kind that is under way.
func (c *diskCalls) waits() map[string]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	waits := make(map[string]time.Duration)
	for e := c.pending.Front(); e != nil; e = e.Next() {
		call := e.Value.(*pendingCall)
		waits[call.kind] = max(waits[call.kind], time.Since(call.began))
	}
	return waits
}

// timedFree wraps a function that asks the file system for its free space.
func (c *diskCalls) timedFree(free func() (int64, error)) func() (int64, error) {
	return func() (int64, error) {
		defer c.end(c.begin(callStatfs, ""))
		return free()
	}
}

// timedFS is a file system that notes each call in a diskCalls.
type timedFS struct {
	below osenv.FS
	calls *diskCalls
}

// Open implements osenv.FS.
func (t timedFS) Open(name string, create bool) (osenv.File, int64, error) {
	kind := callOpen
	if create {
		kind = callCreate
	}
	defer t.calls.end(t.calls.begin(kind, name))
	f, size, err := t.below.Open(name, create)
	if err != nil {
		return nil, 0, err
	}
	return timedFile{File: f, name: name, calls: t.calls}, size, nil
}

// MakeFolder implements osenv.FS.
func (t timedFS) MakeFolder(name string) error {
	defer t.calls.end(t.calls.begin(callCreate, name))
	return t.below.MakeFolder(name)
}

// Remove implements osenv.FS.
func (t timedFS) Remove(name string) error {
	defer t.calls.end(t.calls.begin(callRemove, name))
	return t.below.Remove(name)
}

// List implements osenv.FS.
func (t timedFS) List(folder string) ([]env.FileInfo, error) {
	defer t.calls.end(t.calls.begin(callOpen, folder))
	return t.below.List(folder)
}

// SyncFolder implements osenv.FS.
func (t timedFS) SyncFolder(name string) error {
	defer t.calls.end(t.calls.begin(callSync, name))
	return t.below.SyncFolder(name)
}

type timedFile struct {
	osenv.File
	name  string
	calls *diskCalls
}

// ReadAt implements osenv.File.
func (t timedFile) ReadAt(data []byte, position int64) (int, error) {
	defer t.calls.end(t.calls.begin(callRead, t.name))
	return t.File.ReadAt(data, position)
}

// WriteAt implements osenv.File.
func (t timedFile) WriteAt(position int64, pieces ...[]byte) error {
	defer t.calls.end(t.calls.begin(callWrite, t.name))
	return t.File.WriteAt(position, pieces...)
}

// WriteCached implements osenv.File.
func (t timedFile) WriteCached(position int64, data []byte) error {
	defer t.calls.end(t.calls.begin(callWrite, t.name))
	return t.File.WriteCached(position, data)
}

// WriteBack implements osenv.File.
func (t timedFile) WriteBack(position, length int64) error {
	defer t.calls.end(t.calls.begin(callWrite, t.name))
	return t.File.WriteBack(position, length)
}

// Truncate implements osenv.File.
func (t timedFile) Truncate(size int64) error {
	defer t.calls.end(t.calls.begin(callWrite, t.name))
	return t.File.Truncate(size)
}

// Sync implements osenv.File.
func (t timedFile) Sync() error {
	defer t.calls.end(t.calls.begin(callSync, t.name))
	return t.File.Sync()
}

// Close implements osenv.File.
func (t timedFile) Close() error {
	defer t.calls.end(t.calls.begin(callClose, t.name))
	return t.File.Close()
}
