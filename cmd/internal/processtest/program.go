//go:build linux

// Package processtest runs Reprise in tests as users run it: as processes of its binaries, on
// loopback ports, with data in the test's folders. No process outlives its test.
//
// The package builds programs, starts them, and forms clusters of them. It checks no behaviour of
// its own accord, except that a command which has to succeed does.
package processtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Program is a main package. The first test that needs its binary builds it.
type Program struct {
	// Name tells builds of one package apart in messages.
	Name string
	// Folder is where "go build" runs. If it is "", that is the root of the working tree.
	Folder string
	// Package is relative to Folder.
	Package string
	// Flags and Env are given to "go build".
	Flags, Env []string

	built  sync.Once
	binary string
	err    error
}

var (
	// DefaultAddress replaces the default address in the binary of Reprise, so that no test reaches
	// a cluster that already runs on this machine.
	DefaultAddress = fmt.Sprintf("127.0.0.1:%d", 10000+rand.IntN(5000))
	// Reprise is the command reprise of the working tree.
	Reprise = &Program{Name: "current", Package: "./cmd/reprise", Flags: []string{"-ldflags=-w -X main.defaultAddress=" + DefaultAddress}}
	// Simulator is the command reprise-sim of the working tree.
	Simulator = &Program{Name: "current", Package: "./cmd/reprise-sim"}
)

// scratch is the folder that Main makes.
var scratch string

// Main runs the tests of a package, and then removes the binaries that they have built. TestMain
// must call it, and exit with its result.
func Main(m *testing.M) (code int) {
	var err error
	if scratch, err = os.MkdirTemp("", "reprise-test-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(scratch)
	return m.Run()
}

// Scratch returns a folder that lasts until all tests of the package have ended.
func Scratch() string { return scratch }

// Path returns the path of the program's binary. The test ends if the program does not build.
func (p *Program) Path(t testing.TB) string {
	t.Helper()
	if p.built.Do(func() { p.binary, p.err = p.build() }); p.err != nil {
		t.Fatalf("build %s (%s): %v", p.Package, p.Name, p.err)
	}
	return p.binary
}

// Command returns a command that runs the program.
func (p *Program) Command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	return exec.Command(p.Path(t), args...)
}

// Start starts the program in the background; see Launch.
func (p *Program) Start(t *testing.T, log string, args ...string) *Process {
	t.Helper()
	return Launch(t, log, p.Command(t, args...))
}

// Run runs the program to its end; see the function Run.
func (p *Program) Run(t *testing.T, input string, args ...string) Outcome {
	t.Helper()
	return Run(t, p.Command(t, args...), input)
}

func (p *Program) build() (binary string, err error) {
	source := p.Folder
	if source == "" {
		if source, err = goCommand("", nil, "list", "-m", "-f", "{{.Dir}}", "github.com/reprise-mq/reprise"); err != nil {
			return "", err
		}
	}
	binary = filepath.Join(scratch, "bin", p.Name, path.Base(p.Package))
	_, err = goCommand(source, p.Env, append(append([]string{"build", "-o", binary}, p.Flags...), p.Package)...)
	return binary, err
}

// goCommand runs the go command in a folder, and returns its output.
func goCommand(folder string, env []string, args ...string) (string, error) {
	var errs strings.Builder
	command := exec.Command("go", args...)
	command.Dir, command.Env, command.Stderr = folder, append(os.Environ(), env...), &errs
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", args[0], err, errs.String())
	}
	return strings.TrimSpace(string(out)), nil
}
