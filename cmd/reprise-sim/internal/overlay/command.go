package overlay

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Command returns the command that runs go test with the overlay and the given arguments. self is the
// command line that stands for "go test" in the reports of failures.
func Command(ctx context.Context, self, args []string) (*exec.Cmd, error) {
	a, err := parseArguments(args)
	if err != nil {
		return nil, err
	}
	folder, err := filepath.Abs(a.folder)
	if err != nil {
		return nil, err
	}
	t, err := findToolchain(ctx, folder)
	if err != nil {
		return nil, err
	}
	replaced, err := readManifest(folder, cmp.Or(a.overlay, overlayIn(t.GOFLAGS)))
	if err != nil {
		return nil, err
	}
	root, path, err := t.prepare(replaced)
	if err != nil {
		return nil, err
	}
	line := []string{"test"}
	if a.folder != "" {
		line, self = append(line, "-C", folder), slices.Concat(self, []string{"-C", folder})
	}
	program, env := "go", os.Environ()
	if root != t.GOROOT {
		// The go command of the PATH would reset GOROOT as it switches toolchains.
		program, env = filepath.Join(root, "bin", "go"), append(env, "GOROOT="+root, "GOTOOLCHAIN=local")
	}
	cmd := exec.Command(program, slices.Concat(line, []string{"-overlay", path}, a.rest)...)
	// sim/simtest reads these variables, which have a word on each line.
	cmd.Env = append(env, "PWD="+folder,
		"SIMTEST_COMMAND="+strings.Join(slices.Concat(self, a.build), "\n"), "SIMTEST_FILES="+strings.Join(a.files, "\n"))
	return cmd, cmd.Err
}

// toolchain is a part of the output of go env.
type toolchain struct{ GOVERSION, GOROOT, GOMODCACHE, GOCACHE, GOFLAGS string }

// findToolchain returns the toolchain that the go command selects in a folder.
func findToolchain(ctx context.Context, folder string) (t toolchain, err error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "go", "env", "-json", "GOVERSION", "GOROOT", "GOMODCACHE", "GOCACHE", "GOFLAGS")
	cmd.Dir, cmd.Stderr = folder, &stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &t)
	}
	if err != nil {
		return t, fmt.Errorf("find the Go toolchain: %s", cmp.Or(strings.TrimSpace(stderr.String()), err.Error()))
	}
	return t, nil
}

// prepare stores the overlay. It returns the GOROOT to which that applies, and the manifest's path.
func (t toolchain) prepare(replaced map[string]string) (root, path string, err error) {
	const advice = "set GOTOOLCHAIN=" + newestTested + " and lower the go line of go.mod if that is newer, or use plain go test"
	name, _, _ := strings.Cut(t.GOVERSION, " ")
	if version.Lang(name) != release {
		return "", "", fmt.Errorf("the toolchain is %s, but this command knows only the runtime of %s; %s", t.GOVERSION, release, advice)
	}
	files, err := library(t.GOROOT)
	if err != nil {
		return "", "", fmt.Errorf("the source of %s in %s is not as expected: %w; %s", t.GOVERSION, t.GOROOT, err, advice)
	}
	if !filepath.IsAbs(t.GOCACHE) {
		return "", "", fmt.Errorf("the build cache is %q; set GOCACHE to an absolute path", t.GOCACHE)
	}
	// The build cache is writable wherever go test works, and the go command ignores other folders in it.
	c := cache(filepath.Join(t.GOCACHE, "reprise-overlay"))
	if err := os.MkdirAll(string(c), 0o777); err != nil {
		return "", "", err
	}
	root = t.GOROOT
	// The go command takes no overlay for a path in the module cache, where downloaded toolchains are.
	if below, err := filepath.Rel(t.GOMODCACHE, root); err == nil && filepath.IsLocal(below) {
		if root, err = c.link(root); err != nil {
			return "", "", fmt.Errorf("link to the downloaded toolchain: %w; install %s instead", err, t.GOVERSION)
		}
	}
	path, err = c.storeOverlay(root, files, replaced)
	return root, path, err
}
