package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

func newProducer() *cobra.Command {
	cmd := cli.Group("producer", "Inspect the idempotent producers of a partition", newProducerDescribe())
	cmd.Long = `Inspect the idempotent producers that have written to a partition. To write records, use
'reprise produce' instead.`
	return cmd
}

// producersView is the output of 'producer describe'. Its JSON is for scripts.
type producersView struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Known is the number of producers that the partition knows. Producers lists only the most
	// recently used ones.
	Known     int            `json:"known"`
	Producers []producerView `json:"producers"`
}

type producerView struct {
	Producer     int64 `json:"producer"`
	Epoch        int32 `json:"epoch"`
	LastSequence int32 `json:"last_sequence"`
	LastOffset   int64 `json:"last_offset"`
	IdleMS       int64 `json:"idle_ms"`
	// TransactionStart is the first offset of the producer's open transaction, if it has one.
	TransactionStart *int64 `json:"transaction_start,omitempty"`
}

func newProducerDescribe() *cobra.Command {
	var c connection
	var topic string
	var partition, most int32
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "describe --topic T --partition P",
		Short: "Show the idempotent producers that a partition remembers",
		Long: `Show the idempotent producers that a partition remembers, the most recently active first. For each
producer, you see its epoch, and the sequence number and offset of its last record. This helps you to
investigate duplicates and sequence errors.

The idle time is measured by the partition's log, in which a pause between two writes counts as a
minute at most. So in a quiet partition, the idle time is shorter than the real time. The partition
forgets a producer whose idle time reaches a day.`,
		Example: `  reprise producer describe --topic orders --partition 0`,
		Args:    cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if topic == "" || !cmd.Flags().Changed("partition") {
				return cli.Usagef("producer describe needs --topic and --partition")
			}
			if most < 1 {
				return cli.Usagef("--max %d: it must be 1 at least", most)
			}
			return c.withClient(cmd.Context(), batch.None, func(cl *client.Client) error {
				list, known, err := cl.DescribeProducers(cmd.Context(), topic, partition, most)
				if err != nil {
					return err
				}
				v := producersView{Topic: topic, Partition: partition, Known: known, Producers: []producerView{}}
				for _, p := range list {
					v.Producers = append(v.Producers, producerView{p.ProducerId, p.Epoch, p.LastSequence, p.LastOffset, p.IdleMs, p.TransactionStart})
				}
				return show(cmd.OutOrStdout(), asJSON, v, v.table)
			})
		},
	}
	c.register(cmd)
	registerJSON(cmd, &asJSON)
	flags := cmd.Flags()
	flags.StringVar(&topic, "topic", "", "`name` of the topic")
	flags.Int32Var(&partition, "partition", 0, "`number` of the partition")
	flags.Int32Var(&most, "max", 1000, "largest `number` of producers to show, up to 10000")
	return cmd
}

func (v *producersView) table(out io.Writer) error {
	table := newTable(out, "PRODUCER", "EPOCH", "LAST SEQUENCE", "LAST OFFSET", "IDLE")
	for _, p := range v.Producers {
		table.row(p.Producer, p.Epoch, p.LastSequence, p.LastOffset, time.Duration(p.IdleMS)*time.Millisecond)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if more := v.Known - len(v.Producers); more > 0 {
		fmt.Fprintf(out, "and %d more, which were used before these\n", more)
	}
	return nil
}
