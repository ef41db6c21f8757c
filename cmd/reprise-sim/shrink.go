package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/shrink"
)

// keptFolder holds plans that once failed and are now tests. It is relative to the project's root.
const keptFolder = "histories/kept"

// errNoFailure: the plan to shrink does not fail.
var errNoFailure = errors.New("there is nothing to shrink")

// shrinkFlags are the flags of shrink.
type shrinkFlags struct {
	of       chosen
	budget   time.Duration
	out      string
	keep     string
	json     bool
	blackBox bool
}

func newShrink() *cobra.Command {
	f := &shrinkFlags{}
	cmd := &cobra.Command{
		Use:   "shrink [FILE]",
		Short: "Reduce a failing plan to a small one that fails in the same way",
		Long: `Reduce a failing plan to a small one that fails in the same way, so that the cause is easier to see.
A plan lists the nodes, the clients' operations and the faults of a run.

shrink tries smaller plans, with fewer faults, clients, operations, nodes and partitions, and less
time. It runs each in a child process, and keeps it if it still has the failure that the original
plan reports first, such as lost-write. The result is a plan file for 'replay' and 'inspect'.

Name the plan by --seed or by FILE. FILE is a plan, or any of the files that 'run --save' has
written for a seed.

If you work on Reprise itself, --keep also saves the result as a regression test. That test demands
that the plan passes, and that it still injects the same kinds of faults and reaches the same rare
code paths. Use --keep in the root of the repository.`,
		Example: `  # Disks that lie about fsync make seed 1 fail.
  reprise-sim shrink --lying-disks --seed 1 --out small.plan.json
  reprise-sim inspect small.plan.json`,
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args) },
	}
	f.of.addPlanFlags(cmd, "shrink the plan of this seed")
	flags := cmd.Flags()
	flags.DurationVar(&f.budget, "budget", time.Minute, "stop after this much CPU time, and write the smallest failing plan found so far")
	flags.StringVar(&f.out, "out", "", "write the small plan to this JSON `file` (default: *.small.plan.json beside FILE, or in the current folder)")
	flags.StringVar(&f.keep, "keep", "", "also save the result as a regression test of this `name` in "+keptFolder)
	flags.BoolVar(&f.json, "json", false, "print the size of the result as one JSON object instead of text")
	flags.BoolVar(&f.blackBox, "black-box", false, "count only failures that clients can see, as in 'run'")
	return cmd
}

// planToShrink returns the plan to shrink, and the file for the result.
func (f *shrinkFlags) planToShrink(args []string, notes io.Writer) (p *plan.Plan, out string, err error) {
	if len(args) == 0 {
		p, err = f.of.generate()
		return p, fmt.Sprintf("seed-%d.small.plan.json", f.of.Seed), err
	}
	name := planOf(args[0])
	p, err = readPlan(name, notes)
	return p, strings.TrimSuffix(strings.TrimSuffix(name, ".json"), ".plan") + ".small.plan.json", err
}

func (f *shrinkFlags) run(cmd *cobra.Command, args []string) error {
	if f.budget <= 0 {
		return cli.Usagef("--budget %v: it is above 0", f.budget)
	}
	if err := checkOut(f.out, ".json"); err != nil {
		return err
	}
	p, out, err := f.planToShrink(args, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	if f.out != "" {
		out = f.out
	}
	if err := f.check(); err != nil {
		return err
	}
	r, err := newReducer(cmd, f.blackBox)
	if err != nil {
		return err
	}
	defer r.end()
	small, err := r.reduce(p, f.budget)
	// With --black-box, a failure that only an oracle sees is not gone.
	if errors.Is(err, errNoFailure) && len(args) > 0 && !f.blackBox {
		tellIfGone(cmd.ErrOrStderr(), planOf(args[0]), p)
	}
	if err != nil {
		return err
	}
	if err := os.WriteFile(out, plan.Encode(small), 0o644); err != nil {
		return err
	}
	if err := r.report(small, out, f.json); err != nil || f.keep == "" {
		return err
	}
	return r.keep(small, f.keep)
}

// check validates the flag --keep.
func (f *shrinkFlags) check() error {
	if f.keep == "" {
		return nil
	}
	if f.keep != filepath.Base(f.keep) || strings.HasPrefix(f.keep, ".") {
		return cli.Usagef("--keep %q: it is the name of a test, such as torn-batch", f.keep)
	}
	if _, err := os.Stat(keptFolder); err != nil {
		return fmt.Errorf("--keep: %w; it works in the root of the project", err)
	}
	return nil
}

// reducer runs candidates for a smaller plan one after the other, each in a child process.
type reducer struct {
	cmd      *cobra.Command
	ctx      context.Context
	slot     slot
	folder   string // for the plans of candidates
	blackBox bool

	verdict string // the verdict that a candidate must reproduce
	// early: the original plan failed before its cluster was ready.
	early bool
	tries int
	limit time.Duration // timeout for running one candidate plan
	whole *plan.Plan
	// spent is the CPU time of all runs so far. The wall clock would leave few tries to a busy machine.
	spent time.Duration
	// trace is that of the smallest failing plan so far.
	trace string
	began time.Time
	line  *liveLine
	err   error // no child could be started
}

func newReducer(cmd *cobra.Command, blackBox bool) (*reducer, error) {
	folder, err := os.MkdirTemp("", "reprise-shrink-")
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return &reducer{
		slot: slot{program: self}, cmd: cmd, ctx: cmd.Context(), folder: folder, blackBox: blackBox, limit: hang,
		began: time.Now(), line: newLiveLine(cmd.ErrOrStderr()),
	}, nil
}

func (r *reducer) end() {
	r.slot.end()
	_ = os.RemoveAll(r.folder)
}

func (r *reducer) play(p *plan.Plan) (*outcome, error) {
	file := filepath.Join(r.folder, "candidate.plan.json")
	if err := os.WriteFile(file, plan.Encode(p), 0o644); err != nil {
		return nil, err
	}
	o, err := r.slot.do(r.ctx, task{Seed: p.Seed, Plan: file, BlackBox: r.blackBox}, r.limit)
	if r.ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	if err != nil {
		return nil, err
	}
	r.spent += time.Duration(o.CPUMs) * time.Millisecond
	return o, nil
}

// The time limit of a candidate is limitFactor times the run time of the original plan, and at
// least leastLimit.
const (
	limitFactor = 4
	leastLimit  = 10 * time.Second
)

// reduce returns the smallest plan that it finds within a budget of CPU time.
func (r *reducer) reduce(p *plan.Plan, budget time.Duration) (*plan.Plan, error) {
	r.whole = p
	o, err := r.play(p)
	switch {
	case err != nil:
		return nil, err
	case o.Verdict != checker.Fail:
		return nil, fmt.Errorf("seed %d: the verdict is %s: %w", p.Seed, o.Verdict, errNoFailure)
	}
	r.verdict, r.early = o.Anomalies[0], endedEarly(o)
	r.trace = o.Trace
	r.limit = max(leastLimit, limitFactor*time.Duration(o.WallMs)*time.Millisecond)
	small := shrink.Shrink(p, plan.Milliseconds(o.FailedMs), shrink.Options{
		Try:  r.try,
		Over: func() bool { return r.err != nil || r.spent >= budget },
		Tell: func(now shrink.Progress) {
			r.tries = now.Tries
			r.line.show(func() string { return fmt.Sprintf("%s, %d tries: %s", now.Stage, now.Tries, size(now.Best)) })
		},
	})
	r.line.clear()
	return withOrigin(small, checker.Fail, r.trace), r.err
}

func (r *reducer) try(p *plan.Plan) shrink.Outcome {
	o, err := r.play(p)
	if err != nil {
		r.err = err
		return shrink.Outcome{}
	}
	fails := o.Verdict == checker.Fail && slices.Contains(o.Anomalies, r.verdict) && endedEarly(o) == r.early
	if fails {
		r.trace = o.Trace
	}
	return shrink.Outcome{Fails: fails, At: plan.Milliseconds(o.FailedMs)}
}

// endedEarly reports whether a run ended before its cluster was ready. Such a run does not show the
// effect of the plan's faults.
func endedEarly(o *outcome) bool { return o.Counts != nil && o.Counts.ReadyMillis == 0 }

// size describes the size of a plan in a line.
func size(p *plan.Plan) string {
	return fmt.Sprintf("%s, %s, %s, %s, %s, %.1f s",
		counted(len(p.Faults), "fault"), counted(len(p.Operations), "operation"), counted(p.Nodes, "node"),
		counted(p.Workload.Clients, "client"), counted(p.Workload.Partitions, "partition"), float64(p.Safety)/1000)
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// reduced is the result of shrink in JSON.
type reduced struct {
	Seed       uint64 `json:"seed"`
	Verdict    string `json:"verdict"`
	Faults     int    `json:"faults"`
	Operations int    `json:"operations"`
	Nodes      int    `json:"nodes"`
	Clients    int    `json:"clients"`
	Partitions int    `json:"partitions"`
	SafetyMs   int64  `json:"safety_ms"`
	Tries      int    `json:"tries"`
	WallMs     int64  `json:"wall_ms"`
	CPUMs      int64  `json:"cpu_ms"`
	Plan       string `json:"plan"`
}

func (r *reducer) report(p *plan.Plan, out string, asJSON bool) error {
	w, took := r.cmd.OutOrStdout(), time.Since(r.began)
	if asJSON {
		return json.NewEncoder(w).Encode(reduced{
			Seed: p.Seed, Verdict: r.verdict, Faults: len(p.Faults), Operations: len(p.Operations), Nodes: p.Nodes,
			Clients: p.Workload.Clients, Partitions: p.Workload.Partitions, SafetyMs: int64(p.Safety),
			Tries: r.tries, WallMs: took.Milliseconds(), CPUMs: r.spent.Milliseconds(), Plan: out,
		})
	}
	fmt.Fprintf(w, "seed %d fails: %s\n", p.Seed, r.verdict)
	fmt.Fprintf(w, "from    %s\nto      %s\n", size(r.whole), size(p))
	fmt.Fprintf(w, "in      %v, %d tries\n", took.Round(100*time.Millisecond), r.tries)
	fmt.Fprintf(w, "written %s\nsee it: reprise-sim inspect %s\n", out, out)
	return nil
}

// keep saves the plan as a regression test. It records which faults fired and which rare code paths
// (marks) were taken, so that the test can require them again. It also runs the plan without faults
// and operations, and leaves out the marks of that run, because they say nothing about the bug.
func (r *reducer) keep(p *plan.Plan, name string) error {
	failed, err := r.play(p)
	if err != nil {
		return err
	}
	bare := *p
	bare.Faults, bare.Operations = nil, nil
	calm, err := r.play(&bare)
	if err != nil {
		return err
	}
	marks := slices.Sorted(maps.Keys(failed.Marks))
	marks = slices.DeleteFunc(marks, func(m string) bool { return calm.Marks[m] > 0 })
	kept := *p
	kept.Kept = &plan.Kept{Was: r.verdict, Faults: slices.Sorted(maps.Keys(failed.Faults)), Marks: marks}
	file := filepath.Join(keptFolder, name+".plan.json")
	if err := os.WriteFile(file, plan.Encode(&kept), 0o644); err != nil {
		return err
	}
	fmt.Fprintf(r.cmd.OutOrStdout(), "kept    %s; write into it what the cause was\ntest:   go test ./%s -run 'TestKept/%s$'\n", file, keptFolder, name)
	return nil
}
