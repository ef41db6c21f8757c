package backupdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

const (
	manifestName = "manifest"
	progressName = "progress"
	recordsName  = "records"
	// draftName is a manifest or a progress file before its rename.
	draftName    = "manifest.tmp"
	recordSuffix = ".batches"
)

// folder is an open and locked folder. No symbolic link leads out of it.
type folder struct {
	root *os.Root
	// top holds the lock. The folder itself is locked, because a lock file could not be created on
	// read-only media.
	top *os.File
}

func openFolder(path string, exclusive bool) (f folder, err error) {
	if f.root, err = os.OpenRoot(path); err != nil {
		return f, fmt.Errorf("backup folder %q: %w", path, cause(err))
	}
	if f.top, err = f.root.Open("."); err == nil {
		err = lock(f.top, exclusive)
	}
	if err != nil {
		f.Close()
		return f, fmt.Errorf("backup folder %q: %w", path, cause(err))
	}
	return f, nil
}

// Close unlocks the folder.
func (f folder) Close() {
	f.top.Close()
	f.root.Close()
}

func recordName(number uint64) string {
	return filepath.Join(recordsName, fmt.Sprintf("%08d%s", number, recordSuffix))
}

func (f folder) path(name string) string { return filepath.Join(f.root.Name(), name) }

func (f folder) has(name string) bool {
	_, err := f.root.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

// size refuses all but regular files, because opening a pipe would block.
func (f folder) size(name string) (int64, error) {
	info, err := f.root.Stat(name)
	if err != nil {
		return 0, err
	}
	if !info.Mode().IsRegular() {
		return 0, errors.New("it is not a regular file")
	}
	return info.Size(), nil
}

// load reads the manifest or the progress file.
func (f folder) load(name string) (*Manifest, error) {
	size, err := f.size(name)
	if err != nil {
		return nil, f.readError(name, err)
	}
	if size > maxManifestBytes {
		return nil, f.readError(name, fmt.Errorf("it exceeds %d MiB", maxManifestBytes>>20))
	}
	data, err := f.root.ReadFile(name)
	if err != nil {
		return nil, f.readError(name, err)
	}
	m, err := decode(name, data)
	if err != nil {
		return nil, f.readError(name, err)
	}
	return m, nil
}

// readError names a file that cannot be used.
func (f folder) readError(name string, err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission), errors.Is(err, ErrVersion):
		return fmt.Errorf("read %q: %w", f.path(name), cause(err))
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %q is missing", ErrDamaged, f.path(name))
	}
	return fmt.Errorf("%w: %q: %v", ErrDamaged, f.path(name), cause(err))
}

// cause strips the path from an error of package os, because the caller names the whole one.
func cause(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
