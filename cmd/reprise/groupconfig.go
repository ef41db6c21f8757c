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
		Use: "config [NAME]", Short: "Show or change a group's configs", Args: cli.Arguments(0, 1, "the name of a group"),
		Long: groupConfigHelp(),
		Example: `  reprise group config billing --set consumer.session.timeout.ms=60000
  reprise group config workers --set share.auto.offset.reset=earliest
  reprise group config`,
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
	flags.StringArrayVar(&set, "set", nil, "a config to set, as NAME=VALUE; may be given several times")
	flags.StringArrayVar(&change.Unset, "unset", nil, "a config to put back to its default; may be given several times")
	flags.BoolVar(&change.ValidateOnly, "dry-run", false, "change nothing; fail if what is asked for would be refused")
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
	return `Show the configs of a group, after changing those that --set and --unset name. The group need
not exist. Without a name, show what each group sets.

consumer.* applies to Kafka's clients with group.protocol=consumer, and share.* to share groups.
Defaults and bounds are settings; see 'reprise cluster config'.` + list.String()
}
