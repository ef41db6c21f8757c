package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// completionTime limits each request made for shell completion, because the user is waiting.
const completionTime = 500 * time.Millisecond

// listNames fetches the candidates for shell completion from a cluster, such as its topic names.
type listNames func(context.Context, *client.Client) ([]string, error)

// completedArguments maps commands to the functions that complete the arguments of their
// subcommands in a shell. For example, topicsThere completes the name in 'reprise topic delete'.
var completedArguments = map[string]listNames{"topic": topicsThere, "group": groupsThere, "user": usersThere, "transaction": transactionsThere}

// completedFlags maps flags to the functions that complete their values in a shell. completedNodes
// lists the flags of 'reprise cluster' whose values are nodes.
var (
	completedFlags = map[string]listNames{"topic": topicsThere, "group": groupsThere}
	completedNodes = []string{"node", "from", "to"}
)

// topicConfigs are the names of the most important configs of a topic.
var topicConfigs = []string{"cleanup.policy", "max.message.bytes", "min.insync.replicas", "replication.factor", "retention.bytes", "retention.ms", "segment.bytes"}

// addCompletions lets a shell complete names in the arguments of a command and its subcommands.
func addCompletions(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		addCompletions(c)
	}
	if cmd.Flags().Lookup("bootstrap") == nil {
		return
	}
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	if strings.HasSuffix(cmd.Use, " FOLDER") {
		cmd.ValidArgsFunction = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
	}
	takesName := strings.Contains(cmd.Use, " NAME") || strings.HasSuffix(cmd.Use, " [NAME]") || strings.HasSuffix(cmd.Use, " ID")
	if names := completedArguments[cmd.Parent().Name()]; names != nil && cmd.Name() != "create" && takesName {
		cmd.ValidArgsFunction = complete(names, 1)
	}
	completeFlag := func(name string, f cobra.CompletionFunc) {
		if cmd.Flags().Lookup(name) != nil {
			_ = cmd.RegisterFlagCompletionFunc(name, f) // fails for an unknown flag only
		}
	}
	for name, names := range completedFlags {
		completeFlag(name, complete(names, 0))
	}
	if cmd.Parent().Name() == "cluster" {
		for _, name := range completedNodes {
			completeFlag(name, complete(nodesThere, 0))
		}
	}
	configs := topicConfigs
	if cmd.Parent().Name() == "group" {
		configs = nil
		for _, c := range meta.AllGroupConfigs() {
			configs = append(configs, c.Name)
		}
	}
	completeFlag("unset", cobra.FixedCompletions(configs, cobra.ShellCompDirectiveNoFileComp))
	for _, name := range []string{"set", "config"} {
		var pairs []string
		for _, config := range configs {
			pairs = append(pairs, config+"=")
		}
		completeFlag(name, cobra.FixedCompletions(pairs, cobra.ShellCompDirectiveNoFileComp|cobra.ShellCompDirectiveNoSpace))
	}
}

// complete returns a shell completion function that offers names fetched from the cluster. If
// most > 0, the function offers nothing once the command has that many arguments. The function
// prints no errors, because the user is still typing.
func complete(names listNames, most int) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) (list []string, _ cobra.ShellCompDirective) {
		c, err := connectionOf(cmd)
		if err != nil || most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		c.timeout, c.says = completionTime, nil
		_ = c.withClient(cmd.Context(), batch.None, func(cl *client.Client) (err error) {
			list, err = names(cmd.Context(), cl)
			return err
		})
		return list, cobra.ShellCompDirectiveNoFileComp
	}
}

// connectionOf reads the connection settings from a command's flags and environment variables.
func connectionOf(cmd *cobra.Command) (*connection, error) {
	var c connection
	var errs []error
	c.register(&cobra.Command{})
	c.flags.VisitAll(func(own *pflag.Flag) {
		given := cmd.Flags().Lookup(own.Name)
		value := given.Value.String()
		if list, ok := given.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		if given.Changed {
			errs = append(errs, c.flags.Set(own.Name, value))
		}
	})
	return &c, errors.Join(append(errs, cli.TakeVariables(c.flags))...)
}

func topicsThere(ctx context.Context, cl *client.Client) (list []string, err error) {
	m, err := cl.Metadata(ctx)
	for _, t := range m.GetTopics() {
		list = append(list, t.Name)
	}
	return list, err
}

// nodesThere lists the nodes' numbers, each with the node's address as its description.
func nodesThere(ctx context.Context, cl *client.Client) (list []string, err error) {
	m, err := cl.Metadata(ctx)
	for _, n := range m.GetNodes() {
		list = append(list, cobra.CompletionWithDesc(fmt.Sprint(n.Id), n.Address))
	}
	return list, err
}

func groupsThere(ctx context.Context, cl *client.Client) (list []string, err error) {
	groups, err := cl.ListGroups(ctx)
	for _, g := range groups {
		list = append(list, cli.Printable(g.Group))
	}
	return list, err
}

func transactionsThere(ctx context.Context, cl *client.Client) (list []string, err error) {
	transactions, err := cl.ListTransactions(ctx)
	for _, t := range transactions {
		list = append(list, cli.Printable(t.TransactionalId))
	}
	return list, err
}

func usersThere(ctx context.Context, cl *client.Client) (list []string, err error) {
	users, err := cl.DescribeUsers(ctx)
	for _, u := range users {
		list = append(list, u.Name)
	}
	return list, err
}
