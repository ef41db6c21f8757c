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
		Use: "config", Short: "Show or change the cluster's settings", Args: cli.NoArguments,
		Long: settingsHelp(),
		Example: `  reprise cluster config
  reprise cluster config --set log.retention.hours=168 --set num.partitions=6
  reprise cluster config --unset log.retention.hours`,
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
	flags.StringArrayVar(&set, "set", nil, "a setting to set, as NAME=VALUE; may be given several times")
	flags.StringArrayVar(&change.Unset, "unset", nil, "a setting to put back to its default; may be given several times")
	flags.Uint64Var(&change.Node, "node", 0, "change the values of this node only, where a setting allows that")
	flags.BoolVar(&change.ValidateOnly, "dry-run", false, "change nothing; fail if what is asked for would be refused")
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
			fmt.Fprintf(&defaults, "\n  %-38s%s", s.Name, s.Config)
		}
	}
	return "Show the settings of the cluster, after changing those that --set and --unset name:" + own.String() + `

Each number in 'reprise group config', such as share.X, has the default group.share.X, and the
bounds group.share.min.X and group.share.max.X.

The others are defaults of topic configs. They also reach existing topics that do not set the
config, so a shorter retention deletes records. Of several that are set, the first counts.` + defaults.String()
}
