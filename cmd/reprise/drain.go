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
		Short: "Move all replicas off a node, so that you can remove it",
		Long: `Move all replicas off a node, and wait until they have moved. The node may be running or dead. Drain
a node before you remove it with 'reprise cluster remove'.

Each replica goes to a node that answers and has no replica of that partition, chosen first by rack
and then by the fewest replicas. The drained node gets no new replicas until you run this command with
--undo, and moves to it that are in progress are cancelled.

--timeout limits the whole drain, so raise it for a node with much data. If the command stops, the
moves that have begun continue. Run the command again to move the rest.

A partition cannot move while a majority of its replicas is down. If the node is lost for good,
--force first recovers such partitions as 'reprise cluster recover' does, which CAN LOSE ACKNOWLEDGED
RECORDS. In a terminal, the command asks first. Without --yes, it gives up only the node that you
name: if one of these partitions misses another node too, the command changes nothing and fails.`,
		Example: `  # See where the replicas would go. Then drain the node, and remove it.
  reprise cluster drain --node 2 --dry-run
  reprise cluster drain --node 2 --timeout 1h && reprise cluster remove --node 2`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.register(cmd)
	flags := cmd.Flags()
	flags.Uint64Var(&f.node, "node", 0, "`id` of the node to drain")
	flags.StringSliceVar(&f.to, "to", nil, "comma-separated `ids` of the nodes that may receive the replicas (default: all other nodes that answer)")
	flags.BoolVar(&f.undo, "undo", false, "let the node receive replicas again; run 'cluster rebalance' afterwards to move some back")
	flags.BoolVar(&f.force, "force", false, "first recover the lost node's partitions that have no majority; can lose acknowledged records")
	flags.BoolVar(&f.yes, "yes", false, "with --force: do not ask, and also give up the replicas of other missing nodes in the recovered partitions")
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
	cmd.Flags().IntVar(&f.parallel, "parallel", 0, "`number` of replicas to move at the same time (default: as many as have 128 MiB of data together, from 2 to 128)")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print where each replica would go, and move nothing")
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

const nothingToMove = "nothing to move"

func printMoves(out io.Writer, moves []client.Move) error {
	if len(moves) == 0 {
		_, err := fmt.Fprintln(out, nothingToMove)
		return err
	}
	table := newTable(out, "PARTITION", "FROM", "TO")
	for _, m := range moves {
		table.row(fmt.Sprintf("%s/%d", m.Topic, m.Partition), m.From, nodeOrNone(m.To))
	}
	return table.Flush()
}
