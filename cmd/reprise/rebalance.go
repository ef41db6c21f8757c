package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

type rebalanceFlags struct {
	moveFlags
	exclude []string
}

func newRebalance() *cobra.Command {
	var f rebalanceFlags
	cmd := &cobra.Command{
		Use:   "rebalance [--exclude N,...] [--dry-run]",
		Short: "Spread the replicas evenly over racks and nodes",
		Long: `Move replicas until they are evenly spread, and wait for the moves. Run this command after you have
added nodes or changed their racks. It spreads each partition's replicas over the racks. As far as
the racks allow, it then gives all nodes the same number of replicas, in total and of each topic.

Every node must answer, except drained nodes and the nodes in --exclude, which receive no replicas.

The command waits as long as the moves take, unless you give --timeout. If the command stops, the
moves that have begun continue. Run the command again to do the rest.`,
		Example: `  reprise cluster rebalance --dry-run
  reprise cluster rebalance --parallel 8`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.register(cmd)
	cmd.Flags().StringSliceVar(&f.exclude, "exclude", nil, "comma-separated `ids` of nodes that should neither receive nor lose replicas")
	return cmd
}

func (f *rebalanceFlags) run(cmd *cobra.Command) error {
	exclude, err := parseNodes("--exclude", f.exclude)
	if err = cmp.Or(err, f.checkParallel(cmd)); err != nil {
		return err
	}
	out, moved := cmd.OutOrStdout(), false
	r := client.ReplicaRebalance{Exclude: exclude, Parallel: f.parallel, Progress: func(left int) {
		if moved = moved || left > 0; moved {
			fmt.Fprintf(out, "moves left: %d\n", left)
		} else {
			fmt.Fprintln(out, nothingToMove)
		}
	}}
	ctx := cmd.Context()
	if cmd.Flags().Changed("timeout") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.timeout)
		defer cancel()
	}
	return f.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
		if f.dryRun {
			moves, err := cl.PlanRebalance(ctx, r)
			if err != nil {
				return err
			}
			return printMoves(out, moves)
		}
		err := cl.Rebalance(ctx, r)
		if err == nil && moved {
			f.reportChange("rebalanced the replicas")
		}
		return err
	})
}
