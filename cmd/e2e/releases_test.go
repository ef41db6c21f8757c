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
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// root is the project's folder.
const root = "../.."

// release is a version of the product.
type release struct {
	name string
	// commit is "" for the working tree.
	commit string
	// level is the highest cluster level that the release knows.
	level api.Level
	// published lists the release's packages that applications import.
	published []string
	// refusal matches the error with which the release refuses data of a higher level.
	refusal *regexp.Regexp

	// built guards the build, which sets the fields below.
	built sync.Once
	err   error
	// source is the folder with the release's source code.
	source string
	// reprise and worker are paths of binaries: the release's reprise command, and the test program
	// in ./worker, compiled against the release's client library.
	reprise, worker string
}

func (r *release) String() string { return r.name }

// The data, nodes, clients and programs of the first and the previous release must work with
// today's.
var (
	first = &release{
		name: "first", commit: "2690cae", level: 0,
		published: []string{"broker/client", "broker/embed"},
		refusal:   regexp.MustCompile(`malformed (meta|partition|group) state`),
	}
	previous = &release{
		name: "previous", commit: "ccabe9b3", level: 2,
		published: []string{"broker/client", "broker/embed", "sim", "sim/plan", "checker", "histories"},
		refusal:   regexp.MustCompile(`written by a newer release`),
	}
	today = &release{name: "current", level: api.HighestLevel}
)

// buildFolder holds the binaries; TestMain removes it.
var buildFolder string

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

// withEachEarlier runs a test once for each earlier release. The runs are parallel, because they
// mostly wait.
func withEachEarlier(t *testing.T, test func(t *testing.T, old *release)) {
	for _, old := range []*release{first, previous} {
		t.Run(old.name, func(t *testing.T) {
			t.Parallel()
			need(t, old, today)
			test(t, old)
		})
	}
}

// need builds those of the releases that are not built yet.
func need(t *testing.T, releases ...*release) {
	t.Helper()
	for _, r := range releases {
		if r.built.Do(func() { r.err = r.build() }); r.err != nil {
			t.Fatalf("build the %s release: %v", r, r.err)
		}
	}
}

// build compiles the release's two binaries.
func (r *release) build() error {
	r.source = root
	workers := "."
	if r.commit != "" {
		r.source = filepath.Join(buildFolder, r.name)
		workers = filepath.Join(r.source, "cmd")
		if err := extract(r.commit, r.source); err != nil {
			return err
		}
		// Copy the worker into the old module, so that it is built with the old client.
		if err := os.CopyFS(filepath.Join(workers, "worker"), os.DirFS("worker")); err != nil {
			return err
		}
	}
	r.reprise, r.worker = filepath.Join(buildFolder, r.name+"-reprise"), filepath.Join(buildFolder, r.name+"-worker")
	return errors.Join(compile(r.source, "./cmd/reprise", r.reprise), compile(workers, "./worker", r.worker))
}

func compile(folder, program, binary string) error {
	command := exec.Command("go", "build", "-o", binary, program)
	command.Dir = folder
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", program, err, out)
	}
	return nil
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
