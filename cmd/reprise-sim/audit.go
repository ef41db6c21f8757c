package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
)

// auditFlags holds the flags of the command "reprise-sim audit".
type auditFlags struct {
	seeds   string
	jobs    int
	samples int
	staged  int
	budget  time.Duration
	quick   bool
}

func newAudit() *cobra.Command {
	f := &auditFlags{}
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Test the simulator itself: does each kind of fault happen and have an effect?",
		Long: `Test the simulator itself. A seed that passes proves little if its faults never happen, or change
nothing. You need audit only if you work on Reprise.

audit runs the seeds, and each scenario, and then reports on:

  faults     how often each kind of fault or other trouble in a plan was planned, and how often it
             happened. A kind is effective if a plan without one such fault changes what nodes and
             clients receive.
  marks      which of the rare code paths that the broker marks were taken.
  windows    for each period in which a node holds state and waits, the number of seeds in which a
             second event fell into that period.
  pairs      the pairs of features that no standard plan combines, with the reasons.

The audit fails if a run fails, if a kind was never planned, never happened or was never effective,
if a mark or a window was never hit, if a scenario never passes, or if a pair has no reason. It lists
weak runs, in which too little happened. Two or more weak runs fail the audit if they are at least
1 % of all runs.

With --quick, the audit ends as soon as each scenario has passed, each kind has had an effect, and
each mark and window was hit. --seeds and --staged are then upper limits, and the seeds whose plans
have rare faults and windows run first.`,
		Example: "  reprise-sim audit --quick --seeds 1..4000",
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			first, last, err := parseSeeds(f.seeds)
			switch {
			case err != nil:
				return err
			case f.jobs < 1 || f.samples < 1 || f.staged < 0 || f.budget <= 0:
				return cli.Usagef("--jobs %d, --samples %d, --staged %d, --budget %v: none is below 0, and only --staged may be 0", f.jobs, f.samples, f.staged, f.budget)
			}
			return f.run(cmd, first, last)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.seeds, "seeds", "", "run the seeds `A..B`, both included")
	flags.IntVar(&f.jobs, "jobs", runtime.NumCPU(), "number of simulations to run at the same time")
	flags.IntVar(&f.samples, "samples", 2, "number of plans to run again without a fault, for each kind; more are run if these show no effect")
	flags.IntVar(&f.staged, "staged", 30, "number of seeds to run with each scenario, beginning with the first of --seeds")
	flags.DurationVar(&f.budget, "budget", 10*time.Minute, "time limit of the audit; the seeds get half of it")
	flags.BoolVar(&f.quick, "quick", false, "end as soon as everything has been seen once")
	return cmd
}

func (f *auditFlags) run(cmd *cobra.Command, first, last uint64) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	folder, err := os.MkdirTemp("", "reprise-audit-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	a := &auditor{
		ledger: newLedger(), pool: pool{program: self, jobs: f.jobs}, folder: folder,
		line: newLiveLine(cmd.ErrOrStderr()),
	}
	if f.quick {
		err = a.runQuickly(cmd.Context(), f, first, last)
	} else {
		err = a.runAll(cmd.Context(), f, first, last)
	}
	a.line.clear()
	if err != nil {
		return err
	}
	a.ledger.unmet = unmetPairs(first, maxPairPlans)
	a.ledger.interrupted = cmd.Context().Err() != nil
	fmt.Fprint(cmd.OutOrStdout(), a.ledger.report())
	switch {
	case a.ledger.interrupted:
		return errors.New("interrupted, so what the audit has not seen is untested")
	case len(a.ledger.zeros()) > 0:
		return cli.ErrSilent
	}
	return nil
}

// auditor runs the simulations for "reprise-sim audit", which checks that injected faults have an
// effect. It counts the outcomes in a.ledger.
type auditor struct {
	ledger *ledger
	pool   pool
	folder string // for plans with a fault removed
	line   *liveLine
}

// runAll runs all seeds, then all scenarios, and then the plans without a fault.
func (a *auditor) runAll(ctx context.Context, f *auditFlags, first, last uint64) error {
	began := time.Now()
	if err := a.runSeeds(ctx, seedRange(first, last), began.Add(f.budget/2)); err != nil {
		return err
	}
	if err := a.stage(ctx, scenarioNames(), first, uint64(f.staged), began.Add(f.budget)); err != nil {
		return err
	}
	return a.tryWithoutFaults(ctx, f.samples, began.Add(f.budget))
}

// seedsPerRound is how many seeds a round of runQuickly runs.
const seedsPerRound = 32

// runQuickly works in rounds, until the ledger has seen everything or nothing is left to run. A
// round runs the most promising seeds, plays each scenario that has not passed yet, and tries the
// kinds of fault that have shown no effect yet.
func (a *auditor) runQuickly(ctx context.Context, f *auditFlags, first, last uint64) error {
	end, due := time.Now().Add(f.budget), scenarioNames()
	left := candidates{next: first, last: last}
	for round := uint64(0); !a.ledger.hasSeenAll() && time.Now().Before(end) && ctx.Err() == nil; round++ {
		seeds := left.take(seedsPerRound, a.ledger)
		scenarios := round < uint64(f.staged) && len(due) > 0
		if len(seeds) == 0 && !scenarios {
			break
		}
		err := a.runSeeds(ctx, slices.Values(seeds), end)
		if err == nil && scenarios {
			err = a.stage(ctx, due, first+round, 1, end)
			due = a.ledger.inconclusive()
		}
		if err == nil {
			err = a.tryWithoutFaults(ctx, 1, end)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// runSeeds runs the unchanged plan of each seed, as the baseline for tryWithoutFaults. It starts no
// run after the deadline end.
func (a *auditor) runSeeds(ctx context.Context, seeds iter.Seq[uint64], end time.Time) error {
	tasks := func(yield func(task) bool) {
		seeds(func(seed uint64) bool { return yield(task{Seed: seed, Received: true}) })
	}
	return a.playUntil(ctx, tasks, end, func(_ task, o *outcome) { a.ledger.add(plan.Generate(o.Seed), o) })
}

// seedRange yields the seeds from first to last, which may be the largest uint64.
func seedRange(first, last uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for seed := first; yield(seed) && seed != last; seed++ {
		}
	}
}

func scenarioNames() (names []string) {
	for _, s := range plan.Scenarios() {
		names = append(names, s.Name)
	}
	return names
}

// stage runs scenarios with a number of seeds each.
func (a *auditor) stage(ctx context.Context, scenarios []string, first, seeds uint64, end time.Time) error {
	var tasks []task
	for i := range seeds {
		for _, name := range scenarios {
			tasks = append(tasks, task{Seed: first + i, Scenario: name})
		}
	}
	return a.playUntil(ctx, slices.Values(tasks), end, a.ledger.countScenario)
}

// patience gives a kind of fault more tries: while no fault of the kind has shown an effect,
// tryWithoutFaults goes on for up to patience*samples rounds instead of samples.
const patience = 4

// tryWithoutFaults removes one fault from a plan and runs the plan again, to see whether the fault
// had an effect. In each round it does this once for each kind of fault.
func (a *auditor) tryWithoutFaults(ctx context.Context, samples int, end time.Time) error {
	for range patience * samples {
		byFile := make(map[string]variant)
		var tasks []task
		for i, acc := range a.ledger.entries {
			if acc.tried >= samples && acc.effective > 0 {
				continue
			}
			if t, ok := a.ledger.variant(acc, acc.tried); ok {
				file := filepath.Join(a.folder, fmt.Sprintf("%d.plan.json", i))
				if err := os.WriteFile(file, plan.Encode(t.plan), 0o644); err != nil {
					return err
				}
				byFile[file] = t
				tasks = append(tasks, task{Seed: t.plan.Seed, Plan: file, Received: true})
			}
		}
		if err := a.playUntil(ctx, slices.Values(tasks), end, func(t task, o *outcome) { a.ledger.countVariant(byFile[t.Plan], o) }); err != nil {
			return err
		}
		if time.Now().After(end) || ctx.Err() != nil {
			break
		}
	}
	return nil
}

// playUntil runs tasks until the time is over. Tasks that have begun by then still run to their
// end.
func (a *auditor) playUntil(ctx context.Context, tasks iter.Seq[task], end time.Time, took func(task, *outcome)) error {
	timely := make(chan task)
	go func() {
		defer close(timely)
		for t := range tasks {
			if time.Now().After(end) {
				return
			}
			select {
			case timely <- t:
			case <-ctx.Done():
				return
			}
		}
	}()
	p := a.pool
	p.tasks, p.took = timely, func(t task, o *outcome) {
		took(t, o)
		a.line.show(a.progress)
	}
	return p.run(ctx)
}

func (a *auditor) progress() string {
	return fmt.Sprintf("%d seeds, %d scenarios, %d plans run again", len(a.ledger.seeds), a.ledger.stages, a.ledger.variants)
}

// isComparable reports whether a run can be compared with a run of the same plan without one fault.
func isComparable(o *outcome) bool { return o.Verdict != checker.Fail && o.Received != "" }
