package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/cmd/cli"
)

func newGroupConfig() *cobra.Command {
	var c connection
	var asJSON bool
	var set []string
	var change client.GroupChange
	cmd := &cobra.Command{
		Use:   "config [NAME]",
		Short: "Show or change a group's configs",
		Long:  groupConfigHelp(),
		Example: `  reprise group config billing --set consumer.session.timeout.ms=60000
  reprise group config workers --set share.auto.offset.reset=earliest
  reprise group config workers --set errors.deadletterqueue.topic.name=dlq.jobs
  reprise group config`,
		Args: cli.Arguments(0, 1, "the name of a group"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			change.Set, err = parseConfigs("set", set)
			name, changes := strings.Join(args, ""), len(change.Set)+len(change.Unset) > 0
			switch {
			case err != nil:
				return err
			case changes && name == "":
				return cli.Usagef("--set and --unset need the name of a group; 'cluster config' changes the defaults")
			case !changes && change.ValidateOnly:
				return cli.Usagef("--dry-run needs --set or --unset")
			}
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				if changes {
					if err := cl.AlterGroupConfigs(cmd.Context(), name, change); err != nil {
						return err
					}
					if !asJSON && !change.ValidateOnly {
						c.reportChange(fmt.Sprintf("changed configs of group %q", name))
					}
				}
				list, err := viewGroupConfigs(cmd.Context(), cl, name)
				if err != nil {
					return err
				}
				return show(cmd.OutOrStdout(), asJSON, list, func(out io.Writer) error { return configTable(out, list) })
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

// viewGroupConfigs lists the own values of one group or of all, and then the defaults that apply.
func viewGroupConfigs(ctx context.Context, cl *client.Client, name string) (list []configView, _ error) {
	groups, defaults, err := cl.GroupConfigs(ctx, name)
	for _, g := range groups {
		for _, c := range g.Configs {
			list = append(list, configView{Name: c.Name, Value: c.Value, Group: g.Group})
			defaults = slices.DeleteFunc(defaults, func(d *api.TopicConfig) bool { return name != "" && d.Name == c.Name })
		}
	}
	for _, d := range defaults {
		list = append(list, configView{Name: d.Name, Value: d.Value, Default: true, FromCluster: d.FromCluster})
	}
	return list, err
}

func groupConfigHelp() string {
	var list strings.Builder
	for _, c := range meta.AllGroupConfigs() {
		fmt.Fprintf(&list, "\n  %s\n      %s", c.Name, c.Note)
	}
	return `Show a group's configs, or change them with --set and --unset. You can configure a group before it
exists. Without NAME, the command shows the configs that each group has set.

The configs consumer.* apply to Kafka clients with group.protocol=consumer, and the configs share.*
and errors.* apply to share groups. For their defaults and allowed ranges, see 'reprise cluster config'.
` + list.String()
}
