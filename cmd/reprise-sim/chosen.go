package main

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/saved"
)

// chosen holds --seed and the flags that select the seed's plan. They are the same flags as those
// of 'reprise-sim run', so commands such as inspect can repeat a failed run without a saved file.
type chosen struct{ task }

// kindsOfPlans are the flags that determine the plan of a seed.
var kindsOfPlans = []string{"scenario", "workload", "unrestricted", "lying-disks"}

// lyingDisksUsage describes the flag --lying-disks.
const lyingDisksUsage = "cut the power of nodes whose disks lie about fsync; this is outside the fault model, so most runs really lose records"

// addPlanFlags gives a command the flags that choose a plan. The command then needs either a FILE
// or --seed.
func (c *chosen) addPlanFlags(cmd *cobra.Command, seed string) {
	flags := cmd.Flags()
	flags.Uint64Var(&c.Seed, "seed", 0, seed)
	flags.StringVar(&c.Scenario, "scenario", "", "with --seed: aim the faults at the situation of this `name`, as in 'run'")
	flags.StringVar(&c.Workload, "workload", "", "with --seed: `name` of what the clients do, as in 'run'")
	flags.BoolVar(&c.Unrestricted, "unrestricted", false, "with --seed: let disk damage hit any number of nodes, as in 'run'")
	flags.BoolVar(&c.LyingDisks, "lying-disks", false, "with --seed: "+lyingDisksUsage)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 || (len(args) == 1) == flags.Changed("seed") {
			return cli.Usagef("%s what? Give one FILE or --seed N", cmd.Name())
		}
		for _, name := range kindsOfPlans {
			if flags.Changed(name) && !flags.Changed("seed") {
				return cli.Usagef("--%s: it is for --seed; a FILE says what its plan is", name)
			}
		}
		return nil
	}
}

// generate makes the plan of the seed.
func (c *chosen) generate() (*plan.Plan, error) {
	p, err := c.plan()
	if err != nil {
		return nil, cli.Usagef("--seed %d: %v", c.Seed, err)
	}
	return p, nil
}

// recordedRun returns a run with a recording of its events. If args names a saved run, recordedRun
// reads it. Otherwise it runs the plan in the named file, or the seed's plan if args is empty.
func (c *chosen) recordedRun(args []string, notes io.Writer) (*account, error) {
	if len(args) > 0 {
		p, r, err := readRun(args[0])
		if err == nil {
			return newAccount(p, r), nil
		}
		if strings.HasSuffix(args[0], saved.Suffix) {
			return nil, err
		}
	}
	p, err := c.planOrFile(args, notes)
	if err != nil {
		return nil, err
	}
	r := sim.Run(p, sim.Options{Record: true, BlackBox: c.BlackBox})
	a := newAccount(withOrigin(p, r.Verdict, r.Trace), r)
	if r.Verdict == checker.Fail {
		plain := *c
		plain.BlackBox = false // diff gives no verdict, and so lacks that flag
		a.commands = compareCommands(p.Origin, r.Trace, plain.planArgs(args))
	}
	return a, nil
}

// planOrFile returns the plan in the file that args names, or the seed's plan if args is empty.
func (c *chosen) planOrFile(args []string, notes io.Writer) (*plan.Plan, error) {
	if len(args) == 0 {
		return c.generate()
	}
	return readPlan(planOf(args[0]), notes)
}
