package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// patience is how long a test waits for something before it fails.
const patience = time.Minute

// process is a running command.
type process struct {
	t       *testing.T
	command *exec.Cmd
	// log is the file with the process's output and errors.
	log string
	// exited is closed when the process has ended.
	exited chan struct{}
}

// launch starts a command, and kills it when the test ends.
func launch(t *testing.T, log, binary string, args ...string) *process {
	t.Helper()
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	p := &process{t: t, command: exec.Command(binary, args...), log: log, exited: make(chan struct{})}
	p.command.Stdout, p.command.Stderr = out, out
	p.command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := p.command.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.command.Wait() // ProcessState has the exit status
		close(p.exited)
	}()
	t.Cleanup(func() { p.end(syscall.SIGKILL) })
	return p
}

// end sends the signal s, waits until the process has ended, and returns its exit code. The code is
// -1 if the signal killed the process.
func (p *process) end(s syscall.Signal) int {
	p.t.Helper()
	if err := p.command.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Errorf("%v: %v", s, err)
	}
	return p.wait()
}

// wait waits for the process to end by itself, and returns its exit code.
func (p *process) wait() int {
	p.t.Helper()
	select {
	case <-p.exited:
		return p.command.ProcessState.ExitCode()
	case <-time.After(patience):
		p.t.Fatalf("%q runs after %v; it printed:\n%s", p.command.Args, patience, p.printed())
		return -1
	}
}

func (p *process) running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

func (p *process) printed() string {
	data, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(data)
}

// lastLines returns the last lines of a process's output.
func (p *process) lastLines(n int) string {
	all := strings.Split(strings.TrimSpace(p.printed()), "\n")
	return strings.Join(all[max(0, len(all)-n):], "\n")
}

// run runs a command to its end and returns its standard output. The error contains its standard
// error.
func run(t *testing.T, input, binary string, args ...string) (string, error) {
	t.Helper()
	command := exec.Command(binary, args...)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	var out, errs bytes.Buffer
	command.Stdin, command.Stdout, command.Stderr = strings.NewReader(input), &out, &errs
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	late := time.AfterFunc(2*patience, func() { _ = command.Process.Kill() })
	defer late.Stop()
	if err := command.Wait(); err != nil {
		return out.String(), fmt.Errorf("%s %s: %w: %s", binary, strings.Join(args, " "), err, strings.TrimSpace(errs.String()))
	}
	return out.String(), nil
}

// await calls done() again and again, until it returns no error.
func await(t *testing.T, what string, done func() error) {
	t.Helper()
	const pause = 50 * time.Millisecond
	for begun := time.Now(); ; time.Sleep(pause) {
		err := done()
		if err == nil {
			return
		}
		if time.Since(begun) > patience {
			t.Fatalf("after %v still not: %s: %v", patience, what, err)
		}
	}
}

// freeAddress returns a TCP address that no other test uses until this test ends. To reserve the
// address, the test keeps the UDP port with the same number open. The port is below the range that
// the operating system uses for outgoing connections.
func freeAddress(t *testing.T) string {
	t.Helper()
	const first, last, tries = 15000, 30000, 1000
	for range tries {
		address := fmt.Sprintf("127.0.0.1:%d", first+rand.IntN(last-first))
		claim, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		if l, err := net.Listen("tcp", address); err == nil {
			l.Close()
			t.Cleanup(func() { claim.Close() })
			return address
		}
		claim.Close()
	}
	t.Fatalf("no free port between %d and %d", first, last)
	return ""
}
