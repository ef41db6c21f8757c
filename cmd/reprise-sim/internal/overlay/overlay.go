// Package overlay runs go test with a standard library in which the runs of sim/simtest follow their
// seeds. In such a run the goroutines take turns in a seeded order, a wait for a mutex lets virtual time
// pass, and selects, timers, maps and random numbers repeat.
//
// The folder _std has the files that are added to the library. The tables in edits.go connect them to
// copies of the toolchain's own files, which the flag -overlay passes to the go command. The package
// never changes the toolchain.
package overlay

import (
	"crypto/sha256"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

//go:embed all:_std
var added embed.FS

// manifest is the format of the file that -overlay names.
type manifest struct{ Replace map[string]string }

// library returns the edited and the added files, by their paths below GOROOT/src.
func library(root string) (map[string]string, error) {
	files := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(edits)) {
		text, err := os.ReadFile(filepath.Join(root, "src", name))
		if err != nil {
			return nil, err
		}
		if files[name], err = apply(string(text), edits[name]); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return files, fs.WalkDir(added, "_std", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := added.ReadFile(name)
		files[strings.TrimPrefix(name, "_std/")] = string(text)
		return err
	})
}

// readManifest returns the replacements of the user's own overlay, if path names one. Relative paths
// start at the folder in which the go command works.
func readManifest(folder, path string) (map[string]string, error) {
	replaced := map[string]string{}
	if path == "" {
		return replaced, nil
	}
	var m manifest
	text, err := os.ReadFile(resolve(folder, path))
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		return nil, fmt.Errorf("read -overlay %s: %w", path, err)
	}
	for from, to := range m.Replace {
		replaced[resolve(folder, from)] = to
	}
	return replaced, nil
}

func resolve(folder, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(folder, path)
}

// cache is a folder whose entries are named after their contents, so concurrent commands can share it.
type cache string

// storeOverlay adds the library's files to the user's replacements, and returns the manifest's path.
func (c cache) storeOverlay(root string, files, replaced map[string]string) (path string, err error) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		original := filepath.Join(root, "src", name)
		if _, ok := replaced[original]; ok {
			return "", fmt.Errorf("your -overlay replaces %s, which this command has to edit; leave that file out", original)
		}
		if replaced[original], err = c.store(filepath.Base(name), files[name]); err != nil {
			return "", err
		}
	}
	text, _ := json.Marshal(manifest{replaced}) // strings always encode
	return c.store("overlay.json", string(text))
}

func (c cache) path(name, content string) string {
	return filepath.Join(string(c), fmt.Sprintf("%.12x-%s", sha256.Sum256([]byte(content)), name))
}

func (c cache) store(name, text string) (string, error) {
	path := c.path(name, text)
	stored := func() bool {
		found, err := os.ReadFile(path)
		return err == nil && string(found) == text
	}
	if stored() {
		return path, nil
	}
	f, err := os.CreateTemp(string(c), "partial-")
	if err != nil {
		return "", err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	if err := os.Rename(f.Name(), path); err != nil && !stored() {
		return "", err
	}
	return path, nil
}

// link returns another path to a folder.
func (c cache) link(folder string) (string, error) {
	path := c.path("goroot", folder)
	if err := os.Symlink(folder, path); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return path, nil
}
