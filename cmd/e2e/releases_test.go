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
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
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

	// extracted guards extract, which sets the fields below.
	extracted sync.Once
	err       error
	// source is the folder with the release's source code.
	source string
	// reprise is the release's command. worker is the test program in ./worker, compiled against the
	// release's client library.
	reprise, worker *processtest.Program
}

func (r *release) String() string { return r.name }

// The data, nodes, clients and programs of these releases must work with today's.
var (
	first = &release{
		name: "first", commit: "2690cae", level: 0,
		published: []string{"broker/client", "broker/embed"},
		refusal:   regexp.MustCompile(`malformed (meta|partition|group) state`),
	}
	second = &release{
		name: "second", commit: "ccabe9b3", level: 2,
		published: []string{"broker/client", "broker/client/clientprom", "broker/embed", "sim", "sim/plan", "checker", "histories", "broker/batch/zstd"},
		refusal:   regexp.MustCompile(`written by a newer release`),
	}
	third = &release{
		name: "third", commit: "f4577b82", level: 7,
		published: append([]string{"sim/simtest", "broker/api", "broker/batch"}, second.published...),
		refusal:   second.refusal,
	}
	fourth = &release{name: "fourth", commit: "d3cc3d0e", level: 9, published: third.published, refusal: second.refusal}
	latest = &release{name: "latest", commit: "b1dc5730", level: 12, published: third.published, refusal: second.refusal}
	today  = &release{
		name: "current", level: api.HighestLevel, source: root,
		reprise: processtest.Reprise, worker: &processtest.Program{Name: "current", Folder: ".", Package: "./worker"},
	}
)

func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }

// withEachEarlier runs a test once for the first release, the second one, and any others. The runs
// are parallel, because they mostly wait.
func withEachEarlier(t *testing.T, test func(t *testing.T, old *release), others ...*release) {
	t.Parallel()
	for _, old := range append([]*release{first, second}, others...) {
		t.Run(old.name, func(t *testing.T) {
			t.Parallel()
			need(t, old)
			test(t, old)
		})
	}
}

// need builds an earlier release, and today's. It does so before a node starts, so that no wait of
// the test includes a build.
func need(t *testing.T, old *release) {
	t.Helper()
	if old.extracted.Do(func() { old.err = old.extract() }); old.err != nil {
		t.Fatalf("the source of the %s release: %v", old, old.err)
	}
	for _, p := range []*processtest.Program{old.reprise, old.worker, today.reprise, today.worker} {
		p.Path(t)
	}
}

// extract writes the source of an earlier release to a folder. The worker is copied into it, so
// that it is built with the old client.
func (r *release) extract() error {
	r.source = filepath.Join(processtest.Scratch(), r.name)
	// The flags give all releases the same default address, which is not that of a developer's own cluster.
	r.reprise = &processtest.Program{Name: r.name, Folder: r.source, Package: "./cmd/reprise", Flags: processtest.Reprise.Flags}
	r.worker = &processtest.Program{Name: r.name, Folder: r.source, Package: "./cmd/worker"}
	if err := extract(r.commit, r.source); err != nil {
		return err
	}
	return os.CopyFS(filepath.Join(r.source, "cmd", "worker"), os.DirFS("worker"))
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
