package osenv

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/reprise-mq/reprise/broker/env"
)

// lockName is the name of the lock file. No file of a Disk can have this name.
const lockName = "LOCK"

const (
	folderMode = 0o750
	fileMode   = 0o640
)

// Folder is a data folder that only this process uses. It implements FS. No call reaches beyond the
// folder, not even through a symbolic link.
type Folder struct {
	root *os.Root
	lock *os.File
}

// OpenFolder locks a folder until Close or the end of the program. It makes the folder if it is
// missing. An error says why the folder cannot be used.
func OpenFolder(path string) (*Folder, error) {
	if err := makePath(path); err != nil {
		return nil, unusableFolderError(path, err)
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, unusableFolderError(path, err)
	}
	lock, err := root.OpenFile(lockName, os.O_CREATE|os.O_RDWR, fileMode)
	if err != nil {
		root.Close()
		return nil, unusableFolderError(path, err)
	}
	if err := lockFile(lock); err != nil {
		lock.Close()
		root.Close()
		return nil, unusableFolderError(path, err)
	}
	return &Folder{root: root, lock: lock}, nil
}

// Close unlocks the folder. Close the Disk that uses the folder first.
func (f *Folder) Close() error {
	return errors.Join(f.lock.Close(), f.root.Close())
}

// Open opens a file; see FS.
func (f *Folder) Open(name string, create bool) (File, int64, error) {
	flags := os.O_RDWR
	if create {
		flags |= os.O_CREATE | os.O_EXCL
	}
	file, err := f.root.OpenFile(name, flags, fileMode)
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return &osFile{File: file}, info.Size(), nil
}

// MakeFolder makes a folder; see FS.
func (f *Folder) MakeFolder(name string) error { return f.root.Mkdir(rootName(name), folderMode) }

// Remove removes a file or folder; see FS.
func (f *Folder) Remove(name string) error {
	info, err := f.root.Lstat(rootName(name))
	if err != nil {
		return err
	}
	if info.IsDir() != env.IsFolder(name) {
		return fs.ErrNotExist // there is a folder where a file is meant, or the other way round
	}
	return f.root.Remove(rootName(name))
}

// List lists a folder; see FS. It leaves out names that no Disk can have made, such as the lock
// file and the file system's lost+found.
func (f *Folder) List(folder string) ([]env.FileInfo, error) {
	d, err := f.root.Open(rootName(folder))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	names, err := d.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	return f.describe(folder, names)
}

// describe finds out which names in a folder are files and which are folders. It skips a name that
// was removed meanwhile.
func (f *Folder) describe(folder string, names []string) ([]env.FileInfo, error) {
	entries := make([]env.FileInfo, 0, len(names))
	for _, name := range names {
		if env.CheckFile(folder+name) != nil {
			continue
		}
		info, err := f.root.Lstat(folder + name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case info.IsDir():
			entries = append(entries, env.FileInfo{Name: folder + name + "/"})
		case info.Mode().IsRegular():
			entries = append(entries, env.FileInfo{Name: folder + name, Size: info.Size()})
		}
	}
	return entries, nil
}

// SyncFolder syncs a folder; see FS.
func (f *Folder) SyncFolder(name string) error {
	d, err := f.root.Open(rootName(name))
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// Free returns the number of free bytes, or ErrRoomUnknown if the file system does not report it.
func (f *Folder) Free() (int64, error) {
	room, err := roomOf(f.lock)
	return room.Bytes, err
}

// rootName converts a name of env.Disk to a name for os.Root.
func rootName(name string) string {
	if name == "" {
		return "."
	}
	return strings.TrimSuffix(name, "/")
}

// makePath makes a folder and the missing folders above it, and syncs them.
func makePath(path string) error {
	info, err := os.Stat(path)
	switch {
	case err == nil && !info.IsDir():
		return syscall.ENOTDIR
	case err == nil || !errors.Is(err, fs.ErrNotExist):
		return err
	}
	above := filepath.Dir(filepath.Clean(path))
	if err := makePath(above); err != nil {
		return err
	}
	if err := os.Mkdir(path, folderMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	d, err := os.Open(above)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// unusableFolderError returns an error that says why a data folder cannot be used and what to try.
func unusableFolderError(path string, err error) error {
	what := Remedy(path, err)
	switch {
	case errors.Is(err, syscall.EWOULDBLOCK):
		what = "another process is using it; stop that one"
	case errors.Is(err, syscall.ENOTDIR):
		what = "a file stands where a folder belongs; move it away"
	case what == "":
		what = "check the disk"
	}
	return fmt.Errorf("data folder %q: %s, or choose another folder (%w)", path, what, err)
}
