package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

func newTopic() *cobra.Command {
	cmd := cli.Group("topic", "Create, list, describe, alter and delete topics",
		newTopicCreate(), newTopicList(), newTopicDescribe(), newTopicConfig(), newAddPartitions(), newTopicDelete(), newDeleteRecords())
	cmd.Long = `Manage topics, as kafka-topics.sh does. To write and read records, use 'reprise produce' and
'reprise consume'.`
	return cmd
}

func newTopicCreate() *cobra.Command {
	var c connection
	var options client.TopicOptions
	var set []string
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a topic",
		Long: `Create a topic. By default, it has one partition with three replicas, or with one replica on each node
of a smaller cluster. Unlike in Kafka, records are kept forever unless you configure a retention.

A partition works while a majority of its replicas is up. So three replicas survive the loss of one
node, but two replicas do not.`,
		Example: `  # Four partitions that keep their records for seven days.
  reprise topic create orders --partitions 4 --config retention.ms=604800000

  # A compacted topic, which keeps the last value of each key.
  reprise topic create prices --config cleanup.policy=compact`,
		Args: cli.Arguments(1, 1, "the name of a topic"),
		RunE: func(cmd *cobra.Command, args []string) error {
			byName, err := parseConfigs("config", set)
			if err != nil {
				return err
			}
			options.Configs = byName
			return c.change(cmd, fmt.Sprintf("created topic %q", args[0]), func(cl *client.Client) error {
				if !cmd.Flags().Changed("partitions") {
					if options.Partitions, err = cl.DefaultPartitions(cmd.Context()); err != nil {
						return err
					}
				}
				if err := cl.CreateTopic(cmd.Context(), args[0], options); err != nil {
					return err
				}
				// The number may be the cluster's default. An error is no failure: the topic exists.
				replicas := int(options.Replicas)
				if m, err := cl.Metadata(cmd.Context(), args[0]); err == nil {
					replicas = countVoters(m.Topics[0].Partitions[0])
				}
				c.warnOfNoEffect(byName)
				c.warnOfTwo(args[0], replicas)
				return nil
			})
		},
	}
	c.register(cmd)
	cmd.Flags().Int32Var(&options.Partitions, "partitions", 1, "`number` of partitions; the cluster's setting num.partitions changes the default")
	cmd.Flags().Int32Var(&options.Replicas, "replicas", 0, "`number` of replicas of each partition; 0 means the cluster's default.replication.factor, or if that is not set, one on each of up to 3 nodes")
	cmd.Flags().Uint64Var(&options.SegmentBytes, "segment-bytes", 0, "size of a segment file in `bytes`; the same as --config segment.bytes=N")
	cmd.Flags().StringArrayVar(&set, "config", nil, "topic config as `NAME=VALUE`; can be repeated; see 'reprise topic config --help'")
	return cmd
}

// topicView is a topic in the output of 'topic list' and 'topic describe'. Its JSON is for scripts.
type topicView struct {
	Name         string `json:"name"`
	ID           uint64 `json:"id"`
	SegmentBytes uint64 `json:"segment_bytes"`
	// Configs are the limits of size and retention, and the other configs that are set; by name.
	Configs []configView `json:"configs"`
	// Partitions have start and end offsets only in 'topic describe'.
	Partitions []partitionView `json:"partitions"`
}

func viewTopic(t *api.TopicInfo) topicView {
	v := topicView{Name: t.Name, ID: t.Id, SegmentBytes: t.SegmentBytes, Configs: viewConfigs(t)}
	for _, p := range t.Partitions {
		v.Partitions = append(v.Partitions, viewPartition(t.Name, p, p.Leader, nil))
	}
	return v
}

func newTopicList() *cobra.Command {
	var c connection
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the topics",
		Long:    `List the topics, each with its number of partitions and replicas.`,
		Example: `  reprise topic list`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				m, err := cl.Metadata(cmd.Context())
				if err != nil {
					return err
				}
				topics := []topicView{}
				for _, t := range m.Topics {
					topics = append(topics, viewTopic(t))
				}
				return show(cmd.OutOrStdout(), asJSON, topics, func(out io.Writer) error {
					table := newTable(out, "TOPIC", "PARTITIONS", "REPLICAS")
					for _, t := range topics {
						table.row(t.Name, len(t.Partitions), t.replicaCounts())
					}
					return table.Flush()
				})
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	return cmd
}

// replicaCounts returns how many replicas the topic's partitions have: "3", or "1-3" if they differ.
// A replica that is still being added does not count.
func (t *topicView) replicaCounts() string {
	var counts []int
	for _, p := range t.Partitions {
		counts = append(counts, len(p.Replicas)-p.adding())
	}
	if fewest, most := slices.Min(counts), slices.Max(counts); fewest != most {
		return fmt.Sprintf("%d-%d", fewest, most)
	}
	return fmt.Sprint(counts[0])
}

// adding counts the replicas that are not complete yet.
func (p *partitionView) adding() (n int) {
	for _, r := range p.Replicas {
		if r.Adding {
			n++
		}
	}
	return n
}

func newTopicDescribe() *cobra.Command {
	return describing(describeTopic, &cobra.Command{
		Use:   "describe NAME",
		Short: "Show a topic's partitions, with their leaders, replicas and offsets",
		Long: `Show each partition of a topic: the node that leads it, the nodes that have its replicas, and its start
and end offsets. For a compacted topic, also show how far compaction has got.`,
		Example: `  reprise topic describe orders`,
		Args:    cli.Arguments(1, 1, "the name of a topic"),
	})
}

// describeTopic asks for a topic, and for the offsets of its partitions. It asks for all partitions
// in parallel, because the answer for a partition without a leader comes late.
func describeTopic(ctx context.Context, cl *client.Client, o *explanation, name string) (*topicView, error) {
	m, err := cl.Metadata(ctx, name)
	if err != nil {
		return nil, err
	}
	t := viewTopic(m.Topics[0])
	if name == api.GroupsTopic {
		return &t, nil // the internal __groups topic has no records, and so no offsets
	}
	errs := make([]error, len(t.Partitions))
	var wg sync.WaitGroup
	for i := range t.Partitions {
		wg.Go(func() { errs[i] = t.Partitions[i].ask(ctx, cl, o) })
	}
	wg.Wait()
	if t.isCompacted() {
		t.askCompaction(ctx, cl, m)
	}
	return &t, cmp.Or(errs...)
}

// ask gets the start and end offset of the partition. If the leader does not answer, that is no
// error. The partition is then shown without a leader.
func (p *partitionView) ask(ctx context.Context, cl *client.Client, o *explanation) error {
	hopeful, done := o.untilLacking(ctx, p.Topic, p.Partition)
	defer done()
	start, err := cl.ListOffsets(hopeful, p.Topic, p.Partition, api.OffsetSpec_EARLIEST)
	if err == nil {
		var end int64
		if end, err = cl.ListOffsets(hopeful, p.Topic, p.Partition, api.OffsetSpec_LATEST); err == nil {
			p.Start, p.End = &start, &end
			return nil
		}
	}
	if isPermanent(err) || ctx.Err() != nil {
		return err
	}
	p.Leader = 0
	return nil
}

func (t *topicView) table(out io.Writer) error {
	configs := "configs hidden without the permission describe-configs"
	if t.SegmentBytes > 0 {
		configs = fmt.Sprintf("segments of %d bytes%s", t.SegmentBytes, t.setConfigs())
	}
	fmt.Fprintf(out, "topic %s, id %d, %s\n", t.Name, t.ID, configs)
	if slices.ContainsFunc(t.Partitions, func(p partitionView) bool { return p.Spare }) {
		fmt.Fprintln(out, "2 replicas were asked for, so Kafka's clients are shown 2 of the 3")
	}
	table := newTable(out, "PARTITION", "LEADER", "REPLICAS", "START", "END")
	for _, p := range t.Partitions {
		table.row(p.Partition, nodeOrNone(p.Leader), p.names(), orUnknown(p.Start), orUnknown(p.End))
	}
	if err := table.Flush(); err != nil || !t.isCompacted() {
		return err
	}
	return t.compactionTable(out)
}

func newTopicDelete() *cobra.Command {
	var c connection
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a topic with all its records",
		Long: `Delete a topic with all its records. You cannot undo this. In a terminal, the command asks you to
confirm. In a script, it does not ask.`,
		Example: `  reprise topic delete orders`,
		Args:    cli.Arguments(1, 1, "the name of a topic"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.delete(cmd, fmt.Sprintf("topic %q with all its records", args[0]), func(cl *client.Client) error {
				return cl.DeleteTopic(cmd.Context(), args[0])
			})
		},
	}
	c.register(cmd)
	c.registerYes(cmd)
	return cmd
}

func newDeleteRecords() *cobra.Command {
	var c connection
	var topic string
	var partition int32
	var before int64
	cmd := &cobra.Command{
		Use:   "delete-records --topic T --partition P --before OFFSET",
		Short: "Delete the oldest records of a partition",
		Long: `Delete all records of a partition that are before an offset, like kafka-delete-records.sh, and print
the partition's new start offset. The remaining records keep their offsets. You cannot undo this.
In a terminal, the command asks you to confirm. In a script, it does not ask.`,
		Example: `  # Delete the offsets 0 to 99.
  reprise topic delete-records --topic orders --partition 0 --before 100

  # Delete all records that the partition has now.
  reprise topic delete-records --topic orders --partition 0 --before -1`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range []string{"topic", "partition", "before"} {
				if !cmd.Flags().Changed(name) {
					return cli.Usagef("delete-records needs --topic, --partition and --before")
				}
			}
			what := fmt.Sprintf("the records below offset %d of %s/%d", before, topic, partition)
			if before == -1 {
				what = fmt.Sprintf("all records of %s/%d", topic, partition)
			}
			return c.delete(cmd, what, func(cl *client.Client) error {
				start, err := cl.DeleteRecords(cmd.Context(), topic, partition, before)
				if err == nil {
					fmt.Fprintf(cmd.OutOrStdout(), "log start %d\n", start)
				}
				return err
			})
		},
	}
	c.register(cmd)
	c.registerYes(cmd)
	cmd.Flags().StringVar(&topic, "topic", "", "`name` of the topic")
	cmd.Flags().Int32Var(&partition, "partition", 0, "`number` of the partition")
	cmd.Flags().Int64Var(&before, "before", 0, "first `offset` to keep; -1 deletes all records that exist now")
	return cmd
}

func nodeOrNone(node uint64) string {
	if node == 0 {
		return "none"
	}
	return fmt.Sprint(node)
}

// replicaName returns a node's number with marks. "1*" was chosen as the leader by an operator,
// "+1" is being added, and "-1" is being removed.
func replicaName(node uint64, adding, removing, elected bool) string {
	name := fmt.Sprint(node)
	if elected {
		name += "*"
	}
	if adding {
		name = "+" + name
	}
	if removing {
		name = "-" + name
	}
	return name
}

func sortedReplicas(p *api.PartitionInfo) []*api.ReplicaInfo {
	return slices.SortedFunc(slices.Values(p.Replicas), func(a, b *api.ReplicaInfo) int { return cmp.Compare(a.Node, b.Node) })
}
