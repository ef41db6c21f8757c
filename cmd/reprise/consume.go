package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

type consumeFlags struct {
	connection
	topic, group, from, fromTime, format, null string
	partition                                  int32
	max                                        int64
	untilEnd                                   bool
	decoding                                   decoding
}

func newConsume() *cobra.Command {
	var f consumeFlags
	cmd := &cobra.Command{
		Use:   "consume --topic T",
		Short: "Print the records of a topic",
		Long: `Print the records of a topic, like kafka-console-consumer.sh. By default, the command prints only new
records, and waits for more until you stop it. With --until-end, it prints the records that exist now
and exits; it then begins at the earliest record, unless you give --from or --from-time.

The records of each partition come in order. Records of a transaction are printed only once the
transaction has committed. Transactions and compaction leave gaps in the offsets.

With --group, the command joins a consumer group, shares the partitions with the other members, and
continues at the group's committed offsets. --from then applies only to partitions in which the group
has committed no offset.

--format is either the word json, or a template with these placeholders, and with \n and \t:

  %v  value     %k  key         %h  headers
  %o  offset    %p  partition   %t  topic     %T  timestamp in milliseconds

A tombstone's value is null in JSON. With a template it is empty, unless you give --null.

With --decode, values from Confluent's serializers are printed as JSON that 'reprise produce' can
encode again. The schemas come from the schema registry.`,
		Example: `  # Print the last ten records of each partition, and wait for more.
  reprise consume --topic orders --from -10

  # Print all records with their partitions, offsets and keys, and exit.
  reprise consume --topic orders --until-end --format '%p/%o %k=%v\n' --null DELETED

  # Print Avro, Protobuf or JSON Schema values as JSON.
  reprise consume --topic orders --until-end --decode`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cmp.Or(checkNull(f.null, f.format), f.decoding.check()); err != nil {
				return err
			}
			if cmd.Flags().Changed("group") {
				reset, err := f.checkGroup(cmd.Flags().Changed)
				if err != nil {
					return err
				}
				cli.OutliveReaders() // the member must leave its group before the program ends
				return f.withDecoding(cmd, func(cl *client.Client) error {
					return f.consumeGroup(cli.WhileRead(cmd), cl, reset, cmd.OutOrStdout(), cmd.ErrOrStderr())
				})
			}
			options, err := f.check(cmd.Flags().Changed("from"))
			if err != nil {
				return err
			}
			if !f.untilEnd {
				f.attempt = min(f.timeout, attemptTime)
			}
			return f.withDecoding(cmd, func(cl *client.Client) error {
				return f.consume(cli.WhileRead(cmd), cl, options, cmd.OutOrStdout(), cmd.ErrOrStderr())
			})
		},
	}
	f.decoding.register(cmd)
	f.register(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.topic, "topic", "", "`name` of the topic")
	flags.StringVar(&f.group, "group", "", "read as a member of the consumer group with this `name`")
	flags.Int32Var(&f.partition, "partition", -1, "`number` of the only partition to read; -1 reads all partitions")
	flags.StringVar(&f.from, "from", "latest", "`WHERE` to begin: earliest, latest, an offset, or -N for the last N offsets of each partition")
	flags.StringVar(&f.fromTime, "from-time", "", "begin at this `TIME`, given as 2026-01-31T15:04:05Z, as milliseconds since 1970, or as an age such as 90m")
	flags.BoolVar(&f.untilEnd, "until-end", false, "exit at the current end of the topic; if compaction meanwhile removes unread records, read on to the records that replace them")
	flags.Int64Var(&f.max, "max", 0, "exit after this `number` of records; 0 means unlimited")
	flags.StringVar(&f.format, "format", `%v\n`, "`template` for printing each record, or json")
	flags.StringVar(&f.null, "null", "", "print this `TEXT` as the value of a tombstone")
	return cmd
}

// check validates the flags, and converts them to options for the client.
func (f *consumeFlags) check(fromGiven bool) (o client.ReadOptions, err error) {
	if f.topic == "" {
		return o, cli.Usagef("consume needs --topic")
	}
	if f.max < 0 {
		return o, cli.Usagef("--max %d: it must not be negative", f.max)
	}
	o.UntilEnd = f.untilEnd
	if f.partition >= 0 {
		o.Partitions = []int32{f.partition}
	}
	switch {
	case f.fromTime != "" && fromGiven:
		return o, cli.Usagef("--from and --from-time both say where to begin; give one")
	case f.fromTime != "":
		at, err := parseTime("from-time", f.fromTime, time.Now())
		o.Since = time.UnixMilli(at)
		return o, err
	case f.from == "earliest", f.untilEnd && !fromGiven:
		o.From = client.Earliest
		return o, nil
	case f.from == "latest":
		o.From = client.Latest
		return o, nil
	}
	n, err := strconv.ParseInt(f.from, 10, 64)
	if err != nil {
		return o, cli.Usagef("--from %q is none of earliest, latest, an offset, or -N for the last N records", f.from)
	}
	if n < 0 {
		o.Last = -max(n, -math.MaxInt64) // math.MinInt64 has no positive counterpart
	}
	o.From = max(n, 0)
	return o, nil
}

// parseTime parses the time in a flag: RFC 3339, milliseconds since 1970, or how long ago it was.
func parseTime(flag, text string, now time.Time) (int64, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return now.Add(-d).UnixMilli(), nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return 0, cli.Usagef("--%s %q is no time; give one like 2026-01-31T15:04:05Z, milliseconds since 1970, or a duration ago like 90m", flag, text)
	}
	return t.UnixMilli(), nil
}

// attemptTime is how long the command waits for one answer. The user learns of an outage only after
// this time. Until then, an outage looks as if there were no new records.
const attemptTime = 10 * time.Second

// consume prints records until it has printed --max records, or has reached the end (--until-end).
func (f *consumeFlags) consume(ctx context.Context, cl *client.Client, options client.ReadOptions, out, says io.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	partitions, err := f.findPartitions(ctx, cl)
	if err != nil {
		return err
	}
	p := f.newPrinter(out, stop)
	if options.From == client.Latest && cli.IsTerminal(says) {
		fmt.Fprintf(says, "waiting for new records; '--from earliest' prints those that are there, too\n")
	}
	w := &watcher{client: cl, topic: f.topic, partitions: partitions, attempt: f.attempt, outage: outage{says: says, lacks: f.describeMissing}}
	for r, err := range cl.Read(ctx, f.topic, options) {
		switch {
		case ctx.Err() != nil:
			return printingResult(ctx, nil)
		case err == nil:
			err = p.print(r)
		case !isPermanent(err) && !options.UntilEnd:
			w.await(ctx, err)
			err = nil
		}
		if err != nil {
			return printingResult(ctx, err)
		}
	}
	return printingResult(ctx, nil)
}

// findPartitions returns the partitions to read. It waits at most --timeout for the metadata.
func (f *consumeFlags) findPartitions(ctx context.Context, cl *client.Client) ([]int32, error) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	m, err := cl.Metadata(ctx, f.topic)
	if err != nil || f.partition >= 0 {
		return []int32{f.partition}, err
	}
	var all []int32
	for _, p := range m.Topics[0].Partitions {
		all = append(all, p.Partition)
	}
	return all, nil
}

// watcher finds out when an outage is over, even if there are no new records.
type watcher struct {
	client     *client.Client
	topic      string
	partitions []int32
	attempt    time.Duration // how long a request may take
	outage     outage
	isWaiting  atomic.Bool
}

// await tells the user that an outage has begun. It then polls in the background until all
// partitions answer, and tells the user that the outage is over.
func (w *watcher) await(ctx context.Context, err error) {
	if w.isWaiting.Swap(true) {
		return
	}
	go func() {
		defer w.isWaiting.Store(false)
		w.outage.begin(ctx, time.Now().Add(-w.attempt), err)
		for _, p := range w.partitions {
			for err := err; err != nil && !isPermanent(err) && ctx.Err() == nil; {
				_, err = w.client.ListOffsets(ctx, w.topic, p, api.OffsetSpec_LATEST)
			}
		}
		if ctx.Err() == nil {
			w.outage.end()
		}
	}()
}
