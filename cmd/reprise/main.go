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
		Long: `Reprise is a replicated message broker with Kafka's model of topics, partitions and offsets. It
speaks Kafka's protocol, so your Kafka clients and tools can connect to it. A record is acknowledged
only after a majority of its partition's replicas have written it to disk with fsync.

This command runs a node (a broker, in Kafka's words), and administers a cluster of nodes. To try
it, start a cluster with 'reprise dev', and type in another terminal:

  reprise topic create orders --partitions 4
  echo hello | reprise produce --topic orders
  reprise consume --topic orders --from earliest

Commands look for a cluster at 127.0.0.1:9092, unless you give --bootstrap. They exit with 0 on
success, 1 on failure, and 2 if the command line is invalid. Add --help to a command to learn more.`,
		Version: cli.Version(version),
		Args:    cli.NoArguments,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.AddCommand(newServe(), newDev(), newTopic(), newProduce(), newConsume(), newGroup(), newProducer(), newTransaction(), newUser(), newACL(), newQuota(), newCluster(), newRecover(), newBackup(), newRestore(), newBench())
	root.AddCommand(newServeAsKafka())
	addCompletions(root)
	root.AddCommand(cli.VersionCommand())
	return root
}
