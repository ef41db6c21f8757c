package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

type demoteFlags struct {
	connection
	node uint64
	undo bool
}

func newDemote() *cobra.Command {
	var f demoteFlags
	cmd := &cobra.Command{
		Use:   "demote --node N [--undo]",
		Short: "Move all leaderships off a node, which keeps its replicas",
		Long: `Hand the leadership of a node's partitions over to other nodes, and wait until they lead. Use this
before maintenance, or when a node is slow. No data is moved: the node keeps its replicas, which still
count towards their majorities. The node leads a partition only if no other node can. It stays
demoted, even after a restart, until you run this command with --undo.

The command lists the partitions that have replicas only on demoted nodes, and does not wait for
those. If the command fails because --timeout has passed, the node still stays demoted.`,
		Example: `  reprise cluster demote --node 2
  reprise cluster demote --node 2 --undo`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.register(cmd)
	cmd.Flags().Uint64Var(&f.node, "node", 0, "`id` of the node to demote")
	cmd.Flags().BoolVar(&f.undo, "undo", false, "let the node lead partitions again")
	return cmd
}

func (f *demoteFlags) run(cmd *cobra.Command) error {
	if f.node == 0 {
		return cli.Usagef("demote needs --node")
	}
	if f.undo {
		return f.change(cmd, fmt.Sprintf("undid the demotion of node %d", f.node), func(cl *client.Client) error {
			return cl.UndoDemote(cmd.Context(), f.node)
		})
	}
	return f.change(cmd, fmt.Sprintf("demoted node %d", f.node), func(cl *client.Client) error {
		ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
		defer cancel()
		if err := cl.Demote(ctx, f.node); err != nil {
			return err
		}
		t := target{connection: f.connection}
		late := fmt.Sprintf("node %d is demoted, but others have not taken over everything: they may be down, behind or low on disk space", f.node)
		return t.wait(ctx, cl, late, func(m *api.MetadataResponse, _ *api.PartitionInfo) bool {
			kept, done := handedOver(m, f.node)
			if done && len(kept) > 0 {
				fmt.Fprintf(cmd.OutOrStdout(), "only demoted nodes can lead %s\n", firstOf(kept))
			}
			return done
		})
	})
}

// handedOver reports whether other nodes lead all raft groups of a demoted node, except for those that have
// only demoted voters. kept names these.
func handedOver(m *api.MetadataResponse, node uint64) (kept []string, done bool) {
	demoted, done := make(map[uint64]bool), true
	check := func(name string, leader uint64, voters []uint64) {
		switch {
		case !slices.Contains(voters, node):
		case !slices.ContainsFunc(voters, func(id uint64) bool { return !demoted[id] }):
			kept = append(kept, name)
		case leader == node || leader == 0:
			done = false
		}
	}
	var voters []uint64
	for _, n := range m.Nodes {
		if demoted[n.Id] = n.Demoted; n.MetaVoter {
			voters = append(voters, n.Id)
		}
	}
	check("the meta group", m.MetaLeader, voters)
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			voters = voters[:0]
			for _, r := range p.Replicas {
				voters = append(voters, r.Node)
			}
			check(fmt.Sprintf("%s/%d", t.Name, p.Partition), p.Leader, voters)
		}
	}
	return kept, done
}
