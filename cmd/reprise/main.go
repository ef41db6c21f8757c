// Command reprise runs nodes and administers clusters.
//
// It exits with 0 on success, 1 if the operation failed, and 2 if the command line is invalid.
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
		Use:   "reprise",
		Short: "A replicated message broker that can be run again from a seed",
		Long: `Reprise is a replicated message broker with Kafka's model of topics, partitions
and offsets. An acknowledged record is synced on a majority of its replicas.

To try it, start a cluster with 'reprise dev', and in another terminal:
  reprise topic create orders --partitions 4
  echo hello | reprise produce --topic orders
  reprise consume --topic orders --from earliest`,
		Version: cli.Version(version),
		Args:    cli.NoArguments,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.AddCommand(newServe(), newDev(), newTopic(), newProduce(), newConsume(), newGroup(), newProducer(), newTransaction(), newUser(), newACL(), newQuota(), newCluster(), newRecover(), newBackup(), newRestore(), newBench())
	addCompletions(root)
	root.AddCommand(cli.VersionCommand())
	return root
}
