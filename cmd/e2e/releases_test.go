package e2e

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// firstRelease is the commit of the oldest release whose data, nodes, clients and programs must
// work with the current one.
const firstRelease = "2690cae"

// root is the project's folder.
const root = "../.."

// release is a built version of the product.
type release struct {
	name string
	// source is the folder with the release's source code.
	source string
	// reprise and worker are paths of binaries: the release's reprise command, and the test program
	// in ./worker, compiled against the release's client library.
	reprise, worker string
}

func (r *release) String() string { return r.name }

var (
	// buildFolder holds the binaries; TestMain removes it.
	buildFolder string
	buildToday  = sync.OnceValues(func() (*release, error) {
		return build("today", root, ".")
	})
	buildFirst = sync.OnceValues(func() (*release, error) {
		source := filepath.Join(buildFolder, "source")
		if err := extract(firstRelease, source); err != nil {
			return nil, err
		}
		// Copy the worker into the old module, so that it is built with the old client.
		if err := os.CopyFS(filepath.Join(source, "cmd", "worker"), os.DirFS("worker")); err != nil {
			return nil, err
		}
		return build("first", source, filepath.Join(source, "cmd"))
	})
)

func TestMain(m *testing.M) {
	var err error
	if buildFolder, err = os.MkdirTemp("", "reprise-e2e-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	os.RemoveAll(buildFolder)
	os.Exit(code)
}

// releases returns the first release and the current one.
func releases(t *testing.T) (first, today *release) {
	t.Helper()
	first, err := buildFirst()
	if err != nil {
		t.Fatal(err)
	}
	today, err = buildToday()
	if err != nil {
		t.Fatal(err)
	}
	return first, today
}

// build compiles a release's two binaries: ./cmd/reprise in the folder given as source, and
// ./worker in the folder given as workers.
func build(name, source, workers string) (*release, error) {
	r := &release{name: name, source: source}
	for _, b := range []struct {
		path            *string
		folder, command string
	}{{&r.reprise, source, "./cmd/reprise"}, {&r.worker, workers, "./worker"}} {
		*b.path = filepath.Join(buildFolder, name+"-"+filepath.Base(b.command))
		command := exec.Command("go", "build", "-o", *b.path, b.command)
		command.Dir = b.folder
		if out, err := command.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("build %s of the %s release: %w\n%s", b.command, name, err, out)
		}
	}
	return r, nil
}

// extract writes the project's files to a folder, as they were at a commit.
func extract(commit, folder string) error {
	git := exec.Command("git", "archive", "--format=tar", commit)
	git.Dir = root
	var errs bytes.Buffer
	git.Stderr = &errs
	out, err := git.Output()
	if err != nil {
		return fmt.Errorf("commit %s is needed to build the release of that day, and git does not give it: %w: %s\n"+
			"A shallow clone lacks it; 'git fetch --unshallow' gets it", commit, err, strings.TrimSpace(errs.String()))
	}
	files := tar.NewReader(bytes.NewReader(out))
	for {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if h.Typeflag != tar.TypeReg {
			continue
		}
		path := filepath.Join(folder, filepath.FromSlash(h.Name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		data, err := io.ReadAll(files)
		if err != nil {
			return err
		}
		if err := os.WriteFile(path, data, 0o644); err != nil {
			return err
		}
	}
}

// In a clone without the old commit, the error says how to get it.
func TestShallowClone(t *testing.T) {
	const missing = "0123456789abcdef0123456789abcdef01234567"
	if err := extract(missing, t.TempDir()); err == nil || !strings.Contains(err.Error(), "--unshallow") {
		t.Errorf("it says %v", err)
	}
}
