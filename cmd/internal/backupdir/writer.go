package backupdir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
)

// Only the owner may read a backup, because it has credentials and all records.
const (
	fileMode   = 0o600
	folderMode = 0o700
)

// Writer adds a run to a folder. NewFile and the methods that read are safe for concurrent use.
type Writer struct {
	folder
	// Complete is the last complete backup. It is empty if there is none.
	Complete *Manifest
	// Latest is what the run goes on from: the progress of an unfinished run, or else a copy of Complete.
	Latest *Manifest
	// number is the highest number of a record file.
	number atomic.Uint64
}

// OpenWriter opens the backup of a cluster, or begins one in a new or empty folder. It keeps all others
// out until Close.
func OpenWriter(path, cluster string) (*Writer, error) {
	if err := os.MkdirAll(path, folderMode); err != nil {
		return nil, fmt.Errorf("create the backup folder %q: %w", path, cause(err))
	}
	f, err := openFolder(path, true)
	if err != nil {
		return nil, err
	}
	w := &Writer{folder: f, Complete: &Manifest{Cluster: cluster}}
	if err := w.prepare(cluster); err != nil {
		f.Close()
		return nil, err
	}
	return w, nil
}

func (w *Writer) prepare(cluster string) error {
	if err := w.loadManifests(); err != nil {
		return err
	}
	for _, m := range []*Manifest{w.Complete, w.Latest} {
		if m.Cluster != cluster {
			return fmt.Errorf("%q holds a backup of cluster %q, but this is cluster %q; use another folder", w.root.Name(), m.Cluster, cluster)
		}
		for f := range m.Files {
			w.number.Store(max(w.number.Load(), f.Number))
		}
	}
	if err := w.root.MkdirAll(recordsName, folderMode); err != nil {
		return w.writeError(recordsName, err)
	}
	return w.sweep(w.Complete, w.Latest)
}

func (w *Writer) loadManifests() (err error) {
	complete := w.has(manifestName)
	if complete {
		w.Complete, err = w.load(manifestName)
	} else if !w.has(progressName) {
		err = w.claim()
	}
	if err == nil {
		if w.Latest, err = w.load(progressName); complete && errors.Is(err, ErrDamaged) {
			w.Latest, err = w.load(manifestName) // a missing or damaged progress file costs only work
		}
	}
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w; back up to a new folder", err)
	}
	return err
}

// claim marks an empty folder as an unfinished backup.
func (w *Writer) claim() error {
	entries, err := fs.ReadDir(w.root.FS(), ".")
	if err != nil {
		return w.writeError(".", err)
	}
	for _, e := range entries {
		if !isLitter(e.Name()) {
			return fmt.Errorf("%q contains %q, but no manifest of a backup; use a new or empty folder", w.root.Name(), e.Name())
		}
	}
	// The folder may be new. Its parent need not be readable, so this sync is only an attempt.
	if parent, err := os.Open(w.path("..")); err == nil {
		_ = syncAndClose(parent)
	}
	_, err = w.replace(progressName, w.Complete)
	return err
}

// isLitter reports whether a name may appear in a folder that its user regards as empty.
func isLitter(name string) bool {
	known := []string{draftName, "lost+found", "thumbs.db", "desktop.ini", "__macosx", "@eadir", "$recycle.bin", "system volume information"}
	return strings.HasPrefix(name, ".") || slices.Contains(known, strings.ToLower(name))
}

// Checkpoint saves the progress of the run, and returns the bytes that this took. All files that m
// lists must be finished.
func (w *Writer) Checkpoint(m *Manifest) (int, error) {
	if err := w.syncRecords(); err != nil {
		return 0, err
	}
	return w.replace(progressName, m)
}

// Commit makes m the complete backup, and removes the files that it does not list. All others must be
// finished.
func (w *Writer) Commit(m *Manifest) error {
	if err := w.syncRecords(); err != nil {
		return err
	}
	if _, err := w.replace(manifestName, m); err != nil {
		return err
	}
	if err := w.remove(progressName); err != nil {
		return err
	}
	return w.sweep(m)
}

// syncRecords makes the names of new record files durable.
func (w *Writer) syncRecords() error {
	records, err := w.root.Open(recordsName)
	if err == nil {
		err = syncAndClose(records)
	}
	return w.writeError(recordsName, err)
}

func (w *Writer) replace(name string, m *Manifest) (int, error) {
	data, err := encode(name, m)
	if err != nil {
		return 0, w.writeError(name, err)
	}
	if err := w.remove(draftName); err != nil {
		return 0, err
	}
	draft, err := w.create(draftName)
	if err != nil {
		return 0, w.writeError(name, err)
	}
	_, err = draft.Write(data)
	if err = cmp.Or(err, syncAndClose(draft)); err == nil {
		err = w.root.Rename(draftName, name)
	}
	return len(data), w.writeError(name, cmp.Or(err, w.top.Sync()))
}

// sweep removes the record files that no manifest lists. It leaves files with other names alone.
func (w *Writer) sweep(manifests ...*Manifest) error {
	listed := map[uint64]bool{}
	for _, m := range manifests {
		for f := range m.Files {
			listed[f.Number] = true
		}
	}
	entries, err := fs.ReadDir(w.root.FS(), recordsName)
	if err != nil {
		return w.writeError(recordsName, err)
	}
	for _, e := range entries {
		number, _ := strconv.ParseUint(strings.TrimSuffix(e.Name(), recordSuffix), 10, 64)
		if name := recordName(number); filepath.Base(name) == e.Name() && !listed[number] {
			err = cmp.Or(err, w.remove(name))
		}
	}
	return err
}

// create never opens an existing file, which a copy of the backup may share by a hard link.
func (w *Writer) create(name string) (*os.File, error) {
	return w.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
}

func (w *Writer) remove(name string) error {
	if err := w.root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove %q: %w", w.path(name), cause(err))
	}
	return nil
}

func syncAndClose(f *os.File) error { return cmp.Or(f.Sync(), f.Close()) }

// writeError names the file in an error. It returns nil for nil.
func (w *Writer) writeError(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("write %q: %w; free some space, and run the backup again to continue", w.path(name), cause(err))
	}
	return fmt.Errorf("write %q: %w", w.path(name), cause(err))
}
