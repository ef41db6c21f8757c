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
	// top is the same folder as root, for openBeneath.
	top  *os.File
	lock *os.File
}

// Role is what errors call a folder.
type Role string

// The roles of a node's folders.
const (
	DataFolder    Role = "data folder"
	JournalFolder Role = "journal folder"
)

// OpenFolder is Open for a data folder.
func OpenFolder(path string, own ...string) (*Folder, error) { return DataFolder.Open(path, own...) }

// CheckFolder is Check for a data folder.
func CheckFolder(path string, own ...string) error { return DataFolder.Check(path, own...) }

// Open locks a folder until Close or the end of the program. It makes the folder if it is
// missing. An error says why the folder cannot be used.
//
// own names the files and folders in it that the caller uses. None of them may be or contain a
// symbolic link. Other names are left alone, because the folder may be the root of a volume.
func (r Role) Open(path string, own ...string) (*Folder, error) {
	if err := makePath(path); err != nil {
		return nil, r.unusable(path, err)
	}
	for _, name := range append([]string{lockName}, own...) {
		if err := r.refuseLinks(filepath.Join(path, name)); err != nil {
			return nil, fmt.Errorf("%s %q: %w", r, path, err)
		}
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, r.unusable(path, err)
	}
	lock, err := root.OpenFile(lockName, os.O_CREATE|os.O_RDWR, fileMode)
	if err != nil {
		root.Close()
		return nil, r.unusable(path, err)
	}
	if err := lockFile(lock); err != nil {
		lock.Close()
		root.Close()
		return nil, r.unusable(path, err)
	}
	top, err := root.Open(".")
	if err != nil {
		lock.Close()
		root.Close()
		return nil, r.unusable(path, err)
	}
	return &Folder{root: root, top: top, lock: lock}, nil
}

// Check returns an error if this process could not open a folder with Open, or not write
// its own files there. It writes nothing, and ignores that another process may be using the folder.
func (r Role) Check(path string, own ...string) error {
	if err := checkPath(path); err != nil {
		return r.unusable(path, err)
	}
	for _, name := range append([]string{lockName}, own...) {
		name = filepath.Join(path, name)
		if err := r.refuseLinks(name); err != nil {
			return fmt.Errorf("%s %q: %w", r, path, err)
		}
		err := filepath.WalkDir(name, func(name string, _ fs.DirEntry, _ error) error {
			if err := checkAccess(name); !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return nil
		})
		if err != nil {
			return r.unusable(path, err)
		}
	}
	return nil
}

// InUse reports whether a process has locked a folder. It writes nothing.
func InUse(path string) bool {
	lock, err := os.OpenFile(filepath.Join(path, lockName), os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer lock.Close()
	return errors.Is(lockFile(lock), syscall.EWOULDBLOCK)
}

// refuseLinks returns an error that names the first symbolic link at or below path. A Folder does
// not list links, so a node would take the data behind one for lost, and replace it.
func (r Role) refuseLinks(path string) error {
	return filepath.WalkDir(path, func(name string, entry fs.DirEntry, err error) error {
		// A name that cannot be read is not reported here, but by the call that needs it.
		if err != nil || entry.Type() != fs.ModeSymlink {
			return nil
		}
		return fmt.Errorf("%s is a symbolic link, and only the %s as a whole may be one; "+
			"put what the link stands for in its place", name, r)
	})
}

// Close unlocks the folder. Close the Disk that uses the folder first.
func (f *Folder) Close() error {
	return errors.Join(f.lock.Close(), f.top.Close(), f.root.Close())
}

// open opens a file or folder. os.Root takes two system calls for each element of a path, which
// slows down the start of a node with thousands of logs. So it is only the second choice.
func (f *Folder) open(name string, flags int) (*os.File, error) {
	if file := openBeneath(f.top, name, flags, fileMode); file != nil {
		return file, nil
	}
	return f.root.OpenFile(name, flags, fileMode)
}

// Open opens a file; see FS.
func (f *Folder) Open(name string, create bool) (File, int64, error) {
	flags := os.O_RDWR
	if create {
		flags |= os.O_CREATE | os.O_EXCL
	}
	file, err := f.open(name, flags)
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	stopReadAhead(file)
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
	names, err := f.namesIn(folder)
	if err != nil {
		return nil, err
	}
	// A name is looked up in the open folder, which is much cheaper than following its whole path.
	dir, err := f.root.OpenRoot(rootName(folder))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	entries := make([]env.FileInfo, 0, len(names))
	for _, name := range names {
		if env.CheckFile(folder+name) != nil {
			continue
		}
		switch info, err := dir.Lstat(name); {
		case errors.Is(err, fs.ErrNotExist): // it was removed meanwhile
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

// namesIn returns the names in a folder. It does not use Readdir, because some versions of Go look
// each name up by a path that starts in the working directory, and skip what they do not find.
func (f *Folder) namesIn(folder string) ([]string, error) {
	d, err := f.open(rootName(folder), os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Readdirnames(-1)
}

// SyncFolder syncs a folder; see FS.
func (f *Folder) SyncFolder(name string) error {
	d, err := f.open(rootName(name), os.O_RDONLY)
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

// SharesSpace reports whether two folders are on the same file system.
func (f *Folder) SharesSpace(other *Folder) bool {
	mine, err := f.lock.Stat()
	if err != nil {
		return false
	}
	theirs, err := other.lock.Stat()
	return err == nil && sameDevice(mine, theirs)
}

// rootName converts a name of env.Disk to a name for os.Root.
func rootName(name string) string {
	if name == "" {
		return "."
	}
	return strings.TrimSuffix(name, "/")
}

// isMissing reports whether a folder has yet to be made. It fails if something else is in its place.
func isMissing(path string) (bool, error) {
	info, err := os.Stat(path)
	switch {
	case err == nil && !info.IsDir():
		return false, syscall.ENOTDIR
	case err == nil || !errors.Is(err, fs.ErrNotExist):
		return false, err
	}
	if target, err := os.Readlink(filepath.Clean(path)); err == nil {
		return false, fmt.Errorf("%s is a symbolic link to %s, which does not exist", path, target)
	}
	return true, nil
}

// checkPath returns an error unless this process may write to a folder, or make it.
func checkPath(path string) error {
	switch missing, err := isMissing(path); {
	case err != nil:
		return err
	case missing:
		return checkPath(filepath.Dir(filepath.Clean(path)))
	}
	return checkAccess(path)
}

// makePath makes a folder and the missing folders above it, and syncs them.
func makePath(path string) error {
	if missing, err := isMissing(path); !missing {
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

// unusable returns an error that says why a folder cannot be used and what to try.
func (r Role) unusable(path string, err error) error {
	what := Remedy(path, err)
	switch {
	case errors.Is(err, syscall.EWOULDBLOCK):
		what = "another process is using it; stop that one"
	case errors.Is(err, syscall.ENOTDIR):
		what = "a file stands where a folder belongs; move it away"
	case what == "":
		what = "check the disk"
	}
	return fmt.Errorf("%s %q: %s, or choose another folder (%w)", r, path, what, err)
}
