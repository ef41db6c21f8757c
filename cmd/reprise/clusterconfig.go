package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/cmd/cli"
)

func newClusterConfig() *cobra.Command {
	var c connection
	var asJSON bool
	var set []string
	var change client.SettingsChange
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show or change the cluster's settings",
		Long:  settingsHelp(),
		Example: `  reprise cluster config
  reprise cluster config --set log.retention.hours=168 --set num.partitions=6
  reprise cluster config --unset log.retention.hours`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if change.Set, err = parseConfigs("set", set); err != nil {
				return err
			}
			changes := len(change.Set)+len(change.Unset) > 0
			if !changes && (change.ValidateOnly || change.Node != 0) {
				return cli.Usagef("--dry-run and --node need --set or --unset")
			}
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				if changes {
					if err := cl.AlterSettings(cmd.Context(), change); err != nil {
						return err
					}
					if !asJSON && !change.ValidateOnly {
						c.reportChange("changed the cluster's settings")
					}
				}
				list, err := viewSettings(cmd.Context(), cl)
				if err != nil {
					return err
				}
				warnOfSettings(cmd.ErrOrStderr(), change, list)
				return show(cmd.OutOrStdout(), asJSON, list, func(out io.Writer) error { return configTable(out, list) })
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	flags := cmd.Flags()
	flags.StringArrayVar(&set, "set", nil, "change a setting, given as `NAME=VALUE`; can be repeated")
	flags.StringArrayVar(&change.Unset, "unset", nil, "reset the setting with this `NAME` to its default; can be repeated")
	flags.Uint64Var(&change.Node, "node", 0, "apply the change only to the node with this `id`, for settings that can differ between nodes")
	flags.BoolVar(&change.ValidateOnly, "dry-run", false, "only check whether the cluster would accept the change, and fail if not")
	return cmd
}

func viewSettings(ctx context.Context, cl *client.Client) (list []configView, _ error) {
	settings, err := cl.Settings(ctx)
	for _, s := range settings {
		list = append(list, configView{Name: s.Name, Value: s.Value, Default: s.IsDefault, Node: s.Node})
	}
	return list, err
}

// warnOfSettings names the settings of a change that have no effect.
func warnOfSettings(out io.Writer, change client.SettingsChange, now []configView) {
	isSet := maps.Clone(change.Set)
	for _, s := range now {
		if !s.Default && !slices.Contains(change.Unset, s.Name) {
			isSet[s.Name] = s.Value
		}
	}
	strongest := map[string]string{} // by topic config
	for _, s := range meta.AllSettings(nil) {
		_, asked := change.Set[s.Name]
		_, set := isSet[s.Name]
		switch why := meta.NoEffect(s.Config); {
		case asked && why != "":
			fmt.Fprintf(out, "warning: %s has %s\n", s.Name, why)
		case asked && strongest[s.Config] != "":
			fmt.Fprintf(out, "warning: %s has no effect while %s is set\n", s.Name, strongest[s.Config])
		case set && s.Config != "" && strongest[s.Config] == "":
			strongest[s.Config] = s.Name
		}
	}
}

func settingsHelp() string {
	var own, defaults strings.Builder
	for _, s := range meta.AllSettings(nil) {
		if s.OfGroups {
			continue
		}
		if s.Config == "" {
			fmt.Fprintf(&own, "\n  %s\n      %s", s.Name, strings.ReplaceAll(s.Note, "; ", ";\n      "))
		} else {
			fmt.Fprintf(&defaults, "\n  %-41s%s", s.Name, s.Config)
		}
	}
	return `Show the cluster's settings, or change them with --set and --unset. Settings are what Kafka calls
broker configs, and have the same names. They apply to all nodes, and change without a restart.
` + own.String() + `

Further settings give the default and the range of each numeric config of 'reprise group config'. For
the group config share.X, they are called group.share.X, group.share.min.X and group.share.max.X.

The remaining settings, on the left, are the defaults of the topic configs on the right. A change also
applies to existing topics that do not set the config themselves, so a shorter retention deletes
records. If you set several settings for the same topic config, the first in this list applies.
` + defaults.String()
}
