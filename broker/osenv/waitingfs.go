package osenv

import (
	"errors"
	"io/fs"
	"sync"
	"syscall"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
)

// askAgain is how long a call waits before it tries again to open a file.
const askAgain = 10 * time.Millisecond

// waitingFS is an FS that waits while no more files can be opened, by this process or on the whole
// machine. An error would be worse: the node would take the file for damaged, and copy it again
// from other nodes.
type waitingFS struct {
	FS
	done   chan struct{} // closed to end all waits
	first  sync.Once
	short  func(error) // called when a call waits for the first time
	denied func(error) // called for every file that the process may not open
}

// isDenied reports whether the process may not open a file: its owner or mode has changed, or the
// file system has become read-only.
func isDenied(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

// isShortage reports whether an operation did nothing because no more files can be opened.
func isShortage(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

func (p *waitingFS) wait(f func() error) error {
	for {
		err := f()
		if !isShortage(err) {
			return err
		}
		p.first.Do(func() { p.short(err) })
		select {
		case <-p.done:
			return err
		case <-time.After(askAgain):
		}
	}
}

func (p *waitingFS) Open(name string, create bool) (file File, size int64, err error) {
	err = p.wait(func() error {
		file, size, err = p.FS.Open(name, create)
		return err
	})
	if isDenied(err) {
		p.denied(explain(err, "open", name))
	}
	return file, size, err
}

// MakeFolder may have to wait for a free file descriptor, because it opens the parent folder.
func (p *waitingFS) MakeFolder(name string) error {
	return p.wait(func() error { return p.FS.MakeFolder(name) })
}

func (p *waitingFS) Remove(name string) error {
	return p.wait(func() error { return p.FS.Remove(name) })
}

func (p *waitingFS) List(folder string) (entries []env.FileInfo, err error) {
	err = p.wait(func() error {
		entries, err = p.FS.List(folder)
		return err
	})
	return entries, err
}

func (p *waitingFS) SyncFolder(name string) error {
	return p.wait(func() error { return p.FS.SyncFolder(name) })
}
