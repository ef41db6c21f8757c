package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// configView is a config of a topic or a group, or a setting of the cluster. Its JSON is for scripts.
type configView struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Default bool   `json:"default"`
	// FromCluster: the default of a topic's config is a setting.
	FromCluster bool `json:"from_cluster,omitempty"`
	// Node has this value of a setting for itself.
	Node uint64 `json:"node,omitempty"`
	// Group has this value of a group config for itself.
	Group string `json:"group,omitempty"`
}

func viewConfigs(t *api.TopicInfo) []configView {
	list := []configView{}
	for _, c := range t.Configs {
		list = append(list, configView{Name: c.Name, Value: c.Value, Default: c.IsDefault, FromCluster: c.FromCluster})
	}
	return list
}

// setConfigs lists the configs that differ from their built-in defaults. It omits segment.bytes, which
// 'topic describe' always prints.
func (t *topicView) setConfigs() string {
	var b strings.Builder
	for _, c := range t.Configs {
		if (!c.Default || c.FromCluster) && c.Name != "segment.bytes" {
			fmt.Fprintf(&b, ", %s=%s", c.Name, c.Value)
		}
	}
	return b.String()
}

// parseConfigs parses the NAME=VALUE pairs of a flag.
func parseConfigs(flag string, list []string) (map[string]string, error) {
	byName := map[string]string{}
	for _, text := range list {
		name, value, ok := strings.Cut(text, "=")
		if _, twice := byName[name]; !ok || name == "" || twice {
			return nil, cli.Usagef("--%s %q: give NAME=VALUE, and each name once", flag, text)
		}
		byName[name] = value
	}
	return byName, nil
}

const topicConfigHelp = `Show a topic's configs, or change them with --set and --unset. The configs have Kafka's names. These
are the most important:

  retention.ms        how long records are kept at least, in milliseconds; -1 means forever
  retention.bytes     how many bytes of each partition are kept at least; -1 means unlimited
  cleanup.policy      delete applies the retention, compact keeps the last value of each key,
                      and compact,delete does both
  segment.bytes       size at which a new segment file is begun
  max.message.bytes   size of the largest record batch that the topic accepts
  compression.type    how batches are stored: gzip, snappy, lz4, zstd, uncompressed, or producer,
                      which keeps them as they were sent
  replication.factor  number of replicas of each partition. Replicas are added or removed in the
                      background. To undo a change, set the former number again

To tune compaction, set delete.retention.ms, min.compaction.lag.ms, max.compaction.lag.ms and
min.cleanable.dirty.ratio.

With message.timestamp.type=LogAppendTime, the leader stamps each record with its own time. Otherwise
message.timestamp.before.max.ms and message.timestamp.after.max.ms limit how far a producer's
timestamps may be from the leader's clock.

Kafka's other topic configs are shown only once you have set them. If you set a config that has no
effect in Reprise, the command prints a warning.`

func newTopicConfig() *cobra.Command {
	var c connection
	var asJSON bool
	var set []string
	var change client.TopicChange
	cmd := &cobra.Command{
		Use:   "config NAME",
		Short: "Show or change a topic's configs",
		Long:  topicConfigHelp,
		Example: `  reprise topic config orders
  reprise topic config orders --set retention.ms=86400000 --unset retention.bytes
  reprise topic config orders --set replication.factor=3`,
		Args: cli.Arguments(1, 1, "the name of a topic"),
		RunE: func(cmd *cobra.Command, args []string) error {
			byName, err := parseConfigs("set", set)
			if err != nil {
				return err
			}
			change.Set = byName
			if change.ValidateOnly && len(change.Set)+len(change.Unset) == 0 {
				return cli.Usagef("--dry-run needs --set or --unset: it says whether they could be done")
			}
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				if len(change.Set)+len(change.Unset) > 0 {
					if err := cl.AlterTopic(cmd.Context(), args[0], change); err != nil {
						return err
					}
					factor, _ := strconv.Atoi(change.Set["replication.factor"]) // 0 if it is not set
					c.warnOfTwo(args[0], factor)
					c.warnOfNoEffect(byName)
					if !asJSON && !change.ValidateOnly {
						c.reportConfigs(args[0], change)
					}
				}
				m, err := cl.Metadata(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				if m.Topics[0].SegmentBytes == 0 && len(change.Set)+len(change.Unset) == 0 { // the node hides the configs
					return access.Need{Operation: api.Acl_DESCRIBE_CONFIGS, Resource: api.Acl_TOPIC, Name: args[0]}.Error("this user")
				}
				configs := viewConfigs(m.Topics[0])
				return show(cmd.OutOrStdout(), asJSON, configs, func(out io.Writer) error { return configTable(out, configs) })
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	flags := cmd.Flags()
	flags.StringArrayVar(&set, "set", nil, "change a config, given as `NAME=VALUE`; can be repeated")
	flags.StringArrayVar(&change.Unset, "unset", nil, "reset the config with this `NAME` to its default; can be repeated")
	flags.BoolVar(&change.ValidateOnly, "dry-run", false, "only check whether the cluster would accept the change, and fail if not")
	return cmd
}

func (c *connection) reportConfigs(topic string, change client.TopicChange) {
	c.reportChange(fmt.Sprintf("changed configs of topic %q", topic))
	if _, set := change.Set["replication.factor"]; set {
		fmt.Fprintln(c.says(), "replicas change in the background; topic list shows how many are complete")
	}
}

// warnOfNoEffect names the configs among those just set that change nothing.
func (c *connection) warnOfNoEffect(set map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		compacts := name == meta.SegmentTime.String() && strings.Contains(set["cleanup.policy"], "compact")
		if why := meta.NoEffect(name); why != "" && !compacts {
			fmt.Fprintf(c.says(), "warning: %s has %s\n", name, why)
		}
	}
}

func configTable(out io.Writer, configs []configView) error {
	table := newTable(out, "CONFIG", "VALUE", "")
	for _, c := range configs {
		note := ""
		switch {
		case c.Node != 0:
			note = fmt.Sprint("on node ", c.Node)
		case c.Group != "":
			note = fmt.Sprintf("of group %q", c.Group)
		case c.FromCluster:
			note = "default of the cluster"
		case c.Default:
			note = "default"
		}
		table.row(c.Name, c.Value, note)
	}
	return table.Flush()
}

func newAddPartitions() *cobra.Command {
	var c connection
	var partitions int32
	var force bool
	cmd := &cobra.Command{
		Use:   "add-partitions NAME --partitions N",
		Short: "Increase the number of partitions of a topic",
		Long: `Increase the number of partitions of a topic. --partitions is the new total, not the number to add.
You can never reduce the number again.

Producers choose a record's partition from its key and the number of partitions. So after this change,
a key may go to another partition than before, and consumers may see its newer records before its
older records. In a compacted topic, the key's old value would also stay for ever, because no later
value or tombstone reaches its partition. So the command refuses a compacted topic that has records.`,
		Example: `  reprise topic add-partitions orders --partitions 8`,
		Args:    cli.Arguments(1, 1, "the name of a topic"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("partitions") {
				return cli.Usagef("add-partitions needs --partitions")
			}
			return c.change(cmd, fmt.Sprintf("gave topic %q %d partitions", args[0], partitions), func(cl *client.Client) error {
				if !force {
					if err := refuseStrandedKeys(cmd.Context(), cl, args[0], partitions); err != nil {
						return err
					}
				}
				return cl.AddPartitions(cmd.Context(), args[0], partitions)
			})
		},
	}
	c.register(cmd)
	cmd.Flags().Int32Var(&partitions, "partitions", 0, "total `number` of partitions that the topic should have")
	cmd.Flags().BoolVar(&force, "force", false, "add partitions to a compacted topic too, because its producers choose each key's partition themselves")
	return cmd
}

// refuseStrandedKeys returns an error if more partitions would part a compacted topic's keys from their values.
func refuseStrandedKeys(ctx context.Context, cl *client.Client, topic string, partitions int32) error {
	m, err := cl.Metadata(ctx, topic)
	if err != nil {
		return err
	}
	compacts := func(c *api.TopicConfig) bool {
		return c.Name == "cleanup.policy" && strings.Contains(c.Value, "compact")
	}
	for _, t := range m.Topics {
		if int(partitions) <= len(t.Partitions) || !slices.ContainsFunc(t.Configs, compacts) {
			continue
		}
		for n := range t.Partitions {
			b, err := cl.Bounds(ctx, client.TopicPartition{Topic: topic, Partition: api.Partition(n)})
			if err != nil {
				return err
			}
			if b.End > b.Start {
				return fmt.Errorf("topic %q is compacted, and keys would move to other partitions, where no later value or tombstone replaces "+
					"their old values; copy it into a new topic with more partitions, or say --force if its producers choose partitions themselves", topic)
			}
		}
	}
	return nil
}
