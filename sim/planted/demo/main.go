// Command demo plants a bug in the broker, runs seeds until one fails, shrinks that run, and prints
// its story. Only the file answer.txt names the bug, so that the reader can guess it first.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/planted"
	"github.com/reprise-mq/reprise/sim/planted/internal/lab"
)

const (
	// Nearly every seed of defaultScenario finds defaultBug, and shrinks to one fault. So the demo does
	// not depend on what one seed draws.
	defaultBug, defaultScenario = "retry-appended-again", "double-failover"
	// maxSeeds is how many seeds are tried.
	maxSeeds = 300
	// shrinkBudget is far more than the default bug needs on an idle machine.
	shrinkBudget = 90 * time.Second
)

const answerLegend = "\n# The code between <<< and === was replaced by the code between === and >>>.\n"

func main() { cli.Main(newCommand()) }

func newCommand() *cobra.Command {
	var (
		d              demo
		name, scenario string
	)
	cmd := &cobra.Command{
		Use: "demo", Args: cli.NoArguments,
		Short: "Plants a bug in the broker, finds it, and shows the shrunk run",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if d.bug, err = choose(name, scenario); err != nil {
				return err
			}
			d.out, d.progress = cmd.OutOrStdout(), cmd.ErrOrStderr()
			return d.run(cmd.Context())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&name, "bug", "", "plant the bug of this `name` in sim/planted/bugs")
	flags.StringVar(&scenario, "scenario", "", "look for it in plans of the scenario of this `name`")
	flags.Uint32Var(&d.firstSeed, "seed", 1, "the first `seed` to try")
	flags.StringVar(&d.folder, "out", "out/demo", "write the run, its page and the answer to this `folder`")
	return cmd
}

// choose returns the bug of the flags. Their defaults are applied here, because --help would show them.
func choose(name, scenario string) (*planted.Bug, error) {
	bugs, err := planted.Bugs()
	if err != nil {
		return nil, err
	}
	if name == "" {
		name, scenario = defaultBug, cmp.Or(scenario, defaultScenario)
	}
	at := slices.IndexFunc(bugs, func(b planted.Bug) bool { return b.Name == name })
	if at < 0 {
		return nil, cli.Usagef("--bug %q: sim/planted/bugs has no bug of this name", name)
	}
	if scenario != "" {
		if _, err := plan.GenerateScenario(scenario, 1); err != nil {
			return nil, cli.Usagef("--scenario: %v", err)
		}
		bugs[at].Plans = []string{"--scenario", scenario}
	}
	return &bugs[at], nil
}

// demo is one hunt for one bug. A bug that loses data is judged by what clients saw alone, because
// an oracle would end the run before the harm is done.
type demo struct {
	bug           *planted.Bug
	firstSeed     uint32
	folder        string
	out, progress io.Writer
	sim           *lab.Simulator // has the bug
}

func (d *demo) run(ctx context.Context) (err error) {
	root, err := lab.Root(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(d.folder, 0o755); err != nil {
		return err
	}
	// The lab gets no list of bugs, because its switches would show in the story's call stack.
	l, err := lab.Open(ctx, root, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	fmt.Fprintln(d.out, "1. Building the simulator with a bug in the broker. Your source files stay as they are.")
	return l.With(ctx, d.bug, func(sim *lab.Simulator) error {
		d.sim = sim
		seed, err := d.hunt(ctx, l)
		if err != nil {
			return err
		}
		return d.explain(ctx, seed)
	})
}

// hunt returns the first seed that finds the bug.
func (d *demo) hunt(ctx context.Context, l *lab.Lab) (seed uint64, err error) {
	fmt.Fprintln(d.out, "2. Running a cluster with faults for each seed, until one fails.")
	for i := range uint64(maxSeeds) {
		seed = uint64(d.firstSeed) + i
		h, err := l.Hunt(ctx, d.sim, d.bug, lab.Search{First: seed, Last: seed, BlackBox: d.bug.Loses})
		if err != nil {
			return 0, err
		}
		fmt.Fprintf(d.out, "   seed %d: %s\n", seed, h.Tried[seed].Verdict)
		if h.Found() {
			return seed, nil
		}
	}
	return 0, fmt.Errorf("none of %d seeds found the bug; --seed %d tries the next ones", maxSeeds, seed+1)
}

// explain shrinks the run of a seed, prints its story, and writes the files.
func (d *demo) explain(ctx context.Context, seed uint64) error {
	run, page, answer := filepath.Join(d.folder, "failure.run.gz"), filepath.Join(d.folder, "failure.html"), filepath.Join(d.folder, "answer.txt")
	fmt.Fprintln(d.out, "3. Shrinking that run to what the failure needs.")
	small, err := d.sim.Shrink(ctx, lab.TrialOf(d.bug, seed, d.bug.Loses), lab.Shrinking{Budget: shrinkBudget, Keep: run, Progress: d.progress})
	if err != nil {
		return err
	}
	story, err := d.sim.Output(ctx, "inspect", "--text", "--out", page, "--", run)
	if err != nil {
		return err
	}
	if err := os.WriteFile(answer, []byte(d.bug.String()+answerLegend), 0o644); err != nil {
		return err
	}
	_, err = fmt.Fprintf(d.out, `   %v

%s
Can you tell what the bug is? For the commands above, 'make build' puts reprise-sim into bin/.
the page, for a browser: %s
the answer:              cat %s
`, small, story, page, answer)
	return err
}
