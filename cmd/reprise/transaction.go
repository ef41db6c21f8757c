package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

func newTransaction() *cobra.Command {
	cmd := cli.Group("transaction", "List, describe and abort transactions",
		newTransactionList(), newTransactionDescribe(), newTransactionBlocking(), newTransactionAbort())
	cmd.Long = `Inspect and abort transactions, as kafka-transactions.sh does. If consumers with read_committed are
stuck, begin with 'reprise transaction blocking', which finds the transaction that they wait for.`
	return cmd
}

// transactionView is a transactional id with its latest transaction. Its JSON is for scripts.
type transactionView struct {
	ID        string `json:"transactional_id"`
	State     string `json:"state"`
	Number    uint64 `json:"number"`
	Producer  int64  `json:"producer"`
	Epoch     int32  `json:"epoch"`
	TimeoutMS int64  `json:"timeout_ms"`
	// AgeMS is null unless a transaction is open or ending.
	AgeMS *int64 `json:"age_ms"`
	// Partitions lists the participants, such as "orders/3". A list of ids leaves them out.
	Partitions []string `json:"partitions,omitempty"`
}

// ongoing is the state of a transaction that is open, and neither commits nor aborts yet.
const ongoing = "Ongoing"

func viewTransaction(t *client.TransactionInfo) transactionView {
	v := transactionView{
		ID: t.TransactionalId, State: t.State, Number: t.Number, Producer: t.ProducerId, Epoch: t.Epoch,
		TimeoutMS: int64(t.TimeoutMs), Partitions: partitionList(t.Partitions, nil),
	}
	if t.State == ongoing || strings.HasPrefix(t.State, "Prepare") {
		v.AgeMS = &t.AgeMs
	}
	return v
}

func transactionTable(out io.Writer, list ...transactionView) error {
	table := newTable(out, "TRANSACTIONAL ID", "STATE", "NUMBER", "AGE", "TIMEOUT", "PRODUCER", "EPOCH")
	for _, v := range list {
		table.row(v.ID, v.State, v.Number, durationOrDash(v.AgeMS), durationOrDash(&v.TimeoutMS), v.Producer, v.Epoch)
	}
	return table.Flush()
}

func durationOrDash(ms *int64) string {
	if ms == nil {
		return "-"
	}
	return (time.Duration(*ms) * time.Millisecond).String()
}

func newTransactionList() *cobra.Command {
	var c connection
	var asJSON, onlyOpen bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the transactional ids, each with its latest transaction",
		Long: `List the transactional ids. For each id, show the state, number, age and timeout of its latest
transaction, and its producer's id and epoch.`,
		Example: `  reprise transaction list
  reprise transaction list --open`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				list, err := cl.ListTransactions(cmd.Context())
				if err != nil {
					return err
				}
				views := []transactionView{}
				for _, t := range list {
					if v := viewTransaction(t); !onlyOpen || v.AgeMS != nil {
						views = append(views, v)
					}
				}
				return show(cmd.OutOrStdout(), asJSON, views, func(out io.Writer) error { return transactionTable(out, views...) })
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	cmd.Flags().BoolVar(&onlyOpen, "open", false, "list only the ids whose transaction has not completed")
	return cmd
}

func newTransactionDescribe() *cobra.Command {
	var c connection
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "describe ID",
		Short: "Show the latest transaction of a transactional id, and its partitions",
		Long: `Show the state of the latest transaction of a transactional id, and the partitions that take part in
that transaction. 'reprise transaction list' shows the ids.`,
		Example: `  reprise transaction describe billing-1`,
		Args:    cli.Arguments(1, 1, "a transactional id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				t, err := cl.DescribeTransaction(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				v := viewTransaction(t)
				return show(cmd.OutOrStdout(), asJSON, v, v.table)
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	return cmd
}

func (v transactionView) table(out io.Writer) error {
	err := transactionTable(out, v)
	if len(v.Partitions) > 0 {
		fmt.Fprintln(out, "partitions:", strings.Join(v.Partitions, " "))
	}
	return err
}

func newTransactionAbort() *cobra.Command {
	var c connection
	var asJSON bool
	var number uint64
	cmd := &cobra.Command{
		Use:   "abort ID",
		Short: "Abort the open transaction of a transactional id",
		Long: `Abort the open transaction of a transactional id, and print the transaction. Use this when a hung
producer blocks consumers, and you do not want to wait for the transaction's timeout. The effect is
the same as that of the timeout, so the producer may begin another transaction afterwards. You cannot
abort a transaction once its commit has been decided.`,
		Example: `  reprise transaction abort billing-1

  # Abort only transaction 1, and not a later one that the producer has begun meanwhile.
  reprise transaction abort billing-1 --number 1`,
		Args: cli.Arguments(1, 1, "a transactional id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.change(cmd, fmt.Sprintf("aborted the transaction of %q", args[0]), func(cl *client.Client) error {
				t, err := cl.DescribeTransaction(cmd.Context(), args[0])
				switch {
				case err != nil:
					return err
				case t.State != ongoing || cmd.Flags().Changed("number") && number != t.Number:
					return fmt.Errorf("nothing was aborted: the latest transaction of %q has the number %d and the state %s", args[0], t.Number, t.State)
				}
				if err := c.confirm(cmd, fmt.Sprintf("abort transaction %d of %q", t.Number, args[0])); err != nil {
					return err
				}
				if err := cl.AbortTransaction(cmd.Context(), args[0], t.Number); err != nil {
					return err
				}
				v := viewTransaction(t)
				v.State = "CompleteAbort"
				return show(cmd.OutOrStdout(), asJSON, v, v.table)
			})
		},
	}
	c.register(cmd)
	c.registerYes(cmd)
	registerJSON(cmd, &asJSON)
	cmd.Flags().Uint64Var(&number, "number", 0, "abort the transaction only if it has this `number`, as shown by 'transaction list'")
	return cmd
}
