package main

import (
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

func newTopicConfig() *cobra.Command {
	var c connection
	var asJSON bool
	var set []string
	var change client.TopicChange
	cmd := &cobra.Command{
		Use: "config NAME", Short: "Show or change a topic's configs", Args: cli.Arguments(1, 1, "the name of a topic"),
		Long: `Show the configs of a topic, after changing those that --set and --unset name:
  retention.ms        how long records are kept at least, in milliseconds; -1 for ever
  retention.bytes     how much of each partition is kept at least; -1 all
  cleanup.policy      delete applies retention, compact keeps the last value of each key,
                      and compact,delete does both
  segment.bytes       size at which a segment is rolled
  max.message.bytes   bound of a record batch
  compression.type    store batches as gzip, snappy, lz4, zstd or uncompressed; producer: as sent
  replication.factor  replicas of each partition. They are added or removed in the background;
                      setting the former number again takes that back

Compaction follows delete.retention.ms, min.compaction.lag.ms, max.compaction.lag.ms and
min.cleanable.dirty.ratio.

message.timestamp.type=LogAppendTime gives records the leader's time. Otherwise
message.timestamp.before.max.ms and message.timestamp.after.max.ms bound the producer's.

Kafka's other topic configs are shown once they are set. One without an effect gets a warning.`,
		Example: `  reprise topic config orders
  reprise topic config orders --set retention.ms=86400000 --unset retention.bytes
  reprise topic config orders --set replication.factor=3`,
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
	flags.StringArrayVar(&set, "set", nil, "a config to set, as NAME=VALUE; may be given several times")
	flags.StringArrayVar(&change.Unset, "unset", nil, "a config to put back to its default; may be given several times")
	flags.BoolVar(&change.ValidateOnly, "dry-run", false, "change nothing; fail if what is asked for would be refused")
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
		fmt.Fprintf(table, "%s\t%s\t%s\n", c.Name, c.Value, note)
	}
	return table.Flush()
}

func newAddPartitions() *cobra.Command {
	var c connection
	var partitions int32
	cmd := &cobra.Command{
		Use: "add-partitions NAME --partitions N", Short: "Give a topic more partitions", Args: cli.Arguments(1, 1, "the name of a topic"),
		Long: `Give a topic more partitions: --partitions of them in all. There can never be fewer.

Equal keys go to one partition while their number stays as it is; afterwards a key may go
to another one than before, and its order across the change is not kept.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("partitions") {
				return cli.Usagef("add-partitions needs --partitions")
			}
			return c.change(cmd, fmt.Sprintf("gave topic %q %d partitions", args[0], partitions), func(cl *client.Client) error {
				return cl.AddPartitions(cmd.Context(), args[0], partitions)
			})
		},
	}
	c.register(cmd)
	cmd.Flags().Int32Var(&partitions, "partitions", 0, "how many the topic is to have in the end")
	return cmd
}
