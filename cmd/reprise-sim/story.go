package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/saved"
	"github.com/reprise-mq/reprise/sim/story"
)

// storyBudget is the CPU time for which 'run' may shrink a failed plan before it prints what happened in it.
const storyBudget = 20 * time.Second

// failure is a task that failed.
type failure struct {
	task    task
	outcome *outcome
}

// tellStory spends up to storyBudget on shrinking a failed plan, and prints the events that led to
// the failure. It prints nothing for a run that hung or crashed.
func tellStory(cmd *cobra.Command, f *failure) error {
	if f.outcome.Anomalies[0] == string(hung) || f.outcome.Anomalies[0] == string(crashed) {
		return nil
	}
	p, err := f.task.plan()
	if err != nil {
		return err
	}
	whole, file := p, f.task.Plan
	shrunk := file == "" || f.task.Reseed // a file that determines the run by itself is shown as it is
	if shrunk {
		r, err := newReducer(cmd, f.task.BlackBox)
		if err != nil {
			return err
		}
		defer r.end()
		if p, err = r.reduce(whole, storyBudget); err != nil {
			return nil // the failure did not repeat; its outcome is printed already
		}
		folder := f.task.Save
		if folder == "" {
			// A folder of its own, because other users of the machine may run the same seed.
			if folder, err = os.MkdirTemp("", "reprise-sim-"); err != nil {
				return err
			}
		}
		file = filepath.Join(folder, fmt.Sprintf("seed-%d.small.plan.json", p.Seed))
		if err := os.WriteFile(file, plan.Encode(p), 0o644); err != nil {
			return err
		}
	}
	result := sim.Run(p, sim.Options{Record: true, BlackBox: f.task.BlackBox})
	if f.task.Save != "" {
		run := filepath.Join(f.task.Save, fmt.Sprintf("seed-%d%s", p.Seed, saved.Suffix))
		if err := writeFile(run, func(w io.Writer) error { return saved.Write(w, withOrigin(p, result.Verdict, result.Trace), result) }); err != nil {
			return err
		}
	}
	s := story.Tell(p, result)
	if shrunk {
		s.Facts = append(s.Facts, fmt.Sprintf("shrunk from %d faults and %d operations to %d and %d", len(whole.Faults), len(whole.Operations), len(p.Faults), len(p.Operations)))
	}
	s.Commands = append(commandsFor(file), compareCommands(p.Origin, result.Trace, cli.ShellWord(file))...)
	fmt.Fprintln(cmd.OutOrStdout())
	return s.Write(cmd.OutOrStdout())
}

// commandsFor returns the commands with which the user can look into a failing plan.
func commandsFor(file string) []story.Command {
	again := "again, bit for bit"
	if strings.HasSuffix(file, saved.Suffix) {
		// The run may have been saved by another build, so a replay need not be identical.
		again = "its plan on this build"
	}
	file = cli.ShellWord(file)
	return []story.Command{
		{For: again, Line: "reprise-sim replay " + file},
		{For: "all that happened", Line: "reprise-sim inspect --all " + file},
		{For: "the page of the run", Line: "reprise-sim inspect --out report.html " + file, Page: true},
	}
}

// commands returns the commands with which the user can look into the chosen run. args are the
// arguments of the command line.
func (c *chosen) commands(args []string) []story.Command {
	if len(args) > 0 {
		return commandsFor(planOf(args[0]))
	}
	seed := c.planArgs(args)
	return []story.Command{
		{For: "again, bit for bit", Line: commandToRepeat(c.task)},
		{For: "only what is needed", Line: "reprise-sim shrink " + seed},
		{For: "the page of the run", Line: "reprise-sim inspect --out report.html " + seed, Page: true},
	}
}

// planArgs returns the arguments that name the chosen plan in a suggested command.
func (c *chosen) planArgs(args []string) string {
	if len(args) > 0 {
		return cli.ShellWord(planOf(args[0]))
	}
	return strings.TrimPrefix(commandToRepeat(c.task), "reprise-sim run ")
}

// failures counts failed runs by the name of their first problem.
type failures struct {
	names []string // in the order in which they came
	seen  map[string]*sameName
}

// sameName sums up the failed runs whose first problem has the same name. Its field quickest is the
// run that failed earliest in virtual time.
type sameName struct {
	count    int
	quickest failure
}

func (f *failures) add(t task, o *outcome) {
	if o.Verdict != checker.Fail || len(o.Anomalies) == 0 {
		return
	}
	if f.seen == nil {
		f.seen = make(map[string]*sameName)
	}
	name := o.Anomalies[0]
	s := f.seen[name]
	if s == nil {
		f.names = append(f.names, name)
		s = &sameName{quickest: failure{t, o}}
		f.seen[name] = s
	}
	s.count++
	// FailedMs is 0 if the time of the failure is unknown.
	if best := s.quickest.outcome.FailedMs; o.FailedMs > 0 && (best == 0 || o.FailedMs < best) {
		s.quickest = failure{t, o}
	}
}

// first returns the failure to explain to the user, or nil if nothing failed. It takes the kind of
// failure that was reported first, and of that kind the run that failed earliest in virtual time.
func (f *failures) first() *failure {
	if len(f.names) == 0 {
		return nil
	}
	return &f.seen[f.names[0]].quickest
}

// summary has a line for each kind of failure: its name, the number of runs, and the command that
// repeats the run that failed soonest.
func (f *failures) summary() (text string) {
	for _, name := range f.names {
		s := f.seen[name]
		text += fmt.Sprintf("    %-20s %5d  soonest: %s\n", name, s.count, commandToRepeat(s.quickest.task))
	}
	if text != "" {
		text = "failures (runs)\n" + text
	}
	return text
}
