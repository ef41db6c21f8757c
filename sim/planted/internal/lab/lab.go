// Package lab builds simulators that have planted bugs, and searches for seeds that find the bugs.
// It never changes a file of the checkout.
package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/sim/planted"
)

// Lab has the simulators for a list of bugs. Its methods may be called concurrently.
type Lab struct {
	root     string
	folder   string // temporary
	switches *switches
	// shared builds the simulator that has all switches, when it is first called.
	shared func() (*Simulator, error)
	// clean builds the simulator without a bug, when it is first called.
	clean func() (*Simulator, error)
	// controls maps a Trial to a function that returns its outcome without a bug.
	controls sync.Map
	// testBinaries maps a package to a function that builds its tests with all switches.
	testBinaries sync.Map
}

// Root returns the root folder of the checkout.
func Root(ctx context.Context) (string, error) {
	where, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return "", fmt.Errorf("go list -m: %w; run it inside the checkout", err)
	}
	return strings.TrimSpace(string(where)), nil
}

// Open returns a lab in which all bugs that change only the bodies of functions share one build. The
// caller must call Close.
func Open(ctx context.Context, root string, bugs []planted.Bug) (*Lab, error) {
	all, err := newSwitches(root, bugs)
	if err != nil {
		return nil, err
	}
	l := &Lab{root: root, switches: all}
	if l.folder, err = os.MkdirTemp("", "planted-"); err != nil {
		return nil, err
	}
	l.shared = sync.OnceValues(func() (*Simulator, error) { return l.build(ctx, all.texts()) })
	l.clean = sync.OnceValues(func() (*Simulator, error) {
		if s, err := l.shared(); err == nil {
			return s, nil
		}
		return l.build(ctx, nil)
	})
	return l, nil
}

// Close removes the simulators.
func (l *Lab) Close() error { return os.RemoveAll(l.folder) }

// With calls use with a simulator that has the bug.
func (l *Lab) With(ctx context.Context, b *planted.Bug, use func(*Simulator) error) error {
	if l.switches.bugs[b.Name] {
		// If a bug does not compile, each gets a build of its own, whose error then names the right one.
		if s, err := l.shared(); err == nil {
			return use(&Simulator{path: s.path, bug: b.Name})
		}
	}
	texts, err := b.Apply(l.root)
	if err != nil {
		return err
	}
	s, err := l.build(ctx, texts)
	if err != nil {
		return err
	}
	err = use(s)
	return errors.Join(err, os.RemoveAll(filepath.Dir(s.path)))
}

// build builds the simulator with some files replaced. It does without profile-guided
// optimization, which would compile every package again.
func (l *Lab) build(ctx context.Context, texts planted.Texts) (*Simulator, error) {
	folder, overlay, err := l.overlay(texts)
	if err != nil {
		return nil, err
	}
	s := &Simulator{path: filepath.Join(folder, "reprise-sim")}
	cmd := exec.CommandContext(ctx, "go", "build", "-pgo=off", "-ldflags=-s", "-overlay", overlay, "-o", s.path, "./cmd/reprise-sim")
	cmd.Dir, cmd.Env = l.root, append(os.Environ(), "GOGC=400")
	if text, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go build: %w\n%s", err, text)
	}
	s.Built = cpuOf(cmd)
	return s, nil
}

// overlay writes texts into a new folder. It returns the folder and the argument of go's -overlay.
func (l *Lab) overlay(texts planted.Texts) (folder, overlay string, err error) {
	if folder, err = os.MkdirTemp(l.folder, ""); err != nil {
		return "", "", err
	}
	overlay, err = texts.Overlay(l.root, folder)
	return folder, overlay, err
}

// Control returns the outcome of a trial without any bug. Each trial runs only once.
func (l *Lab) Control(ctx context.Context, t Trial) (*Outcome, error) {
	once, _ := l.controls.LoadOrStore(t, sync.OnceValues(func() (*Outcome, error) {
		s, err := l.clean()
		if err != nil {
			return nil, err
		}
		return s.Run(ctx, t)
	}))
	return once.(func() (*Outcome, error))()
}

// Each calls do for every item, jobs at a time, and report with each result as it comes. report is
// never called concurrently. Each returns early only if ctx is done.
func Each[T, R any](ctx context.Context, items []T, jobs int, do func(*T) R, report func(*T, R)) error {
	var (
		wait    sync.WaitGroup
		lock    sync.Mutex
		running = make(chan struct{}, jobs)
	)
	for i := range items {
		if running <- struct{}{}; ctx.Err() != nil {
			break
		}
		wait.Go(func() {
			defer func() { <-running }()
			result := do(&items[i])
			lock.Lock()
			defer lock.Unlock()
			if ctx.Err() == nil {
				report(&items[i], result)
			}
		})
	}
	wait.Wait()
	return ctx.Err()
}

// cpuOf returns the CPU time of a command that has ended, with that of its children.
func cpuOf(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}
