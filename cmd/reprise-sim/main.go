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
		Short: "Runs whole Reprise clusters from seeds, with faults, and judges them",
		Long: `reprise-sim runs a cluster of real Reprise nodes and clients in one process, with a
clock, disks and a network that a seed determines, lets faults happen, and judges
what the clients saw and what the nodes did.

  reprise-sim demo                   what a failure looks like
  reprise-sim run --seeds 1..200     200 clusters, a verdict for each
  reprise-sim run --seed 7           one of them again: the same, bit for bit
  reprise-sim inspect --seed 7       what happened in it, in plain words
  reprise-sim exec --help            your own Kafka program under faults
  reprise-sim verify --help          a real cluster, of Kafka or Reprise, under faults`,
		Version: cli.Version(version),
		Args:    cli.NoArguments,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.AddCommand(newRun(), newExec(), newVerify(), newScenarios(), newCampaign(), newShrink(), newDiff(), newAudit(), newTest(), newWorker(), cli.VersionCommand())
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
