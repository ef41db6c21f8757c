package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// leaseWait covers the time for which every recovery waits for the leases of the missing nodes. It does not count
// against --timeout, because a short one would otherwise always run out.
const leaseWait = 13 * time.Second

type clusterRecoverFlags struct {
	target
	dryRun, allowEmpty bool
}

func newClusterRecover() *cobra.Command {
	var f clusterRecoverFlags
	cmd := &cobra.Command{
		Use:   "recover [--topic T [--partition P]] [--dry-run]",
		Short: "Bring back partitions that have lost most replicas for good; can lose records",
		Long: `Bring partitions back online when a majority of their replicas is lost for good, while the rest of
the cluster keeps running. Like an unclean leader election in Kafka, this restarts each such partition
from its most up-to-date surviving replica. The partition then gets new replicas on live nodes.

RECORDS THAT ONLY THE MISSING REPLICAS HAVE ARE LOST, even if they were acknowledged. A missing node
that returns later deletes its replica. So if the missing nodes can come back with their disks, start
them instead. If a node cannot start, but its data folder has the only replica of a partition, first
save the records as 'reprise recover --help' shows.

The command refuses to give up a node that still answers. Otherwise it prints its plan, and asks you
to confirm. Without a terminal, it changes nothing unless you give --yes.

This command needs a majority in the meta group, the raft group that stores the cluster's metadata.
If that majority is lost too, see 'reprise recover --help'.`,
		Example: `  # See which partitions need a recovery, and what they would lose.
  reprise cluster recover --dry-run

  # Recover a single partition.
  reprise cluster recover --topic orders --partition 3`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.register(cmd)
	cmd.Flags().BoolVar(&f.yes, "yes", false, "accept the plan and its losses without asking; required without a terminal")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the plan, and change nothing")
	cmd.Flags().BoolVar(&f.allowEmpty, "allow-empty", false, "also recover partitions that have no surviving replica; they restart empty")
	return cmd
}

func (f *clusterRecoverFlags) run(cmd *cobra.Command) error {
	if cmd.Flags().Changed("partition") && f.topic == "" {
		return cli.Usagef("--partition needs --topic")
	}
	return f.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
		plans, err := f.plan(cmd, cl)
		if err != nil {
			return err
		}
		if err := printRecoveries(cmd.OutOrStdout(), plans); err != nil || f.dryRun {
			return err
		}
		if len(plans) > 0 && !f.yes && !canAsk(cmd) {
			return errors.New("nothing was changed; to accept this plan and its losses, add --yes")
		}
		return f.recoverPartitions(cmd, cl, plans, f.allowEmpty)
	})
}

func (f *clusterRecoverFlags) plan(cmd *cobra.Command, cl *client.Client) ([]client.Recovery, error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
	defer cancel()
	if f.topic == "" {
		return cl.PlanRecovery(ctx, nil)
	}
	m, err := cl.Metadata(ctx, f.topic)
	if err != nil {
		return nil, err
	}
	if f.find(m) == nil {
		return nil, fmt.Errorf("there is no partition %s; see topic describe", f.name())
	}
	return cl.PlanRecovery(ctx, func(topic string, p *api.PartitionInfo) bool {
		return topic == f.topic && (!cmd.Flags().Changed("partition") || p.GetPartition() == f.partition)
	})
}

// recoverPartitions carries out plans that were printed. Without any, it waits for earlier recoveries.
func (c *connection) recoverPartitions(cmd *cobra.Command, cl *client.Client, plans []client.Recovery, allowEmpty bool) error {
	var names []string
	for _, r := range plans {
		name := fmt.Sprintf("%s/%d", r.Topic, r.Partition)
		if losesEverything(r) && !allowEmpty {
			return fmt.Errorf("nothing was changed, because no replica of %s survives; if the data folder of %s still exists, save the records as 'reprise recover --help' shows; "+
				"to let the partition begin empty, run 'reprise cluster recover --allow-empty'", name, nameNodes(r.Plan.GetLost()))
		}
		names = append(names, name)
	}
	if len(plans) > 0 {
		question := fmt.Sprintf("give up the replicas of %s on %s, with the records that only they have,", firstOf(names), nameNodes(lostNodes(plans)))
		if err := c.confirm(cmd, question); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout+leaseWait)
	defer cancel()
	if err := cl.Recover(ctx, plans); err != nil || len(plans) == 0 {
		return err
	}
	c.reportChange("recovered " + firstOf(names))
	return nil
}

// recoverLost is the first step of 'drain --force'. It recovers the partitions that miss the node's replica,
// and have no majority.
func (f *drainFlags) recoverLost(cmd *cobra.Command, cl *client.Client) (planned bool, err error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
	defer cancel()
	plans, err := cl.PlanRecovery(ctx, func(_ string, p *api.PartitionInfo) bool {
		return slices.ContainsFunc(p.GetReplicas(), func(r *api.ReplicaInfo) bool { return r.GetNode() == f.node })
	})
	plans = slices.DeleteFunc(plans, func(r client.Recovery) bool { return !slices.Contains(r.Plan.GetLost(), f.node) })
	if err != nil || len(plans) == 0 {
		return false, err
	}
	if err := printRecoveries(cmd.OutOrStdout(), plans); err != nil {
		return true, err
	}
	refusal := f.checkOnlyNamedNode(plans)
	switch {
	case f.dryRun && refusal != nil:
		fmt.Fprintf(cmd.ErrOrStderr(), "without --dry-run, this command would fail: %v\n", refusal)
		return true, nil
	case f.dryRun:
		return true, nil
	case refusal != nil:
		return true, refusal
	}
	return true, f.recoverPartitions(cmd, cl, plans, false)
}

// checkOnlyNamedNode refuses plans that give up other nodes than --node, unless --yes is given. The operator
// has declared only that node lost. Another one may just be restarting, with the last copy of acknowledged records.
func (f *drainFlags) checkOnlyNamedNode(plans []client.Recovery) error {
	isNamed := func(node uint64) bool { return node == f.node }
	others := slices.DeleteFunc(lostNodes(plans), isNamed)
	if f.yes || len(others) == 0 {
		return nil
	}
	var affected []string
	for _, r := range plans {
		if len(r.Plan.GetLost()) > 1 { // each plan gives up the named node
			affected = append(affected, fmt.Sprintf("%s/%d", r.Topic, r.Partition))
		}
	}
	return fmt.Errorf("nothing was changed: you named only node %d, but recovering %s would also give up %s, and could lose acknowledged records; "+
		"bring %[3]s back and run this command again, or add --yes if every missing node in the plan is lost for good",
		f.node, firstOf(affected), nameNodes(others))
}

// lostNodes returns the nodes that any of the plans gives up, in order.
func lostNodes(plans []client.Recovery) []uint64 {
	var nodes []uint64
	for _, r := range plans {
		nodes = append(nodes, r.Plan.GetLost()...)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// nameNodes returns "node 2" or "nodes 2, 3". It leaves no node out, because the user decides by it.
func nameNodes(nodes []uint64) string {
	var ids []string
	for _, node := range nodes {
		ids = append(ids, fmt.Sprint(node))
	}
	if len(ids) == 1 {
		return "node " + ids[0]
	}
	return "nodes " + strings.Join(ids, ", ")
}

func printRecoveries(out io.Writer, plans []client.Recovery) error {
	if len(plans) == 0 {
		_, err := fmt.Fprintln(out, "no partition needs a recovery")
		return err
	}
	table := newTable(out, "PARTITION", "MISSING NODES", "FROM NODE", "KEEPS", "MAY BE LOST")
	for _, r := range plans {
		p := r.Plan
		// Older nodes tell only the offsets that are known to be committed.
		kept := cmp.Or(p.GetKept(), &api.KeptOffsets{Start: p.GetLogStart(), End: p.GetLogEnd()})
		from, keeps, loses := p.GetNode(), "no records", fmt.Sprintf("offsets from %d", p.GetLogEnd())
		switch {
		case losesEverything(r):
			from, keeps, loses = 0, "nothing", "EVERYTHING: no replica survives"
		case r.Topic == api.GroupsTopic:
			keeps, loses = "group offsets", "later commits"
		case kept.GetEnd() > kept.GetStart():
			keeps = fmt.Sprintf("offsets %d-%d", kept.GetStart(), kept.GetEnd()-1)
		}
		var missing []string
		for _, node := range p.GetLost() {
			missing = append(missing, fmt.Sprint(node))
		}
		table.row(fmt.Sprintf("%s/%d", r.Topic, r.Partition), strings.Join(missing, ","), nodeOrNone(from), keeps, loses)
	}
	if err := table.Flush(); err != nil || !slices.ContainsFunc(plans, losesEverything) {
		return err
	}
	_, err := fmt.Fprintln(out, "If a missing node's data folder still exists, 'reprise recover --help' shows how to save the records that only it has.")
	return err
}

func losesEverything(r client.Recovery) bool { return r.Plan.GetReplica() == 0 }
