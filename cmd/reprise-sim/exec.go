package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/memory"
	"github.com/reprise-mq/reprise/cmd/reprise-sim/internal/trial"
)

const execHelp = `Test your Kafka program, in any language, against a simulated cluster under faults.

For each seed, exec starts a new cluster and runs COMMAND. Your program finds the brokers in the variable
KAFKA_BOOTSTRAP_SERVERS, or in an argument in which you write {brokers}. During a run, exec kills,
freezes and redeploys your program, drops responses, forces rebalances and crashes brokers. A seed
is a number that chooses these faults. It gives the same faults each time, but not the same timing.

--feed gives your program its input. A feed is a file with one record on each line, such as
{"key": "order-1", "value": "3 pears"}. --expect gives a rule for the output, in one of two forms:

  'OUT: as without faults[, at least once|, last value][, ignoring FIELD...]'
  'IN -> OUT: once|at least once|at most once [by WHAT][, in order][, via outbox]'

IN and OUT are topics. The first form compares OUT with the output of a run without faults. The
second form says how often each record of IN must have a result in OUT. WHAT says how to match a
result with its input: key, value, header NAME or field PATH. Leave out 'IN ->' for a program that
only produces. If the results go to a database, use --results and --service.

The exit code is 0 if all seeds ran, none failed, and not all were weak. A seed is weak if it proves
nothing, because no fault struck while the records of a rule were under way. Ten or more seeds with
random faults must also have tested each rule. docs/guides/exec.md is the guide.`

const execExamples = `  # Two instances of your worker must write exactly one invoice for each order.
  reprise-sim exec --seeds 1..20 --instances 2 --feed orders=orders.jsonl \
      --expect 'orders -> invoices: once by key' -- python worker.py

  # Your producer must write each value exactly once.
  reprise-sim exec --expect 'clicks: once by value' -- node send.js --brokers {brokers}

  # Your own scripts reset and check a database.
  reprise-sim exec --feed orders=orders.jsonl --before ./reset.sh --check ./audit.sh \
      -- java -jar ledger.jar

  # In CI, with the programs and settings in a file.
  reprise-sim exec --file shop.yaml --keep-going --junit report.xml --out failures`

// execHeadings groups the flags in the help text.
var execHeadings = map[string][]string{
	"Input and results": {"topic", "feed", "feed-format", "feed-key", "expect", "results", "before", "check"},
	"Faults":            {"faults", "fault", "fault-time", "full-timeouts", "service"},
	"Liveness":          {"liveness", "liveness-period", "liveness-timeout", "liveness-failures"},
	"Seeds":             {"seed", "seeds", "jobs", "memory-mib", "time-limit", "keep-going", "repeat", "no-shrink", "shrink-time"},
	"Reports":           {"json", "junit", "out"},
}

type execFlags struct {
	seriesFlags
	settings  *trial.Settings
	memoryMiB int32
}

func newExec() *cobra.Command {
	f := &execFlags{}
	cmd := &cobra.Command{
		Use:   "exec [flags] -- COMMAND...",
		Short: "Test your Kafka program, in any language, under faults",
		Long:  execHelp, Example: execExamples,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return cli.Usagef("%q belongs to no flag; put -- before the program's command, and quotes around a rule", args[0])
			}
			return nil
		},
		RunE: f.runInBudget,
	}
	flags := cmd.Flags()
	flags.SetInterspersed(false) // if -- is missing, say that, and not that the program's flags are unknown
	f.settings = trial.NewSettings(flags)
	flags.Int32Var(&f.memoryMiB, "memory-mib", 0, "memory limit in `MiB` for all feeds and simulated clusters (default half of the machine's or container's memory)")
	f.register(cmd, execHeadings)
	return cmd
}

// minMemoryMiB is enough for one small run.
const minMemoryMiB = 128

// runInBudget is run within the memory budget. By default the programs keep the other half of the memory.
func (f *execFlags) runInBudget(cmd *cobra.Command, args []string) error {
	mib := int64(f.memoryMiB)
	if !cmd.Flags().Changed("memory-mib") {
		mib = max(memory.Available()/2>>20, minMemoryMiB)
	} else if mib < minMemoryMiB {
		return cli.Usagef("--memory-mib is %d; give at least %d", mib, minMemoryMiB)
	}
	exceeded := fmt.Errorf("the memory budget of %d MiB is nearly used up, because each run keeps all its records; "+
		"lower --jobs, use fewer or smaller records, or raise --memory-mib", mib)
	ctx, stop := memory.Keep(cmd.Context(), mib<<20, exceeded)
	defer stop()
	cmd.SetContext(ctx)
	err := f.run(cmd, args)
	if err != nil && errors.Is(context.Cause(ctx), exceeded) {
		return exceeded
	}
	return err
}

func (f *execFlags) run(cmd *cobra.Command, args []string) error {
	// A file may be a pipe that nobody writes to.
	t, err := cli.Await(cmd.Context(), func() (*trial.Trial, error) { return f.prepare(args) })
	if err != nil {
		return err
	}
	first, last, err := f.chosenSeeds(cmd, f.settings.Seeds)
	if err != nil {
		return err
	}
	return f.report(cmd, func(c *console) *trial.Summary {
		fmt.Fprint(cmd.ErrOrStderr(), t.Preface())
		return t.Run(cli.WhileRead(cmd), first, last, c)
	})
}

func (f *execFlags) prepare(command []string) (t *trial.Trial, err error) {
	if t, err = trial.New(f.settings, command); err != nil {
		return nil, cli.Usagef("%v", err)
	}
	return t, nil
}
