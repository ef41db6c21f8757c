package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/sim/planted"
)

// A bug may loop or allocate without end, so the operating system limits each process.
const (
	// seedLimit is the CPU time after which a seed counts as hung. A seed takes about a second.
	seedLimit   = 30 * time.Second
	memoryBytes = 3 << 30
	// patience is how long a process may take to stop after an interrupt.
	patience = 10 * time.Second
)

// Simulator is a build of reprise-sim.
type Simulator struct {
	// Built is the CPU time of the build; 0 if the build is shared.
	Built time.Duration
	path  string
	bug   string // the switch to turn on; "" for none
}

// Trial is one run.
type Trial struct {
	Seed uint64
	// Plans are the arguments that choose the seed's plan, with spaces between; "" for the standard.
	Plans string
	// BlackBox: only the clients' history is judged.
	BlackBox bool
	// Assertions: the broker's assertions are on.
	Assertions bool
}

// TrialOf returns the trial of a seed in the plans of a bug.
func TrialOf(b *planted.Bug, seed uint64, blackBox bool) Trial {
	return Trial{Seed: seed, Plans: strings.Join(b.Plans, " "), BlackBox: blackBox}
}

// flags returns the flags that choose the trial, for run and shrink.
func (t Trial) flags() []string {
	flags := append([]string{"--seed", fmt.Sprint(t.Seed)}, strings.Fields(t.Plans)...)
	if t.BlackBox {
		flags = append(flags, "--black-box")
	}
	return flags
}

// Outcome is the part of a line of reprise-sim run --json that a search needs.
type Outcome struct {
	Verdict   string        `json:"verdict"`
	Anomalies []string      `json:"anomalies"`
	Witness   string        `json:"witness"`
	Trace     string        `json:"trace"`
	CPU       time.Duration `json:"-"`
}

// Failed reports whether a judge found something, or the run crashed or hung.
func (o *Outcome) Failed() bool { return o.Verdict == "fail" }

// stoppedByAssertion reports whether an assertion ended the run before any client had seen something wrong.
func (o *Outcome) stoppedByAssertion() bool {
	return slices.Equal(o.Anomalies, []string{"panic"}) && strings.Contains(o.Witness, planted.BrokenInvariant)
}

// Command returns a command of the simulator that may take the given CPU time.
func (s *Simulator) Command(ctx context.Context, cpu time.Duration, args ...string) *exec.Cmd {
	cmd := limited(ctx, cpu, s.path, args...)
	// With one thread, no CPU time goes into idle workers of the garbage collector.
	cmd.Env = append(os.Environ(), switchVariable+"="+s.bug, "GOMAXPROCS=1")
	return cmd
}

// Output runs a command that takes at most a minute of CPU time, and returns its standard output.
func (s *Simulator) Output(ctx context.Context, args ...string) ([]byte, error) {
	cmd := s.Command(ctx, time.Minute, args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	text, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("reprise-sim %s: %w\n%.1000s", strings.Join(args, " "), err, stderr.Bytes())
	}
	return text, nil
}

// limited returns a command whose processes are each limited in CPU time and memory.
func limited(ctx context.Context, cpu time.Duration, program string, args ...string) *exec.Cmd {
	script := fmt.Sprintf(`ulimit -t %d; ulimit -d %d; exec "$0" "$@"`, cpu/time.Second, memoryBytes>>10)
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", script, program}, args...)...)
	// On an interrupt, the program ends its own children.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = patience
	return cmd
}

// Run runs one trial. A run that exceeds a limit fails with "hang" or "crash".
func (s *Simulator) Run(ctx context.Context, t Trial) (*Outcome, error) {
	args := append([]string{"run", "--json", "--jobs", "1"}, t.flags()...)
	cmd := s.Command(ctx, seedLimit, args...)
	if t.Assertions {
		cmd.Env = append(cmd.Env, planted.AssertionsVariable+"=1")
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	line, err := cmd.Output()
	if exited := (*exec.ExitError)(nil); ctx.Err() != nil || err != nil && !errors.As(err, &exited) {
		return nil, errors.Join(ctx.Err(), err)
	}
	o := &Outcome{CPU: cpuOf(cmd)}
	switch {
	case o.CPU > seedLimit-time.Second:
		o.Verdict, o.Anomalies = "fail", []string{"hang"}
	case json.Unmarshal(line, o) == nil:
	case bytes.Contains(stderr.Bytes(), []byte("\ngoroutine ")): // it panicked before it started a worker
		o.Verdict, o.Anomalies = "fail", []string{"crash"}
	default:
		return nil, fmt.Errorf("reprise-sim %s gave no outcome: %.1000s", strings.Join(args, " "), stderr.Bytes())
	}
	return o, nil
}
