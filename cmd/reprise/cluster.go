package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// lookEvery is the pause between two checks by a command that waits for a change of the cluster.
const lookEvery = 100 * time.Millisecond

func newCluster() *cobra.Command {
	cmd := cli.Group("cluster", "Check the cluster's health, and manage its settings, nodes, leaders and replicas",
		newStatus(), newClusterConfig(), newElect(), newDemote(), newMove(), newDrain(), newRebalance(), newRemove(), newClusterRecover())
	cmd.Long = `Check and manage a running cluster. Begin with 'reprise cluster status', which shows the cluster's
health, and the node ids that the other commands take.

Each partition is a raft group, and works while a majority of its replicas is up. One more raft group,
the meta group, stores the cluster's metadata, like the controller quorum of Kafka's KRaft.`
	return cmd
}

// target is a partition, given by flags, or the meta group.
type target struct {
	connection
	topic     string
	partition int32
}

func (t *target) register(cmd *cobra.Command) {
	t.connection.register(cmd)
	cmd.Flags().StringVar(&t.topic, "topic", "", "`name` of the topic")
	cmd.Flags().Int32Var(&t.partition, "partition", 0, "`number` of the partition")
}

// name returns the target's name for messages to the user.
func (t *target) name() string {
	if t.topic == "" {
		return "the meta group"
	}
	return fmt.Sprintf("%s/%d", t.topic, t.partition)
}

func newElect() *cobra.Command {
	var t target
	var node uint64
	var meta, nobody bool
	cmd := &cobra.Command{
		Use:   "elect (--topic T --partition P | --meta) (--node N | --nobody)",
		Short: "Choose the leader of a partition, or of the meta group",
		Long: `Make a node the leader of a partition, and wait until it leads. With --meta, choose the leader of the
meta group instead, which is the raft group that stores the cluster's metadata.

The cluster normally spreads the leaders evenly over the nodes, and this command overrides that. The
chosen node leads whenever it is up, has caught up and has free disk space, however many partitions
the other nodes lead. Your choice lasts until you elect another node, the node gives up its replica,
or you undo the choice with --nobody.`,
		Example: `  reprise cluster elect --topic orders --partition 0 --node 2

  # Let the cluster choose the leader again.
  reprise cluster elect --topic orders --partition 0 --nobody`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if nobody == (node != 0) || meta == (t.topic != "") || meta == cmd.Flags().Changed("partition") {
				return cli.Usagef("elect needs either --node or --nobody, and either --topic with --partition or --meta")
			}
			done := fmt.Sprintf("made node %d the leader of %s", node, t.name())
			if nobody {
				done = fmt.Sprintf("undid the election for %s", t.name())
			}
			return t.change(cmd, done, func(cl *client.Client) error {
				ctx, cancel := context.WithTimeout(cmd.Context(), t.timeout)
				defer cancel()
				if err := cl.ElectLeader(ctx, t.topic, t.partition, node); err != nil {
					return t.nameMetaGroup(node, err)
				}
				if nobody {
					return nil
				}
				return t.wait(ctx, cl, fmt.Sprintf("node %d is elected, and does not lead yet: it may be away, behind or out of room", node), func(m *api.MetadataResponse, p *api.PartitionInfo) bool {
					return meta && m.MetaLeader == node || p != nil && p.Leader == node
				})
			})
		},
	}
	t.register(cmd)
	cmd.Flags().Uint64Var(&node, "node", 0, "`id` of the node that should lead")
	cmd.Flags().BoolVar(&nobody, "nobody", false, "undo an earlier choice, so that the cluster chooses the leader again")
	cmd.Flags().BoolVar(&meta, "meta", false, "choose the leader of the meta group instead of a partition")
	return cmd
}

// nameMetaGroup rewrites an error of ElectLeader to name the meta group instead of a partition, if
// t is the meta group.
func (t *target) nameMetaGroup(node uint64, err error) error {
	var failed *client.Error
	if t.topic != "" || !errors.As(err, &failed) {
		return err
	}
	ofMeta := *failed
	ofMeta.Op = fmt.Sprintf("elect node %d leader of the meta group", node)
	if node == 0 {
		ofMeta.Op = "elect nobody leader of the meta group"
	}
	return &ofMeta
}

func newMove() *cobra.Command {
	var t target
	var from, to uint64
	cmd := &cobra.Command{
		Use:   "move --topic T --partition P [--from N] [--to N]",
		Short: "Move, add or remove one replica of a partition",
		Long: `Move a replica of a partition from one node to another, and wait until the move is complete. With
only --to, add a replica. With only --from, remove a replica. To move all replicas off a node, use
'reprise cluster drain' instead.

The new replica copies the log before it counts towards the majority. The move continues if you stop
this command. A move is refused if a majority of the resulting replicas would not be up.

To cancel a move that is in progress, move the new replica back, or give only --from with the new
replica's node. To cancel a removal, give only --to with the node whose replica is being removed.

To rebuild a replica, for example a damaged one, give the same node as --from and --to. The node then
copies the whole log from the other replicas. It keeps its old log until the new replica is complete,
so its disk needs room for both. A node whose disk has lost a log rebuilds the replica by itself.`,
		Example: `  # Move the replica of orders/0 from node 2 to node 4.
  reprise cluster move --topic orders --partition 0 --from 2 --to 4

  # Rebuild the replica on node 3.
  reprise cluster move --topic orders --partition 0 --from 3 --to 3`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if t.topic == "" || !cmd.Flags().Changed("partition") || from == 0 && to == 0 {
				return cli.Usagef("move needs --topic, --partition, and --from, --to or both")
			}
			return t.change(cmd, "changed the replicas of "+t.name(), func(cl *client.Client) error {
				ctx, cancel := context.WithTimeout(cmd.Context(), t.timeout)
				defer cancel()
				if err := cl.MoveReplica(ctx, t.topic, t.partition, from, to); err != nil {
					return err
				}
				return t.wait(ctx, cl, "the move goes on", func(_ *api.MetadataResponse, p *api.PartitionInfo) bool {
					settled := isSettled(p)
					if settled {
						t.warnOfTwo(t.topic, countVoters(p))
					}
					return settled
				})
			})
		},
	}
	t.register(cmd)
	cmd.Flags().Uint64Var(&from, "from", 0, "`id` of the node that gives up its replica")
	cmd.Flags().Uint64Var(&to, "to", 0, "`id` of the node that gets a new replica")
	return cmd
}

func isSettled(p *api.PartitionInfo) bool {
	for _, r := range p.GetReplicas() {
		if r.Adding || r.Removing {
			return false
		}
	}
	return p != nil
}

// wait polls the cluster's metadata until done() returns true, ctx ends, or a request fails with a
// permanent error. If ctx ends, the error quotes the argument late, which describes the unfinished
// change.
func (t *target) wait(ctx context.Context, cl *client.Client, late string, done func(*api.MetadataResponse, *api.PartitionInfo) bool) error {
	var topics []string
	if t.topic != "" {
		topics = append(topics, t.topic)
	}
	for {
		m, err := cl.Metadata(ctx, topics...)
		if err == nil && done(m, t.find(m)) {
			return nil
		}
		if isPermanent(err) {
			return fmt.Errorf("it was asked for, and whether it is done cannot be seen: %w", err)
		}
		select {
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				return fmt.Errorf("this command was stopped: %s; see cluster status", late)
			}
			return fmt.Errorf("after %v %s; see cluster status", t.timeout, late)
		case <-time.After(lookEvery):
		}
	}
}

// isPermanent reports whether the same request would fail again in the same way.
func isPermanent(err error) bool {
	var failed *client.Error
	return errors.As(err, &failed) && !failed.Code.Retriable()
}

// find returns the partition in a metadata answer, nil if it is missing.
func (t *target) find(m *api.MetadataResponse) *api.PartitionInfo {
	if t.topic == "" || len(m.Topics) != 1 || t.partition < 0 || int(t.partition) >= len(m.Topics[0].Partitions) {
		return nil
	}
	return m.Topics[0].Partitions[t.partition]
}

func newRemove() *cobra.Command {
	var c connection
	var node uint64
	cmd := &cobra.Command{
		Use:   "remove --node N",
		Short: "Remove a drained node from the cluster",
		Long: `Remove a node from the cluster for good, and wait until it is gone. The node may be running or dead.

The command is refused while the node has replicas, so run 'reprise cluster drain' first. The node
also loses its vote in the meta group, the raft group that stores the cluster's metadata. So the
command is also refused if a majority of the remaining voters would not be up.`,
		Example: `  reprise cluster drain --node 2 --timeout 1h && reprise cluster remove --node 2`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if node == 0 {
				return cli.Usagef("remove needs --node")
			}
			if err := c.confirm(cmd, fmt.Sprintf("remove node %d", node)); err != nil {
				return err
			}
			return c.change(cmd, fmt.Sprintf("removed node %d", node), func(cl *client.Client) error {
				ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
				defer cancel()
				return c.removeNode(ctx, cl, node)
			})
		},
	}
	c.register(cmd)
	c.registerYes(cmd)
	cmd.Flags().Uint64Var(&node, "node", 0, "`id` of the node to remove")
	return cmd
}

// removeNode removes a node, and waits until it is gone.
func (c *connection) removeNode(ctx context.Context, cl *client.Client, node uint64) error {
	before, err := cl.Metadata(ctx)
	if err != nil {
		return fmt.Errorf("remove node %d: %w", node, err)
	}
	if err := cl.RemoveNode(ctx, node); err != nil {
		return err
	}

	after := before
	t := target{connection: *c}
	err = t.wait(ctx, cl, fmt.Sprintf("node %d is still on its way out", node), func(m *api.MetadataResponse, _ *api.PartitionInfo) bool {
		after = m
		return !hasNode(m, node)
	})
	c.warnOfGivenUpReplicas(before, after)
	return err
}

func hasNode(m *api.MetadataResponse, id uint64) bool {
	for _, n := range m.Nodes {
		if n.Id == id {
			return true
		}
	}
	return false
}
