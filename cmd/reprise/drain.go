package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

type drainFlags struct {
	moveFlags
	node        uint64
	to          []string
	undo, force bool
}

func newDrain() *cobra.Command {
	var f drainFlags
	cmd := &cobra.Command{
		Use:   "drain --node N [--to N,...] [--dry-run] [--force] [--undo]",
		Short: "Move all replicas of a node to others, and wait until they have",
		Long: `Move all replicas of a node, be it alive or dead, to others: each to a node that answers and has
none of its partition, chosen by rack and then by the fewest replicas.
The node gets no new replicas from then on, until --undo. 'cluster remove' can remove it.
A move to the node that is under way is cancelled.
What has begun goes on if this command is stopped; started again, it goes on with the rest.
--timeout bounds the whole drain.

A partition without a majority cannot move. If the node is lost for good, --force first
recovers such partitions, which may lose acknowledged records; see 'cluster recover --help'.`,
		Example: `  reprise cluster drain --node 2 --dry-run
  reprise cluster drain --node 2 --timeout 1h && reprise cluster remove --node 2`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.register(cmd)
	flags := cmd.Flags()
	flags.Uint64Var(&f.node, "node", 0, "the node that gives its replicas up")
	flags.StringSliceVar(&f.to, "to", nil, "the nodes that may get them (default: all others that answer)")
	flags.BoolVar(&f.undo, "undo", false, "let the node get replicas again; 'cluster rebalance' then moves some to it")
	flags.BoolVar(&f.force, "force", false, "first recover the lost node's partitions that have no majority; may lose records")
	f.registerYes(cmd)
	return cmd
}

func (f *drainFlags) run(cmd *cobra.Command) error {
	if f.node == 0 {
		return cli.Usagef("drain needs --node")
	}
	if f.undo {
		return f.runUndo(cmd)
	}
	to, err := parseNodes("--to", f.to)
	if err = cmp.Or(f.checkParallel(cmd), err); err != nil {
		return err
	}
	d := client.Drain{To: to, Parallel: f.parallel, Progress: func(left int) {
		replicas := "replicas"
		if left == 1 {
			replicas = "replica"
		}
		fmt.Fprintf(cmd.OutOrStdout(), "node %d has %d %s left\n", f.node, left, replicas)
	}}
	return f.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
		if f.force {
			// A dry run ends here, because the moves depend on the recovery.
			if planned, err := f.recoverLost(cmd, cl); err != nil || planned && f.dryRun {
				return err
			}
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
		defer cancel()
		if !f.dryRun {
			err := cl.Drain(ctx, f.node, d)
			if err == nil {
				f.reportChange(fmt.Sprintf("moved all replicas of node %d to others", f.node))
			}
			return err
		}
		moves, err := cl.PlanDrain(ctx, f.node, d)
		if err != nil {
			return err
		}
		return printMoves(cmd.OutOrStdout(), moves)
	})
}

func (f *drainFlags) runUndo(cmd *cobra.Command) error {
	if f.force || f.dryRun || len(f.to) > 0 {
		return cli.Usagef("--undo goes with none of --to, --dry-run and --force")
	}
	return f.change(cmd, fmt.Sprintf("undid the drain of node %d", f.node), func(cl *client.Client) error {
		return cl.UndoDrain(cmd.Context(), f.node)
	})
}

// moveFlags are the flags that drain and rebalance share.
type moveFlags struct {
	connection
	parallel int
	dryRun   bool
}

func (f *moveFlags) register(cmd *cobra.Command) {
	f.connection.register(cmd)
	cmd.Flags().IntVar(&f.parallel, "parallel", 0, "how many replicas move at the same time (default: 128 MiB of logs, from 2 to 128 replicas)")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print where each replica would go, and move none")
}

func (f *moveFlags) checkParallel(cmd *cobra.Command) error {
	if f.parallel < 1 && cmd.Flags().Changed("parallel") {
		return cli.Usagef("--parallel %d: at least 1 replica moves at a time", f.parallel)
	}
	return nil
}

func parseNodes(flag string, texts []string) (nodes []uint64, err error) {
	for _, text := range texts {
		id, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, cli.Usagef("%s %q is no node's number", flag, text)
		}
		nodes = append(nodes, id)
	}
	return nodes, nil
}

func printMoves(out io.Writer, moves []client.Move) error {
	table := newTable(out, "PARTITION", "FROM", "TO")
	for _, m := range moves {
		fmt.Fprintf(table, "%s/%d\t%d\t%s\n", m.Topic, m.Partition, m.From, nodeOrNone(m.To))
	}
	return table.Flush()
}
