// Package machine restarts server processes, delays their links, and reads from Linux what they use: CPU, memory and
// disk. Nothing in it is specific to a broker.
//
// This package is not a stable API.
package machine

import (
	"context"
	"fmt"

	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// Process is a server that can be killed and started again.
type Process struct {
	command []string
	log     string
	running *launch.Process // nil unless the last Start has succeeded
}

// NewProcess returns a process that is not started yet. Its output goes to the given log file.
func NewProcess(log string, command ...string) *Process {
	return &Process{command: command, log: log}
}

// Start starts the process. The process never outlives this program.
func (p *Process) Start() (err error) {
	p.running, err = launch.Start(launch.Command(context.Background(), p.command[0], p.command[1:]...), p.log)
	return err
}

// Kill ends the process as kill -9 does, if it runs, and waits until it is gone.
func (p *Process) Kill() {
	if p.running != nil {
		_ = p.running.Command.Process.Kill() // fails only if the process has ended
		<-p.running.Ended
	}
}

// Freeze stops the process. Its connections stay open, so its peers notice only silence.
func (p *Process) Freeze() error { return p.running.Command.Process.Signal(launch.Freeze) }

// Thaw lets a frozen process continue.
func (p *Process) Thaw() error { return p.running.Command.Process.Signal(launch.Thaw) }

// Check returns an error with the end of the log if the process has ended.
func (p *Process) Check() error {
	const shown = 10
	if p.running == nil || p.running.Running() {
		return nil
	}
	return fmt.Errorf("%s has ended; the end of its log:\n%s", p.command[0], p.running.LastLines(shown))
}
