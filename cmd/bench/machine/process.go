// Package machine starts server processes, delays their links, and reads from Linux what they use: CPU, memory and
// disk. Nothing in it is specific to a broker.
//
// This package is not a stable API.
package machine

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
)

// logTail is how many bytes of a log an error quotes.
const logTail = 1000

// Process is a server that can be killed and started again.
type Process struct {
	command []string
	log     string
	running *os.Process   // nil before the first Start
	ended   chan struct{} // closed when the process has exited
}

// NewProcess returns a process that is not started yet. Its output goes to the given log file.
func NewProcess(log string, command ...string) *Process {
	return &Process{command: command, log: log}
}

// Start starts the process. The process never outlives this program.
func (p *Process) Start() error {
	log, err := os.OpenFile(p.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(p.command[0], p.command[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, childAttributes()
	// Drop the REPRISE_ variables. They are meant for the user's own cluster, and would change the
	// settings of the node under test.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "REPRISE_") })
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan struct{})
	p.running, p.ended = cmd.Process, ended
	go func() {
		_ = cmd.Wait() // the log says more than the exit code
		close(ended)
	}()
	return nil
}

// Kill ends the process as kill -9 does, if it runs, and waits until it is gone.
func (p *Process) Kill() {
	if p.running != nil {
		_ = p.running.Kill() // fails only if the process has ended
		<-p.ended
	}
}

// Freeze stops the process. Its connections stay open, so its peers notice only silence.
func (p *Process) Freeze() error { return p.running.Signal(syscall.SIGSTOP) }

// Thaw lets a frozen process continue.
func (p *Process) Thaw() error { return p.running.Signal(syscall.SIGCONT) }

// Check returns an error with the end of the log if the process has ended.
func (p *Process) Check() error {
	select {
	case <-p.ended:
		log, _ := os.ReadFile(p.log) // if the log is unreadable, still report the exit
		return fmt.Errorf("%s has ended; the end of its log:\n%s", p.command[0], log[max(len(log)-logTail, 0):])
	default:
		return nil
	}
}
