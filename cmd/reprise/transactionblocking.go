package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// blockerView is the oldest open transaction of a partition. Its JSON is for scripts.
type blockerView struct {
	Partition    int32 `json:"partition"`
	StableOffset int64 `json:"stable_offset"`
	// Open counts the partition's open transactions.
	Open     int   `json:"open"`
	Producer int64 `json:"producer"`
	// Transaction is null if the coordinators do not name it to this user.
	Transaction *transactionView `json:"transaction"`
}

func newTransactionBlocking() *cobra.Command {
	var c connection
	var asJSON bool
	var topic string
	cmd := &cobra.Command{
		Use:   "blocking --topic T",
		Short: "Find the open transactions that block a topic's consumers",
		Long: `Show the oldest open transaction in each partition of a topic. Use this when consumers with
read_committed make no progress. They cannot read past the first record of an open transaction, which
is at the partition's last stable offset. To end such a transaction, use 'reprise transaction abort'.`,
		Example: `  reprise transaction blocking --topic orders`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if topic == "" {
				return cli.Usagef("transaction blocking needs --topic")
			}
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				list, err := findBlockers(cmd.Context(), cl, topic)
				if err != nil && len(list) == 0 {
					return err
				}
				// During an incident a part of the answer is better than none.
				err = errors.Join(err, nameBlockers(cmd.Context(), cl, list))
				return errors.Join(err, show(cmd.OutOrStdout(), asJSON, list, func(out io.Writer) error { return blockerTable(out, list) }))
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	cmd.Flags().StringVar(&topic, "topic", "", "`name` of the topic")
	return cmd
}

// findBlockers asks all partitions of a topic. It returns what it has found, and the first error.
func findBlockers(ctx context.Context, cl *client.Client, topic string) ([]blockerView, error) {
	m, err := cl.Metadata(ctx, topic)
	if err != nil {
		return nil, err
	}
	count := len(m.Topics[0].Partitions)
	list, errs := make([]blockerView, count), make([]error, count)
	var wg sync.WaitGroup
	asking := make(chan struct{}, maxAsked)
	for i := range list {
		asking <- struct{}{}
		wg.Go(func() {
			list[i], errs[i] = findBlocker(ctx, cl, topic, int32(i))
			<-asking
		})
	}
	wg.Wait()
	return slices.DeleteFunc(list, func(v blockerView) bool { return v.Open == 0 }), cmp.Or(errs...)
}

// maxProducers is the most that a partition describes. That includes all with an open transaction.
const maxProducers = 10_000

func findBlocker(ctx context.Context, cl *client.Client, topic string, partition int32) (blockerView, error) {
	v := blockerView{Partition: partition}
	producers, _, err := cl.DescribeProducers(ctx, topic, partition, maxProducers)
	for _, p := range producers {
		if p.TransactionStart == nil {
			continue
		}
		if v.Open++; v.Open == 1 || *p.TransactionStart < v.StableOffset {
			v.StableOffset, v.Producer = *p.TransactionStart, p.ProducerId
		}
	}
	return v, err
}

// nameBlockers asks the coordinators for the transactions, because partitions know only producer ids.
func nameBlockers(ctx context.Context, cl *client.Client, list []blockerView) error {
	transactions, err := cl.ListTransactions(ctx)
	byProducer := make(map[int64]*transactionView)
	for _, t := range transactions {
		byProducer[t.ProducerId] = new(viewTransaction(t))
	}
	for i := range list {
		list[i].Transaction = byProducer[list[i].Producer]
	}
	return err
}

func blockerTable(out io.Writer, list []blockerView) error {
	table := newTable(out, "PARTITION", "STABLE OFFSET", "OPEN", "PRODUCER", "TRANSACTIONAL ID", "STATE", "AGE")
	for _, v := range list {
		t := cmp.Or(v.Transaction, &transactionView{ID: "?", State: "?"})
		table.row(v.Partition, v.StableOffset, v.Open, v.Producer, t.ID, t.State, durationOrDash(t.AgeMS))
	}
	return table.Flush()
}
