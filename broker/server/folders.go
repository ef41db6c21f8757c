package server

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/counters"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
)

// Folders says where a node keeps its files.
type Folders struct {
	Data string
	// Journal has the node's folder "journal" in place of Data, or is empty.
	Journal string
}

const journalName = "journal"

// ownNames are the files and folders that a node keeps at the top of its data folder.
var ownNames = []string{"identity", "token", "address", counters.File, "recovery", bootstrap.PairingFile, journalName, "groups"}

// errJournalElsewhere replaces bootstrap.ErrNoJournal for a caller that has named no journal folder.
var errJournalElsewhere = errors.New("its journal is kept in another folder; name that folder with --journal. " +
	"If that disk is lost, replace the node, and see 'reprise recover --help' before you delete the data folder")

// Check returns an error if a node of this process could not start on the folders. It writes nothing, and ignores
// that the node may be running.
func (f Folders) Check() error {
	if err := CheckData(f.Data); err != nil {
		return err
	}
	return f.checkJournal()
}

// Blame returns the folder on whose disk a node has met an error.
func (f Folders) Blame(err error) (osenv.Role, string) {
	// Each error of a disk names its file.
	if f.Journal != "" && strings.Contains(err.Error(), bootstrap.JournalFolder) {
		return osenv.JournalFolder, f.Journal
	}
	return osenv.DataFolder, f.Data
}

// isPaired reports whether the journal is outside the data folder, or has ever been.
func (f Folders) isPaired() bool {
	return f.Journal != "" ||
		exists(filepath.Join(f.Data, bootstrap.PairingFile)) ||
		exists(filepath.Join(f.Data, journalName, bootstrap.PairingFile))
}

// checkJournal returns an error unless the journal is the data folder's own, or both are new. The node checks
// that again under the locks. But taking a lock writes to a folder, which may be a bare mount point.
func (f Folders) checkJournal() error {
	if !f.isPaired() {
		return nil
	}
	if f.Journal != "" {
		if err := f.checkPlaces(); err != nil {
			return err
		}
	}

	var err error
	bootstrap.ReadPair(unlocked(f), func(pair bootstrap.Pair, unread error) { err = cmp.Or(unread, pair.Check()) })
	switch {
	case err == nil:
		return nil
	case f.Journal == "" && errors.Is(err, bootstrap.ErrNoJournal):
		return fmt.Errorf("data folder %q: %w", f.Data, errJournalElsewhere)
	case f.Journal == "":
		return fmt.Errorf("data folder %q: %w", f.Data, err)
	case osenv.InUse(f.Journal):
		return fmt.Errorf("journal folder %q: another process is using it; give each node a folder of its own", f.Journal)
	}
	return fmt.Errorf("data folder %q, journal folder %q: %w", f.Data, f.Journal, err)
}

// checkPlaces returns an error if the journal folder is unusable, if the two folders are in each other's way, or if
// the data folder has a journal too.
func (f Folders) checkPlaces() error {
	data := resolve(f.Data)
	journal := resolve(f.Journal)
	inData := firstStep(data, journal)
	switch {
	case inData == ".":
		return fmt.Errorf("journal folder %q is the data folder; choose a folder on another disk, or leave --journal out", f.Journal)
	case slices.Contains(ownNames, inData):
		return fmt.Errorf("journal folder %q: the node uses %s in its data folder itself; choose a folder on another disk", f.Journal, inData)
	case firstStep(journal, data) == journalName:
		return fmt.Errorf("data folder %q lies among the journal's files; choose another folder", f.Data)
	case exists(filepath.Join(f.Journal, bootstrap.IdentityFile)):
		return fmt.Errorf("journal folder %q is the data folder of a node; check --data and --journal", f.Journal)
	}
	if err := osenv.JournalFolder.Check(f.Journal, journalName); err != nil {
		return err
	}

	switch {
	case !hasJournal(filepath.Join(f.Data, journalName)):
		return nil
	case hasJournal(filepath.Join(f.Journal, journalName)):
		return fmt.Errorf("there are two journals, in data folder %q and in journal folder %q. "+
			"Keep the one on which the node has last run, and move the other folder journal away", f.Data, f.Journal)
	}
	return fmt.Errorf("the journal is in data folder %q, and not in journal folder %q. "+
		"Leave --journal out, or first move the journal, as the operations guide says", f.Data, f.Journal)
}

func hasJournal(path string) bool {
	entries, _ := os.ReadDir(path) // the node reports a folder that it cannot read
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return bootstrap.IsJournalFile(e.Name()) })
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// resolve returns a path that is absolute and has no symbolic links. The end of the path need not exist.
func resolve(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	info, err := os.Stat(path)
	if above := filepath.Dir(path); err != nil && above != path {
		return filepath.Join(resolve(above), filepath.Base(path))
	}
	// The text of a link in /proc may name another folder than the one that it leads to.
	target, _ := filepath.EvalSymlinks(path)
	if reached, err := os.Stat(target); err == nil && os.SameFile(info, reached) {
		return target
	}
	return path
}

// firstStep returns the first element of the way from one folder to another: a name, "." or "..".
func firstStep(from, to string) string {
	way, _ := filepath.Rel(from, to) // "" if there is none
	first, _, _ := strings.Cut(way, string(filepath.Separator))
	return first
}

// unlocked is a bootstrap.Reader of folders that need not exist. Its methods call done before they return.
type unlocked Folders

func (u unlocked) path(name string) string {
	if strings.HasPrefix(name, bootstrap.JournalFolder) {
		return filepath.Join(cmp.Or(u.Journal, u.Data), name)
	}
	return filepath.Join(u.Data, name)
}

// List implements bootstrap.Reader.
func (u unlocked) List(folder string, done func([]env.FileInfo, error)) {
	entries, err := os.ReadDir(u.path(folder))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	var list []env.FileInfo
	for _, e := range entries {
		if e.IsDir() {
			list = append(list, env.FileInfo{Name: folder + e.Name() + "/"})
		} else if info, err := e.Info(); err == nil {
			list = append(list, env.FileInfo{Name: folder + e.Name(), Size: info.Size()})
		}
	}
	done(list, err)
}

// Load implements bootstrap.Reader.
func (u unlocked) Load(name string, position int64, length int, done func([]byte, error)) {
	file, err := os.Open(u.path(name))
	if err != nil {
		done(nil, err)
		return
	}
	defer file.Close()
	done(io.ReadAll(io.NewSectionReader(file, position, int64(length))))
}

// lockedFolders are the folders of a node, joined to one osenv.FS.
type lockedFolders struct {
	// journal is the same as data unless there is a journal folder.
	data, journal *osenv.Folder
	paired        bool
}

// lock creates the folders if they are missing, and locks them. Call checkJournal first.
func (f Folders) lock() (*lockedFolders, error) {
	data, err := osenv.OpenFolder(f.Data, ownNames...)
	if err != nil {
		return nil, err
	}
	locked := &lockedFolders{data: data, journal: data, paired: f.isPaired()}
	if f.Journal == "" {
		return locked, nil
	}
	locked.journal, err = osenv.JournalFolder.Open(f.Journal, journalName)
	if err != nil {
		return nil, errors.Join(err, data.Close())
	}
	return locked, nil
}

// Close unlocks the folders.
func (l *lockedFolders) Close() error {
	if l.journal == l.data {
		return l.data.Close()
	}
	return errors.Join(l.journal.Close(), l.data.Close())
}

func (l *lockedFolders) of(name string) *osenv.Folder {
	if strings.HasPrefix(name, bootstrap.JournalFolder) {
		return l.journal
	}
	return l.data
}

// Open implements osenv.FS.
func (l *lockedFolders) Open(name string, create bool) (osenv.File, int64, error) {
	return l.of(name).Open(name, create)
}

// MakeFolder implements osenv.FS.
func (l *lockedFolders) MakeFolder(name string) error {
	folder := l.of(name)
	err := folder.MakeFolder(name)
	there := err == nil || errors.Is(err, fs.ErrExist)
	if folder == l.data || !there {
		return err
	}
	// The disk syncs the root next, but that call reaches only the data folder.
	return cmp.Or(folder.SyncFolder(""), err)
}

// Remove implements osenv.FS.
func (l *lockedFolders) Remove(name string) error { return l.of(name).Remove(name) }

// List implements osenv.FS.
func (l *lockedFolders) List(folder string) ([]env.FileInfo, error) { return l.of(folder).List(folder) }

// SyncFolder implements osenv.FS.
func (l *lockedFolders) SyncFolder(name string) error { return l.of(name).SyncFolder(name) }
