// Package launch starts servers as processes on this machine, for "verify --local", the tests and the benchmark.
// It owns their ports, their logs and their end with this program. It never speaks to a server.
package launch

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Process is a command that runs in the background.
type Process struct {
	Command *exec.Cmd
	// Ended is closed when the process has ended, and Command has its ProcessState.
	Ended chan struct{}
	log   string
}

// Start starts a command, and appends its output and errors to the file named log. A command that has a Stdout
// keeps it. The process ends with this program at the latest, unless the caller takes that over by a SysProcAttr.
func Start(command *exec.Cmd, log string) (*Process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	command.Stdout = cmp.Or[io.Writer](command.Stdout, out)
	command.Stderr = out
	release, err := startGuarded(command)
	if err != nil {
		release()
		return nil, err
	}
	p := &Process{Command: command, Ended: make(chan struct{}), log: log}
	go func() {
		defer release()
		_ = command.Wait() // ProcessState has the exit status
		close(p.Ended)
	}()
	return p, nil
}

// Running reports whether the process has not ended yet.
func (p *Process) Running() bool {
	select {
	case <-p.Ended:
		return false
	default:
		return true
	}
}

// Printed returns the process's log so far.
func (p *Process) Printed() string {
	data, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(data)
}

// LastLines returns the last n lines of the process's log.
func (p *Process) LastLines(n int) string {
	all := strings.Split(strings.TrimSpace(p.Printed()), "\n")
	return strings.Join(all[max(0, len(all)-n):], "\n")
}

// Command returns a command without the REPRISE_ variables, which are meant for the user's own cluster.
func Command(ctx context.Context, binary string, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, binary, args...)
	command.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "REPRISE_") })
	// The user's machine need not remember throwaway nodes, whose folders may be used again for another cluster.
	command.Env = append(command.Env, "XDG_STATE_HOME="+os.DevNull)
	return command
}

// ServeArgs returns the arguments of "reprise serve" for a node. It adds only flags that every release knows.
func ServeArgs(data, address string, flags ...string) []string {
	return append([]string{"serve", "--data", data, "--listen", address}, flags...)
}

// Retry repeats an attempt until it succeeds. When ctx ends, it returns the last attempt's error.
func Retry(ctx context.Context, attempt func() error) error {
	const pause = 20 * time.Millisecond
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return err
		}
	}
}

// ClaimAddress returns a free TCP address on loopback. The UDP port of the same number is a lock against other
// callers. The port is below the ephemeral range, so no outgoing connection takes it while a node restarts.
func ClaimAddress() (address string, release func(), err error) {
	const first, last, tries = 15000, 30000, 1000
	for range tries {
		address := fmt.Sprintf("127.0.0.1:%d", first+rand.IntN(last-first))
		claim, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		if l, err := net.Listen("tcp", address); err == nil {
			return address, func() { _ = claim.Close() }, l.Close()
		}
		_ = claim.Close()
	}
	return "", nil, fmt.Errorf("no free port between %d and %d", first, last)
}

// startGuarded starts a command in the process group of a shell, which kills the group when its input ends: at
// release, or at any end of this program, even by kill -9. Unlike Pdeathsig, that needs neither Linux nor a thread
// that lasts. The group also keeps Ctrl-C from the command, where it would look like a server's failure.
func startGuarded(command *exec.Cmd) (release func(), err error) {
	release = func() {}
	if command.SysProcAttr != nil {
		return release, command.Start()
	}
	// The shell ignores SIGHUP, which an orphaned group gets if a member is frozen.
	guard := exec.Command("/bin/sh", "-c", "trap '' HUP INT TERM; read line; kill -9 0")
	input, err := guard.StdinPipe()
	if err == nil {
		err = StartInGroup(guard, 0)
	}
	if err != nil {
		return release, err
	}
	return func() { _, _ = input.Close(), guard.Wait() }, StartInGroup(command, guard.Process.Pid)
}
