package main

import (
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

func newQuota() *cobra.Command {
	cmd := cli.Group("quota", "Limit how fast clients may produce and fetch", newQuotaSet(), newQuotaDelete(), newQuotaList())
	cmd.Long = `Manage quotas, which limit how many bytes a second clients may produce to each node or fetch from it.
They are Kafka's quotas producer_byte_rate and consumer_byte_rate.`
	return cmd
}

// registerEntity adds the flags that say whom a quota is for. --user and --client-id name the command itself.
func registerEntity(cmd *cobra.Command, q *client.Quota) {
	flags := cmd.Flags()
	flags.StringVar(&q.User, "for-user", "", "select the quota of the user with this `name`")
	flags.BoolVar(&q.DefaultUser, "default-user", false, "select the default quota, which applies to each user without a quota of its own")
	flags.StringVar(&q.ClientId, "for-client-id", "", "select the quota of the clients with this client `id`")
	flags.BoolVar(&q.DefaultClientId, "default-client-id", false, "select the default quota, which applies to each client id without a quota of its own")
}

func (c *connection) alterQuota(cmd *cobra.Command, done string, q *client.Quota) error {
	switch given := cmd.Flags().Changed; {
	case given("for-user") && (q.User == "" || q.DefaultUser):
		return cli.Usagef("--for-user needs a name, and excludes --default-user")
	case given("for-client-id") && (q.ClientId == "" || q.DefaultClientId):
		return cli.Usagef("--for-client-id needs an id, and excludes --default-client-id")
	case q.User+q.ClientId == "" && !q.DefaultUser && !q.DefaultClientId:
		return cli.Usagef("say whom the quota is for: give --for-user, --default-user, --for-client-id or --default-client-id")
	}
	return c.change(cmd, done, func(cl *client.Client) error { return cl.AlterQuotas(cmd.Context(), q) })
}

func newQuotaSet() *cobra.Command {
	var c connection
	var q client.Quota
	var produce, fetch int64
	cmd := &cobra.Command{
		Use:   "set",
		Short: "Set the byte rates of a user or client id",
		Long: `Limit how many bytes a second some clients may produce to each node, or fetch from each node. Clients
that exceed the quota are slowed down. Use a quota to keep one application from starving the others.

A quota is for a user, for a client id, or for a combination of both. All connections of that user or
id share the rate. Note that --user and --client-id select no quota: they identify this command itself.`,
		Example: `  # Let alice produce 10 MB a second to each node.
  reprise quota set --for-user alice --producer-byte-rate 10000000

  # Let each client id without a quota of its own fetch 50 MB a second from each node.
  reprise quota set --default-client-id --consumer-byte-rate 50000000`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("producer-byte-rate") {
				q.ProducerByteRate = &produce
			}
			if cmd.Flags().Changed("consumer-byte-rate") {
				q.ConsumerByteRate = &fetch
			}
			if q.ProducerByteRate == nil && q.ConsumerByteRate == nil || min(produce, fetch) < 0 {
				return cli.Usagef("give --producer-byte-rate, --consumer-byte-rate or both, in bytes a second from 0 up")
			}
			return c.alterQuota(cmd, "set the quota", &q)
		},
	}
	c.register(cmd)
	registerEntity(cmd, &q)
	cmd.Flags().Int64Var(&produce, "producer-byte-rate", 0, "`bytes` a second that the clients may produce to each node; 0 removes the limit")
	cmd.Flags().Int64Var(&fetch, "consumer-byte-rate", 0, "`bytes` a second that the clients may fetch from each node; 0 removes the limit")
	return cmd
}

func newQuotaDelete() *cobra.Command {
	var c connection
	q := &client.Quota{ProducerByteRate: new(int64(0)), ConsumerByteRate: new(int64(0))}
	cmd := &cobra.Command{
		Use:   "delete",
		Short: "Delete a quota",
		Long: `Delete a quota, with both its producer rate and its consumer rate. Select the quota with the same
flags with which you set it. To remove only one rate, set that rate to 0 with 'reprise quota set'.`,
		Example: `  reprise quota delete --for-user alice`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.alterQuota(cmd, "deleted any such quota", q)
		},
	}
	c.register(cmd)
	registerEntity(cmd, q)
	return cmd
}

func newQuotaList() *cobra.Command {
	var c connection
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the quotas",
		Long:    `List all quotas, each with its user, its client id, and its rates in bytes a second.`,
		Example: `  reprise quota list`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				list, err := cl.DescribeQuotas(cmd.Context())
				if err != nil {
					return err
				}
				return show(cmd.OutOrStdout(), asJSON, append([]*client.Quota{}, list...), func(out io.Writer) error { return printQuotas(out, list) })
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	return cmd
}

func printQuotas(out io.Writer, list []*client.Quota) error {
	table := newTable(out, "USER", "CLIENT ID", "PRODUCER BYTE RATE", "CONSUMER BYTE RATE")
	for _, q := range list {
		table.row(quotaName(q.User, q.DefaultUser), quotaName(q.ClientId, q.DefaultClientId),
			quotaRate(q.ProducerByteRate), quotaRate(q.ConsumerByteRate))
	}
	return table.Flush()
}

func quotaName(name string, isDefault bool) any {
	switch {
	case isDefault:
		return "default"
	case name == "":
		return "-"
	}
	return quoted(name)
}

func quotaRate(rate *int64) string {
	if rate == nil {
		return "-"
	}
	return strconv.FormatInt(*rate, 10)
}
