package osenv

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"

	"github.com/reprise-mq/reprise/broker/env"
)

// FS is the part of a file system that Disk needs. Folder implements it. A test can put its own FS
// in front of a Folder, to make calls fail. Names are like the names in env.Disk, and were already
// checked. Errors come from the operating system.
type FS interface {
	// Open opens a file for reading and writing, and returns its size. If create is true, Open makes
	// the file, and fails if it exists.
	Open(name string, create bool) (file File, size int64, err error)
	// MakeFolder makes a folder in an existing one.
	MakeFolder(name string) error
	// Remove removes a file, or an empty folder.
	Remove(name string) error
	// List returns the files and folders directly in a folder, in any order. It returns
	// fs.ErrNotExist only if the folder itself does not exist. Disk takes such a folder to be
	// empty.
	List(folder string) ([]env.FileInfo, error)
	// SyncFolder makes the names in a folder durable.
	SyncFolder(name string) error
}

// File is an open file of an FS.
type File interface {
	io.ReaderAt
	io.Closer
	// WriteAt writes the joined pieces at a position. It may change the list, but not the bytes.
	WriteAt(position int64, pieces ...[]byte) error
	// Truncate cuts the file, or extends it with zeros.
	Truncate(size int64) error
	// Sync makes contents and size durable.
	Sync() error
	// Evict drops a synced range from the page cache, if it can.
	Evict(position, length int64)
	// Cached returns how many bytes at the start of a range are in the page cache, or 0 if it cannot tell.
	Cached(position int64, length int) int
	// ReadAhead begins to read a range into the page cache, if it can. ReadAt reads no more than it is asked for.
	ReadAhead(position, length int64)
	// WriteCached is WriteAt, but sends nothing to the device.
	WriteCached(position int64, data []byte) error
	// WriteBack sends a range to the device and waits for that, if it can. A later Sync does not repeat its error.
	WriteBack(position, length int64) error
}

var (
	errNotFolder = errors.New("a file stands where a folder of the node belongs; move it away")
	errFolder    = errors.New("a folder stands where a file of the node belongs; move it away")
)

// explain translates an error of the operating system into the matching error of package env, if
// there is one. It also adds the operation and the name.
func explain(err error, doing, name string) error {
	if err == nil {
		return nil
	}
	cause := err
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		cause = path.Err // drop the operation and the path; they are added below
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		cause = env.ErrNotExist
	case errors.Is(err, syscall.ENOTEMPTY): // keep this cause; it would also match fs.ErrExist
	case errors.Is(err, fs.ErrExist):
		cause = env.ErrExist
	case errors.Is(err, syscall.ENOSPC):
		cause = env.ErrNoSpace
	case errors.Is(err, syscall.EDQUOT):
		cause = fmt.Errorf("%w: %w", env.ErrNoSpace, syscall.EDQUOT)
	case errors.Is(err, syscall.EIO):
		cause = env.ErrIO
	case errors.Is(err, syscall.ENOTDIR):
		cause = errNotFolder
	case errors.Is(err, syscall.EISDIR):
		cause = errFolder
	}
	return fmt.Errorf("%s %q: %w", doing, name, cause)
}
