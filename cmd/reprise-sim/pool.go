package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"
)

// pool runs tasks in child processes, a limited number at a time. Each process runs one simulation
// at a time, so a crash or hang affects only one seed.
type pool struct {
	// program is the path of this command.
	program string
	// twice: each task runs in two processes, whose traces must be equal.
	twice bool
	jobs  int
	// tasks supplies the tasks to run, until it is closed.
	tasks chan task
	// took is called with each finished task and its outcome, never concurrently.
	took func(task, *outcome)
}

// run runs tasks on p.jobs workers until p.tasks is closed or ctx is done.
func (p *pool) run(ctx context.Context) error {
	var wait sync.WaitGroup
	var lock sync.Mutex
	errs := make(chan error, p.jobs)
	for range p.jobs {
		wait.Go(func() {
			errs <- p.work(ctx, func(t task, o *outcome) {
				lock.Lock()
				defer lock.Unlock()
				p.took(t, o)
			})
		})
	}
	wait.Wait()
	close(errs)
	for err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// work runs one task after the other.
func (p *pool) work(ctx context.Context, took func(task, *outcome)) error {
	s := p.place()
	defer s.end()
	for {
		var t task
		var ok bool
		select {
		case <-ctx.Done():
			return nil
		case t, ok = <-p.tasks:
			if !ok {
				return nil
			}
		}
		o, err := s.do(ctx, t, hang)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		}
		took(t, o)
	}
}

// place runs tasks one at a time, in one child process or, with pool.twice, in two.
type place interface {
	do(ctx context.Context, t task, limit time.Duration) (*outcome, error)
	end()
}

func (p *pool) place() place {
	if p.twice {
		return newPair(p.program)
	}
	return &slot{program: p.program}
}

// slot runs tasks in a child process, one after another. If the child has died, the next task
// starts a new one.
type slot struct {
	program string
	// env is added to the child's environment.
	env   []string
	child *child
}

// do runs a task, and reports it as hung after the time limit. It returns an error only if no child
// process could be started.
func (s *slot) do(ctx context.Context, t task, limit time.Duration) (*outcome, error) {
	if s.child == nil {
		var err error
		if s.child, err = startChild(ctx, s.program, s.env); err != nil {
			return nil, err
		}
	}
	o := s.child.do(t, limit)
	if s.child.dead {
		s.end()
	}
	return o, nil
}

func (s *slot) end() {
	if s.child != nil {
		s.child.end()
		s.child = nil
	}
}

// child is a worker process.
type child struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	stderr *head
	dead   bool
	// reportedMs is the sum of the CPU times in the child's outcomes.
	reportedMs int64
}

func startChild(ctx context.Context, program string, env []string) (*child, error) {
	c := &child{cmd: exec.CommandContext(ctx, program, "worker"), stderr: &head{}}
	c.cmd.Stderr = c.stderr
	c.cmd.Env = append(os.Environ(), env...)
	var err error
	if c.in, err = c.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	c.out = bufio.NewReader(out)
	return c, c.cmd.Start()
}

// do gives the child a task and waits for its outcome.
func (c *child) do(t task, limit time.Duration) *outcome {
	began := time.Now()
	stop := watchForHang(limit, c.cpuTime, func() { _ = c.cmd.Process.Kill() })
	line, err := c.ask(t)
	if killed := stop(); killed {
		c.dead = true
		o := lostOutcome(t.Seed, hung, "the run did not end within "+limit.String(), time.Since(began))
		o.CPUMs = limit.Milliseconds() // even if the run was blocked, so that such runs use up a budget
		return o
	}
	o := &outcome{}
	if err == nil {
		err = json.Unmarshal(line, o)
	}
	if err != nil {
		c.dead = true
		_ = c.cmd.Process.Kill() // a child that sent an invalid reply may still be running
		_ = c.cmd.Wait()
		why := "ended: " + c.stderr.String()
		if len(line) > 0 {
			why = fmt.Sprintf("answered %.200q: %s", line, c.stderr)
		}
		o = lostOutcome(t.Seed, crashed, "the simulator itself "+why, time.Since(began))
		if state := c.cmd.ProcessState; state != nil {
			o.CPUMs = (state.UserTime() + state.SystemTime()).Milliseconds() - c.reportedMs
		}
	}
	c.reportedMs += o.CPUMs
	return o
}

func (c *child) ask(t task) ([]byte, error) {
	line, err := json.Marshal(t)
	if err != nil {
		return nil, err
	}
	if _, err := c.in.Write(append(line, '\n')); err != nil {
		return nil, err
	}
	return c.out.ReadBytes('\n')
}

func (c *child) end() {
	_ = c.in.Close()
	_ = c.cmd.Wait()
}

// head keeps the start of a child process's stderr, up to headBytes. The start matters more than
// the end, because a panic prints its cause first.
type head struct {
	lock sync.Mutex
	kept bytes.Buffer
}

const headBytes = 4096

// Write implements io.Writer; it never fails.
func (h *head) Write(b []byte) (int, error) {
	h.lock.Lock()
	defer h.lock.Unlock()
	h.kept.Write(b[:min(len(b), max(headBytes-h.kept.Len(), 0))])
	return len(b), nil
}

// String returns the kept text.
func (h *head) String() string {
	h.lock.Lock()
	defer h.lock.Unlock()
	return h.kept.String()
}
