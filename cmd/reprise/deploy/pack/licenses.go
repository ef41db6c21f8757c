package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// thirdParty is the name of the file with the licenses of all that the binaries link.
const thirdParty = "THIRD_PARTY_LICENSES"

var (
	licenseName = regexp.MustCompile(`(?i)(^|/)(licen[cs]e|copying)(-\w+)?(\.md|\.txt)?$`)
	// noticeName matches the files that must accompany a license, as Apache's demands of NOTICE.
	noticeName = regexp.MustCompile(`(?i)(^|/)(notice|patents)(\.md|\.txt)?$`)
)

// module is a linked Go module, or Go itself.
type module struct {
	root string
	// folders has the linked packages and their parents, relative to root. Each can have a license of its own.
	folders map[string]bool
}

// writeLicenses writes the file thirdParty for some programs to a folder. A module without a license
// is an error.
func writeLicenses(ctx context.Context, folder, target string, programs ...string) error {
	modules, err := linkedModules(ctx, target, programs)
	if err != nil {
		return fmt.Errorf("list the linked modules: %w", err)
	}
	all := []byte("Reprise's binaries contain the following software.\n")
	for _, name := range slices.Sorted(maps.Keys(modules)) {
		files, err := modules[name].legalFiles()
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(files, licenseName.MatchString) {
			return fmt.Errorf("%s is linked, but has no license in %s", name, modules[name].root)
		}
		for _, file := range files {
			text, err := os.ReadFile(filepath.Join(modules[name].root, file))
			if err != nil {
				return err
			}
			all = fmt.Appendf(all, "\n==== %s: %s ====\n\n%s", name, file, text)
		}
	}
	return os.WriteFile(filepath.Join(folder, thirdParty), all, 0o644)
}

// linkedModules returns what programs link besides their own module, by name and version.
func linkedModules(ctx context.Context, target string, programs []string) (map[string]module, error) {
	cmd := exec.CommandContext(ctx, "go", append([]string{"list", "-deps", "-json=Dir,ImportPath,Standard,Module"}, programs...)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), staticBuild(target)...), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, err
	}
	modules := make(map[string]module)
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p struct {
			Dir, ImportPath string
			Standard        bool
			Module          struct {
				Path, Version string
				Main          bool
			}
		}
		if err := packages.Decode(&p); err != nil {
			return nil, err
		}
		name, suffix := p.Module.Path+" "+p.Module.Version, strings.TrimPrefix(p.ImportPath, p.Module.Path)
		switch {
		case p.Module.Main:
			continue
		case p.Standard:
			name, suffix = "Go", "/src/"+p.ImportPath
		}
		if _, ok := modules[name]; !ok {
			modules[name] = module{strings.TrimSuffix(filepath.ToSlash(p.Dir), suffix), make(map[string]bool)}
		}
		for f := path.Join(".", suffix); !modules[name].folders[f]; f = path.Dir(f) {
			modules[name].folders[f] = true
		}
	}
	return modules, nil
}

// legalFiles returns the licenses and notices in the module's folders, relative to its root.
func (m module) legalFiles() (files []string, err error) {
	for _, folder := range slices.Sorted(maps.Keys(m.folders)) {
		entries, err := os.ReadDir(filepath.Join(m.root, folder))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if !e.IsDir() && (licenseName.MatchString(e.Name()) || noticeName.MatchString(e.Name())) {
				files = append(files, path.Join(folder, e.Name()))
			}
		}
	}
	return files, nil
}
