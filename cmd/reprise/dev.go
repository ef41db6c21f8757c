package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// devStarted is the output of "dev": the number of nodes, their addresses, a command that sets an
// environment variable if one is needed, the program's name, and the first node's address.
const devStarted = `cluster of %d nodes: --bootstrap %s
stop it with Ctrl-C

Kafka clients use the same addresses:
  echo hello | kcat -b %[5]s -t greetings -P
  kcat -b %[5]s -t greetings -C -e

In another terminal:
%[3]s  %[4]s topic create orders --partitions 4
  seq 1000 | %[4]s produce --topic orders
  %[4]s consume --topic orders --until-end
  %[4]s cluster status
`

func newDev() *cobra.Command {
	var nodes int
	var port uint16
	var logLevel string
	cmd := &cobra.Command{
		Use:   "dev [--nodes N]",
		Short: "Run a temporary cluster on this machine, for trying things out",
		Long: `Run a whole cluster in one process, for trying Reprise out or for developing against it. The nodes
are real, but their data is in a temporary folder that is deleted when you stop the command with
Ctrl-C. For a cluster that keeps its data, use 'reprise serve'.

The first node listens at ` + defaultAddress + `, where the other commands look for a cluster by default.
The other nodes take the next free ports. If another program already has the first port, the command
prints what to type so that the other commands find this cluster.

Clients that connect during the start wait until all nodes have joined. A topic is created
automatically when a Kafka client asks for it.`,
		Example: `  reprise dev
  reprise dev --nodes 5 --port 19092`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			log, err := newLog(cmd.ErrOrStderr(), logLevel)
			if err != nil {
				return err
			}
			cli.OutliveReaders()
			fmt.Fprintln(cmd.ErrOrStderr(), "starting the nodes ...")
			c, err := startCluster(nodes, log, os.TempDir(), int(port))
			if err != nil {
				return err
			}
			bootstrap, export := strings.Join(c.Bootstrap(), ","), ""
			if c.Bootstrap()[0] != defaultAddress || os.Getenv(bootstrapVariable) != "" {
				export = "  export " + bootstrapVariable + "=" + bootstrap + "\n"
			}
			fmt.Fprintf(cmd.OutOrStdout(), devStarted, nodes, bootstrap, export, os.Args[0], c.Bootstrap()[0])
			err = errors.Join(c.Wait(cmd.Context()), c.Close())
			if err == nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "the cluster has ended, and its data is removed")
			}
			return err
		},
	}
	cmd.Flags().IntVar(&nodes, "nodes", 3, "`number` of nodes, from 1 to 9")
	cmd.Flags().Uint16Var(&port, "port", uint16(defaultPort()), "first `port` to try; 0 lets the nodes take any free ports")
	cmd.Flags().StringVar(&logLevel, "log-level", "warn", "lowest `level` to log: debug, info, warn or error")
	return cmd
}

// defaultPort is the port of the default address.
func defaultPort() int {
	_, text, _ := net.SplitHostPort(defaultAddress)
	port, _ := strconv.Atoi(text) // on error the port is 0, which means any free port
	return port
}

// startCluster starts a cluster in this process with the settings of real nodes. The nodes take
// free ports, counting up from port; if port is 0, they take any free ports. Their data goes into a
// new folder inside the given folder.
func startCluster(nodes int, log *slog.Logger, below string, port int) (*embed.Cluster, error) {
	if nodes == 0 { // embed.Start would use its default instead of refusing 0
		return nil, cli.Usagef("--nodes: %v: 0", embed.ErrNodes)
	}
	c, err := embed.Start(embed.Config{Nodes: nodes, Port: port, Dir: below, Log: log, AutoCreateTopics: true, Node: func(_ int, c *broker.Config) {
		real := server.NodeConfig(cli.Version(version))
		real.Address, real.Init, real.Join = c.Address, c.Init, c.Join
		*c = real
	}})
	if errors.Is(err, embed.ErrNodes) {
		return nil, cli.Usagef("--nodes: %v", err)
	}
	return c, err
}
