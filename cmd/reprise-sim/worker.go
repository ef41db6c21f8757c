package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/planfile"
	"github.com/reprise-mq/reprise/sim/saved"
)

// task is one line on a worker's standard input: the seed or plan to run.
type task struct {
	Seed uint64 `json:"seed"`
	// Scenario of the seed's plan; "" for the standard plan.
	Scenario string `json:"scenario,omitempty"`
	// Workload of the seed's plan; "" lets the seed choose.
	Workload string `json:"workload,omitempty"`
	// Unrestricted: disk damage may hit any number of nodes, even a majority.
	Unrestricted bool `json:"unrestricted,omitempty"`
	// LyingDisks: the nodes' disks lie about fsync.
	LyingDisks bool `json:"lying_disks,omitempty"`
	// Plan is the file with the plan to run; "" to run the plan of the seed.
	Plan string `json:"plan,omitempty"`
	// Reseed: the file's plan runs under Seed instead of its own seed.
	Reseed bool `json:"reseed,omitempty"`
	// Save is the folder for failed runs; "" saves nothing.
	Save string `json:"save,omitempty"`
	// Trace is the file for the trace as text; "" for none.
	Trace string `json:"trace,omitempty"`
	// BlackBox: the verdict depends only on what clients saw. The oracles, which see the nodes, do
	// not count.
	BlackBox bool `json:"black_box,omitempty"`
	// Received: the outcome includes a digest of the messages that nodes and clients received.
	Received bool `json:"received,omitempty"`
}

// newWorker returns the hidden subcommand that each child process runs. A child runs one simulation
// at a time.
func newWorker() *cobra.Command {
	return &cobra.Command{
		Use: "worker", Hidden: true, Args: cli.NoArguments,
		Short: "Runs the plans it is told on standard input",
		RunE: func(cmd *cobra.Command, _ []string) error {
			defer runtime.KeepAlive(tuneRuntime())
			w := worker{lines: make(chan []byte)}
			go w.listen(cmd.InOrStdin())
			return w.work(json.NewEncoder(cmd.OutOrStdout()))
		},
	}
}

// worker is a child process.
type worker struct {
	lines chan []byte // lines from standard input, each a task in JSON
	busy  atomic.Bool
}

// listen receives tasks until the input ends. If a task is running then, the process exits at once,
// because nobody waits for the outcome any more.
func (w *worker) listen(from io.Reader) {
	for in := bufio.NewScanner(from); in.Scan(); {
		w.lines <- bytes.Clone(in.Bytes())
	}
	if w.busy.Load() {
		os.Exit(cli.Failed)
	}
	close(w.lines)
}

func (w *worker) work(out *json.Encoder) error {
	for line := range w.lines {
		w.busy.Store(true)
		var t task
		if err := json.Unmarshal(line, &t); err != nil {
			return fmt.Errorf("task %q: %w", line, err)
		}
		before := ownCPUTime()
		o, err := t.run()
		if err != nil {
			return err
		}
		o.CPUMs = (ownCPUTime() - before).Milliseconds()
		w.busy.Store(false)
		if err := out.Encode(o); err != nil {
			return err
		}
	}
	return nil
}

func (t *task) run() (*outcome, error) {
	p, err := t.plan()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	result, err := runPlan(p, t.Trace, sim.Options{BlackBox: t.BlackBox, Received: t.Received})
	if err != nil {
		return nil, err
	}
	o := newOutcome(result, time.Since(began))
	o.LyingDisks = p.LyingDisks
	if t.Save != "" && result.Verdict == checker.Fail {
		if err := save(t.Save, p, result); err != nil {
			return nil, err
		}
	}
	return o, nil
}

func (t *task) plan() (*plan.Plan, error) {
	switch {
	case t.Reseed:
		file, err := readPlanFile(t.Plan)
		if err != nil {
			return nil, err
		}
		p := file.Plan(t.Seed)
		p.Origin = nil // it describes the run of another seed
		return p, nil
	case t.Plan != "":
		return readPlan(t.Plan, io.Discard) // the parent process has reported unknown fields
	}
	return plan.Recipe{Workload: t.Workload, Scenario: t.Scenario, Unrestricted: t.Unrestricted, LyingDisks: t.LyingDisks}.Plan(t.Seed)
}

// readPlan reads a plan from a file, and writes the names of ignored fields to notes.
func readPlan(name string, notes io.Writer) (*plan.Plan, error) {
	file, err := readPlanFile(name)
	if err != nil {
		return nil, err
	}
	tellUnknown(notes, name, file.Ignored)
	for _, warning := range file.Warnings {
		fmt.Fprintf(notes, "%s: warning: %s\n", name, warning)
	}
	return file.Plan(file.Seed), nil
}

// readPlanFile reads a hand-written plan, a saved plan, or the plan of a saved run.
func readPlanFile(name string) (*planfile.File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	file, err := planfile.Read(f)
	if err == nil {
		return file, nil
	}
	if p, _, other := readRun(name); other == nil {
		return planfile.Read(bytes.NewReader(plan.Encode(p)))
	}
	return nil, fmt.Errorf("%s: %w", name, err)
}

// readRun reads a saved run.
func readRun(name string) (*plan.Plan, *sim.Result, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = f.Close() }()
	p, r, err := saved.Read(f)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", name, err)
	}
	return p, r, nil
}

// tellUnknown writes to notes which unknown fields of a file were ignored.
func tellUnknown(notes io.Writer, file string, fields []string) {
	if len(fields) > 0 {
		fmt.Fprintf(notes, "%s: unknown fields, passed over: %.60q\n", file, fields)
	}
}

// runPlan runs a plan, and writes its trace to a file if one is named.
func runPlan(p *plan.Plan, traceFile string, o sim.Options) (*sim.Result, error) {
	if traceFile == "" {
		return sim.Run(p, o), nil
	}
	f, err := os.Create(traceFile)
	if err != nil {
		return nil, err
	}
	o.Text = f
	result := sim.Run(p, o)
	return result, f.Close()
}

// save saves a run: its plan, its history, and a description of the problem.
func save(folder string, p *plan.Plan, r *sim.Result) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	stem := filepath.Join(folder, fmt.Sprintf("seed-%d", p.Seed))
	if err := os.WriteFile(stem+".plan.json", plan.Encode(withOrigin(p, r.Verdict, r.Trace)), 0o644); err != nil {
		return err
	}
	if err := writeFile(stem+".history.jsonl", r.History.Write); err != nil {
		return err
	}
	return writeFile(stem+".txt", newAccount(p, r).write)
}
