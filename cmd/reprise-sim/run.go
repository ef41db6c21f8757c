package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
)

// runFlags are the flags of run and replay.
type runFlags struct {
	seed  uint64
	seeds string
	// scenario of the plans; "" for standard plans.
	scenario string
	// workload of the plans; "" lets each seed choose.
	workload string
	// unrestricted: disk damage may hit any number of nodes, even a majority.
	unrestricted bool
	lyingDisks   bool
	jobs         int
	plan         string
	save         string
	trace        string
	json         bool
	faultCounts  bool
	// blackBox: the verdict depends only on what clients saw. The oracles, which see the nodes, do
	// not count.
	blackBox bool
	// twice: each seed runs in two processes, and their traces must be equal.
	twice bool
	shard string
	// reseed: the plan of a file runs under the seeds of the command line.
	reseed bool
}

func newRun() *cobra.Command {
	f := &runFlags{}
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Simulate a cluster under faults for each seed, and check the result",
		Long: `Simulate a cluster under faults for each seed, and check that no guarantee was broken.

A seed determines a plan: the number of nodes, what the clients do, and which faults happen when.
The same seed on the same build gives exactly the same run. Equal runs have the same trace hash,
which is a checksum of all their events.

Each run gets one of these verdicts:

  pass      no guarantee was broken
  fail      a guarantee was broken; docs/reference/verdicts.md explains the failure's name
  weak      nothing went wrong, but too little happened to prove much
  unknown   a check reached its search limit before it had a result

If seeds fail, run shrinks one failed plan for up to 20 s of CPU time, which means that it removes
what the failure does not need. It then prints the story: the few events that led to the failure.

The exit code is 1 if a seed fails. With 100 seeds or more, it is also 1 if at least 1 % are weak
or unknown. It is 1, too, if more than three seeds, and more than 3 %, recover late from their faults.`,
		Example: `  # Test 20 clusters, then 20 whose clients use transactions.
  reprise-sim run --seeds 1..20
  reprise-sim run --seeds 1..20 --workload transactions

  # Aim the faults at one situation.
  reprise-sim run --seeds 1..20 --scenario double-failover

  # Cause a failure, save it, and run it again.
  reprise-sim run --lying-disks --seed 1 --save failures
  reprise-sim run --plan failures/seed-1.plan.json

  # Run one tenth of a range on this machine, for 'reprise-sim merge'.
  reprise-sim run --seeds 1..1000 --shard 2/10 --json > part-2.jsonl`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.Uint64Var(&f.seed, "seed", 0, "run this seed")
	flags.StringVar(&f.seeds, "seeds", "", "run the seeds `A..B`, both included")
	flags.StringVar(&f.scenario, "scenario", "", "aim the faults at the situation of this `name`; 'reprise-sim scenarios' lists the names")
	flags.StringVar(&f.workload, "workload", "", "`name` of what the clients do: log, retention, group, membership, mixed, transactions, compaction, registry, idle or direct (default: each seed chooses)")
	flags.BoolVar(&f.unrestricted, "unrestricted", false, "let disk damage hit any number of nodes, even a majority; nodes may then refuse requests, but must never answer wrongly")
	flags.BoolVar(&f.lyingDisks, "lying-disks", false, lyingDisksUsage)
	flags.IntVar(&f.jobs, "jobs", runtime.NumCPU(), "number of simulations to run at the same time")
	flags.StringVar(&f.plan, "plan", "", "run the plan in this YAML or JSON `file`, with its own seed unless you give --seed or --seeds; 'reprise-sim plan' prints a plan to edit")
	flags.StringVar(&f.save, "save", "", "for each failed seed, save its plan, its clients' history and a text report in this `folder`")
	flags.BoolVar(&f.faultCounts, "fault-counts", false, faultCountsUsage)
	flags.BoolVar(&f.json, "json", false, "print one JSON object per seed instead of text")
	flags.StringVar(&f.trace, "trace", "", "write every event of the run to this `file`, one on each line (for a single seed only)")
	flags.BoolVar(&f.blackBox, "black-box", false, "base the verdict only on what clients saw, and go on when a check of the nodes' disks, messages or state fails")
	flags.BoolVar(&f.twice, "twice", false, "test that the simulator is deterministic: run each seed in two processes with different Go runtime settings, and compare the traces")
	flags.StringVar(&f.shard, "shard", "", "run only part `I/N` of the seeds, where I is 0 to N-1; 'reprise-sim merge' joins the --json output of the parts")
	cmd.MarkFlagsMutuallyExclusive("seed", "seeds")
	for _, name := range kindsOfPlans {
		cmd.MarkFlagsMutuallyExclusive("plan", name)
	}
	return cmd
}

// planOf returns the name of the plan's file for any file of a saved run.
func planOf(name string) string {
	for _, suffix := range []string{".history.jsonl", ".txt"} {
		if stem, ok := strings.CutSuffix(name, suffix); ok {
			return stem + ".plan.json"
		}
	}
	return name
}

func (f *runFlags) run(cmd *cobra.Command) error {
	first, last, err := f.chosenSeeds(cmd)
	if err != nil {
		return err
	}
	if _, err := (plan.Recipe{Workload: f.workload, Scenario: f.scenario, Unrestricted: f.unrestricted}).Plan(first); err != nil {
		return cli.Usagef("%v", err)
	}
	one := first == last
	part, err := parseShard(f.shard)
	switch {
	case err != nil:
		return err
	case f.jobs < 1:
		return cli.Usagef("--jobs %d: at least 1 is needed", f.jobs)
	case f.trace != "" && !one:
		return cli.Usagef("--trace is for one seed: %d are asked for", last-first+1)
	case f.plan != "":
		p, err := readPlan(f.plan, cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		if f.reseed = f.seeds != "" || cmd.Flags().Changed("seed"); !f.reseed {
			first, last = p.Seed, p.Seed
		}
	}
	b := newBoard(cmd.OutOrStdout(), cmd.ErrOrStderr(), f)
	seed, count, step := part.seeds(first, last)
	b.of = fmt.Sprintf(" of %d", count)
	tasks := make(chan task)
	go func() {
		defer close(tasks)
		for range count {
			select {
			case tasks <- f.task(seed):
			case <-cmd.Context().Done():
				return
			}
			seed += step
		}
	}()
	err = b.play(cmd.Context(), tasks, one)
	if first := b.failures.first(); first != nil && !f.json && cmd.Context().Err() == nil {
		err = errors.Join(err, tellStory(cmd, first))
	}
	return err
}

// chosenSeeds returns the seeds to run.
func (f *runFlags) chosenSeeds(cmd *cobra.Command) (first, last uint64, err error) {
	switch {
	case f.seeds != "":
		return parseSeeds(f.seeds)
	case cmd.Flags().Changed("seed"):
		return f.seed, f.seed, nil
	case f.plan != "":
		return 0, 0, nil
	}
	return 0, 0, cli.Usagef("which seeds? Give --seed N, --seeds A..B or --plan FILE")
}

// parseSeeds parses A..B.
func parseSeeds(text string) (first, last uint64, err error) {
	a, b, ok := strings.Cut(text, "..")
	first, errA := strconv.ParseUint(a, 10, 64)
	last, errB := strconv.ParseUint(b, 10, 64)
	if !ok || errA != nil || errB != nil || last < first {
		return 0, 0, cli.Usagef("--seeds %q: it has the form A..B, where A is not above B", text)
	}
	if count := last - first + 1; count == 0 {
		return 0, 0, cli.Usagef("--seeds %q: so many cannot be counted; begin at 1", text)
	}
	return first, last, nil
}

func (f *runFlags) task(seed uint64) task {
	return task{
		Seed: seed, Scenario: f.scenario, Workload: f.workload, Unrestricted: f.unrestricted, LyingDisks: f.lyingDisks,
		Plan: absolute(f.plan), Reseed: f.reseed, Save: absolute(f.save), Trace: absolute(f.trace), BlackBox: f.blackBox,
	}
}

func absolute(name string) string {
	if name == "" {
		return ""
	}
	if full, err := filepath.Abs(name); err == nil {
		return full
	}
	return name
}

// board prints outcomes, progress and a summary.
type board struct {
	out   io.Writer
	flags *runFlags
	tally *tally
	of    string // the total number of seeds, if known
	line  *liveLine
	// failures collects the failed runs, so that tellStory can explain one of them to the user.
	failures failures
	// keep, if not nil, is called with each new outcome.
	keep func(*outcome)
}

func newBoard(out, progress io.Writer, f *runFlags) *board {
	return &board{out: out, line: newLiveLine(progress), flags: f, tally: newTally()}
}

// play runs the tasks, prints their outcomes, and sums up.
func (b *board) play(ctx context.Context, tasks chan task, one bool) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	p := pool{program: self, twice: b.flags.twice, jobs: b.flags.jobs, tasks: tasks, took: func(t task, o *outcome) { b.show(t, o, one) }}
	if err := p.run(ctx); err != nil {
		return err
	}
	b.line.clear()
	if !b.flags.json {
		fmt.Fprint(b.out, b.tally.summary(b.flags.faultCounts)+b.failures.summary())
	}
	switch {
	case b.tally.failed():
		return cli.ErrSilent
	case ctx.Err() != nil:
		return fmt.Errorf("interrupted after %d seeds", b.tally.seeds)
	}
	return b.tally.checkLate()
}

func (b *board) show(t task, o *outcome, one bool) {
	o.Scenario, o.Workload, o.Unrestricted, o.FromFile = t.Scenario, t.Workload, t.Unrestricted, t.Plan != ""
	if b.keep != nil {
		b.keep(o)
	}
	b.tally.add(o)
	b.failures.add(t, o)
	b.line.clear()
	switch {
	case b.flags.json:
		_ = json.NewEncoder(b.out).Encode(o)
	case o.Verdict != checker.Pass:
		fmt.Fprint(b.out, o.describe(commandToRepeat(t)))
	case one:
		fmt.Fprintf(b.out, "seed %d: %s\n", o.Seed, o.Verdict)
	}
	if one && !b.flags.json {
		fmt.Fprintf(b.out, "trace %s\n", o.Trace)
	}
	if !one {
		b.line.show(func() string { return b.tally.progress(b.of) })
	}
}

// commandToRepeat is the command that repeats a task.
func commandToRepeat(t task) string {
	command := "reprise-sim run"
	if t.BlackBox {
		command += " --black-box"
	}
	switch {
	case t.Reseed, t.Plan != "" && t.BlackBox:
		command += " --plan " + cli.ShellWord(t.Plan)
	case t.Plan != "":
		return "reprise-sim replay " + cli.ShellWord(t.Plan)
	case t.Unrestricted:
		command += " --unrestricted"
	case t.Scenario != "":
		command += " --scenario " + t.Scenario
	}
	if t.LyingDisks {
		command += " --lying-disks"
	}
	if t.Workload != "" {
		command += " --workload " + t.Workload
	}
	return fmt.Sprintf("%s --seed %d", command, t.Seed)
}
