package osenv

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

func mustOpen(t *testing.T, path string) *Folder {
	t.Helper()
	f, err := OpenFolder(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func TestFolderIsLocked(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "data")
	f := mustOpen(t, path)
	if _, err := OpenFolder(path); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Fatalf("opened twice: %v", err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	mustOpen(t, path)
}

func TestUnusableFolder(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, filepath.Join(file, "data")} {
		if _, err := OpenFolder(path); err == nil || !strings.Contains(err.Error(), "a file stands where a folder belongs") {
			t.Errorf("%s: %v", path, err)
		}
	}
	lock := filepath.Join(dir, "data", lockName)
	if err := os.MkdirAll(lock, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenFolder(filepath.Dir(lock)); err == nil {
		t.Error("opened a folder whose lock is a folder")
	}
}

func TestListLeavesOutForeignFiles(t *testing.T) {
	path := t.TempDir()
	f := mustOpen(t, path)
	os.WriteFile(filepath.Join(path, "kept"), []byte("123"), 0o600)
	os.WriteFile(filepath.Join(path, "Capital"), nil, 0o600)
	os.Mkdir(filepath.Join(path, "lost+found"), 0o700)
	os.Mkdir(filepath.Join(path, "folder"), 0o700)
	os.Symlink("/etc/passwd", filepath.Join(path, "link"))
	entries, err := f.List("")
	slices.SortFunc(entries, func(a, b env.FileInfo) int { return strings.Compare(a.Name, b.Name) })
	if want := []env.FileInfo{{Name: "folder/"}, {Name: "kept", Size: 3}}; err != nil || !slices.Equal(entries, want) {
		t.Fatalf("listed %v, %v", entries, err)
	}
	if _, err := f.List("kept/"); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("listed a file: %v", err)
	}
}

// A file ("gone") is removed while its folder is listed. The listing must skip it, and not fail
// with ErrNotExist: a node would conclude that it has no journal folder, and begin a new journal.
func TestListWhileFilesGo(t *testing.T) {
	path := t.TempDir()
	f := mustOpen(t, path)
	os.Mkdir(filepath.Join(path, "journal"), 0o700)
	os.WriteFile(filepath.Join(path, "journal", "00"), []byte("123"), 0o600)
	os.WriteFile(filepath.Join(path, "journal", ".Foreign.swp"), nil, 0o600)
	for range 20 {
		var doomed []string
		for n := range 50 {
			doomed = append(doomed, filepath.Join(path, "journal", "gone-"+strconv.Itoa(n)))
			os.WriteFile(doomed[n], nil, 0o600)
		}
		var remover sync.WaitGroup
		remover.Go(func() {
			for _, name := range doomed {
				os.Remove(name)
			}
		})
		entries, err := f.List("journal/")
		remover.Wait()
		entries = slices.DeleteFunc(entries, func(e env.FileInfo) bool { return strings.HasPrefix(e.Name, "journal/gone-") })
		if want := []env.FileInfo{{Name: "journal/00", Size: 3}}; err != nil || !slices.Equal(entries, want) {
			t.Fatalf("listed %v, %v", entries, err)
		}
	}
	if entries, err := f.List("nowhere/"); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("of no folder: %v, %v", entries, err)
	}
}

func TestLinksDoNotLeadOut(t *testing.T) {
	outside, path := t.TempDir(), t.TempDir()
	os.WriteFile(filepath.Join(outside, "secret"), []byte("secret"), 0o600)
	os.Symlink(outside, filepath.Join(path, "out"))
	f := mustOpen(t, path)
	if _, _, err := f.Open("out/secret", false); err == nil {
		t.Error("opened a file outside")
	}
	if _, _, err := f.Open("out/new", true); err == nil {
		t.Error("created a file outside")
	}
	if err := f.Remove("out/secret"); err == nil {
		t.Error("removed a file outside")
	}
	if _, err := f.List("out/"); err == nil {
		t.Error("listed a folder outside")
	}
}

// A link among the caller's own files is refused by name, at any depth and wherever it leads. Other
// links are ignored, and so is a link to the folder as a whole.
func TestLinksAreRefusedByName(t *testing.T) {
	for _, name := range []string{lockName, "file", "logs", "logs/1", "logs/1/00.seg"} {
		for _, target := range []string{t.TempDir(), os.DevNull, ".", "missing"} {
			path := t.TempDir()
			link := filepath.Join(path, name)
			os.MkdirAll(filepath.Dir(link), 0o700)
			os.Symlink(target, link)
			if _, err := OpenFolder(path, "file", "logs"); err == nil || !strings.Contains(err.Error(), link+" is a symbolic link") {
				t.Errorf("%s leads to %s: %v", name, target, err)
			}
		}
	}
	volume, path := t.TempDir(), filepath.Join(t.TempDir(), "data")
	os.Symlink("missing", filepath.Join(volume, "foreign"))
	os.Symlink(volume, path)
	f, err := OpenFolder(path, "file", "logs")
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	os.RemoveAll(volume)
	if _, err := OpenFolder(path); err == nil || !strings.Contains(err.Error(), "symbolic link to "+volume) {
		t.Errorf("the link to the folder dangles: %v", err)
	}
}

func TestRemoveTellsFilesFromFolders(t *testing.T) {
	f := mustOpen(t, t.TempDir())
	if err := f.MakeFolder("folder/"); err != nil {
		t.Fatal(err)
	}
	file, _, err := f.Open("file", true)
	if err != nil {
		t.Fatal(err)
	}
	file.Close()
	if f.Remove("folder") == nil || f.Remove("file/") == nil {
		t.Fatal("removed a folder by a file's name, or the other way")
	}
	if f.Remove("folder/") != nil || f.Remove("file") != nil {
		t.Fatal("not removed by its own name")
	}
}

func TestFileSystem(t *testing.T) {
	if name, err := FileSystem(t.TempDir()); err != nil || name == "" {
		t.Fatalf("%q, %v", name, err)
	}
	if name, err := FileSystem("/proc/self/does-not-exist"); err == nil {
		t.Fatalf("a missing folder is on %q", name)
	}
}
