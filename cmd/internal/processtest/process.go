//go:build linux

package processtest

import (
	"errors"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// Process is a command that runs in the background.
type Process struct {
	*launch.Process
	t *testing.T
	// awaited: the test has ended the process, or has waited for its end.
	awaited bool
}

// Launch starts a command, and appends its output and errors to the file named log. A command that
// has a Stdout keeps it. The process ends with the test at the latest, even if the test's own process
// is killed.
func Launch(t *testing.T, log string, command *exec.Cmd) *Process {
	t.Helper()
	command.SysProcAttr = ownGroup
	started, err := launch.Start(command, log)
	if err != nil {
		t.Fatal(err)
	}
	p := &Process{Process: started, t: t}
	t.Cleanup(p.Kill)
	return p
}

// ownGroup replaces the guard of package launch. Each command leads a process group, so that Kill reaches its children.
var ownGroup = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}

// Kill sends SIGKILL to the process and its children, and returns when the process is gone.
func (p *Process) Kill() {
	p.awaited = true
	if !p.Running() {
		return
	}
	if err := syscall.Kill(-p.Command.Process.Pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		p.t.Errorf("kill -9 %d: %v", p.Command.Process.Pid, err)
	}
	<-p.Ended
}

// Terminate sends SIGTERM, like a service manager, and returns the exit code.
func (p *Process) Terminate() int {
	p.t.Helper()
	return p.End(syscall.SIGTERM)
}

// End sends a signal, waits for the end of the process, and returns its exit code.
func (p *Process) End(s syscall.Signal) int {
	p.t.Helper()
	p.Signal(s)
	return p.Wait()
}

// Signal sends a signal. The test fails if the process has ended before.
func (p *Process) Signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.Command.Process.Signal(s); err != nil {
		p.t.Errorf("%v: %v", s, err)
	}
}

// Wait waits for the process to end, and returns its exit code. That is -1 if a signal killed it.
func (p *Process) Wait() int {
	p.t.Helper()
	p.awaited = true
	select {
	case <-p.Ended:
		return p.Command.ProcessState.ExitCode()
	case <-time.After(Patience):
		p.t.Fatalf("%q still runs after %v; it printed:\n%s", p.Command.Args, Patience, p.Printed())
		return -1
	}
}

// Outcome is the exit code, standard output and standard error of a command that has ended.
type Outcome struct {
	Code           int
	Output, Errors string
}

// Run runs a command to its end, with the given standard input.
func Run(t *testing.T, command *exec.Cmd, input string) Outcome {
	t.Helper()
	const limit = 5 * Patience // longer than any wait of a command, and than 20 seeds on a busy machine
	var out, errs strings.Builder
	command.Stdin, command.Stdout, command.Stderr = strings.NewReader(input), &out, &errs
	command.SysProcAttr = ownGroup
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	late := time.AfterFunc(limit, func() { _ = command.Process.Kill() })
	_ = command.Wait() // ProcessState has the exit status
	if !late.Stop() {
		t.Fatalf("%q did not end in %v; it printed:\n%s%s", command.Args, limit, out.String(), errs.String())
	}
	return Outcome{command.ProcessState.ExitCode(), out.String(), errs.String()}
}

// Must is like Run, but returns only the output. The test ends unless the exit code is 0.
func Must(t *testing.T, command *exec.Cmd, input string) string {
	t.Helper()
	out := Run(t, command, input)
	if out.Code != 0 {
		t.Fatalf("%v: exit code %d\n%s%s", command, out.Code, out.Output, out.Errors)
	}
	return out.Output
}
