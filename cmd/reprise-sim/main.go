// Command reprise-sim simulates whole clusters from seeds, judges them, and explains what happened
// in a run.
//
// It exits with 0 on success, 1 if a verdict or an operation failed, and 2 if the command line is
// invalid.
package main

import (
	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// version may be set at link time, to a commit or a whole version: -ldflags "-X main.version=1.2.3".
var version string

func main() { cli.Main(newRoot()) }

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "reprise-sim",
		Short: "Test Reprise, your Kafka program or a real cluster under faults",
		Long: `reprise-sim tests Reprise, or your own Kafka program, under faults such as power failures and
network partitions. It runs real Reprise nodes and their clients in one process, on a simulated
clock, disks and network. Then it checks the run for lost, duplicated or reordered records and
other broken guarantees.

A seed is a number that determines a whole run, so the same seed repeats a failure exactly.

  reprise-sim demo                          see what a failure looks like
  reprise-sim run --seeds 1..20             test 20 simulated clusters
  reprise-sim run --lying-disks --seed 1    cause a real failure, with disks that lie about fsync
  reprise-sim exec --help                   test your own Kafka program
  reprise-sim verify --help                 test a real Kafka or Reprise cluster

The tutorials are in docs/tutorials.`,
		Version: cli.Version(version),
		Args:    cli.NoArguments,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.AddCommand(newRun(), newExec(), newVerify(), newScenarios(), newCampaign(), newShrink(), newDiff(), newAudit(), newTest(), newWorker(), newDiskServer(), cli.VersionCommand())
	for _, cmd := range []*cobra.Command{newDemo(), newPlan(), newReplay(), newCheck(), newInspect(), newTrace(), newConvert(), newMerge()} {
		root.AddCommand(cli.Abandonable(cmd))
	}
	return root
}

// files returns a check that a command has at least one argument, and no more than the given limit.
func files(most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || len(args) > most {
			return cli.Usagef("%s takes %s, but has %d", cmd.CommandPath(), cmd.Use[len(cmd.Name())+1:], len(args))
		}
		return nil
	}
}
