package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// maxUnderWay is the maximum number of unacknowledged records from standard input.
const maxUnderWay = 4096

type produceFlags struct {
	connection
	topic, key, acks, compression, format string
	null                                  string
	tombstone                             bool
	headers                               []string
	partition                             int32
	transaction                           client.TransactorOptions
	encoding                              encoding
}

const produceHelp = `Write records to a topic, like kafka-console-producer.sh. The command writes VALUE as one record.
Without VALUE, it writes one record for each line of standard input. It waits until a majority of the
replicas have written each record with fsync. With --acks none, it does not wait, so you do not learn
whether the records were stored.

By default, a whole line is the record's value. To read more from each line, give --format a template
with %k for the key, %v for the value, %h for the headers and %T for the timestamp in milliseconds.
--format json reads what 'reprise consume --format json' prints.

With --schema, each value is JSON, and is encoded as Avro, Protobuf or JSON Schema in the wire format of
Confluent's serializers. A value that does not fit the schema exactly is an invalid line.

A tombstone is a record with a null value, which deletes its key from a compacted topic. Write
tombstones with --tombstone or --null.

During an outage, records wait and keep their order, but they fail after --timeout. Records that are
throttled by a quota wait as long as it takes.

With --transactional-id, the whole input is one transaction, so consumers of committed records see
all of it or nothing. An invalid line, a failed record or a signal aborts the transaction.`

func newProduce() *cobra.Command {
	var f produceFlags
	cmd := &cobra.Command{
		Use:   "produce --topic T [VALUE]",
		Short: "Write records to a topic",
		Long:  produceHelp,
		Example: `  reprise produce --topic orders --key customer-7 hello

  # Delete the key pear from a compacted topic.
  reprise produce --topic prices --key pear --tombstone

  # Read a key and a value from each line, with a tab between them.
  printf 'customer-7\thello\n' | reprise produce --topic orders --format '%k\t%v'

  # Register an Avro schema as orders-value, and encode a value with it.
  reprise produce --topic orders --schema order.avsc '{"id": 1, "item": "pear"}'

  # Copy the records of one topic to another.
  reprise consume --topic orders --until-end --format json | reprise produce --topic copy --format json`,
		Args: cli.Arguments(0, 1, "at most one value"),
		RunE: func(cmd *cobra.Command, args []string) error {
			mode, compression, err := f.check()
			if err = cmp.Or(err, f.checkTransaction(cmd.Flags().Changed), f.checkTombstone(cmd, args), f.encoding.check(f.topic, f.format)); err != nil {
				return err
			}
			if f.tombstone {
				args = []string{""} // one record, instead of standard input
			}
			input, err := f.input()
			if err != nil {
				return err
			}
			says := cmd.ErrOrStderr()
			if len(args) == 0 {
				f.says = nil // produceLines reports outages itself
			}
			err = f.withClient(cmd.Context(), compression, func(cl *client.Client) error {
				if err := f.encoding.start(cmd.Context(), &f.connection, cl, f.topic); err != nil {
					return err
				}
				p := producer{produceFlags: f, input: input, client: cl, mode: mode, outage: outage{says: says, lacks: f.describeMissing}}
				if f.transaction.ID != "" {
					return p.produceTransaction(cmd, args)
				}
				if len(args) == 1 {
					return p.produceOne(cmd.Context(), args[0], cmd.OutOrStdout())
				}
				defer closeAfter(cmd.Context(), cl, f.timeout+time.Second)()
				return p.produceLines(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
			})
			if err == nil {
				f.says = cmd.ErrOrStderr
				f.reportChange("produced to " + f.topic)
			}
			return err
		},
	}
	f.encoding.register(cmd)
	f.register(cmd)
	f.registerRecords(cmd)
	return cmd
}

func (f *produceFlags) registerRecords(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.topic, "topic", "", "`name` of the topic")
	flags.Int32Var(&f.partition, "partition", client.AnyPartition, "`number` of the partition; -1 chooses it by the record's key, or any partition without a key")
	flags.StringVar(&f.key, "key", "", "`key` to give every record")
	flags.StringArrayVar(&f.headers, "header", nil, "header to add to every record, as `NAME=VALUE`; can be repeated")
	flags.StringVar(&f.format, "format", "%v", "`template` for reading a record from each line, or json")
	flags.BoolVar(&f.tombstone, "tombstone", false, "write a single tombstone for --key")
	flags.StringVar(&f.null, "null", "", "write a tombstone for each record whose value is this `TEXT`")
	flags.StringVar(&f.acks, "acks", "all", "acknowledgement `mode`: all waits for a majority of the replicas, and none does not wait")
	flags.StringVar(&f.compression, "compression", "none", "compression `codec`: none, gzip, snappy, lz4 or zstd")
	flags.StringVar(&f.transaction.ID, "transactional-id", "", "write all records in one transaction with this transactional `ID`, which fences any earlier producer with that id")
	flags.DurationVar(&f.transaction.Timeout, "transaction-timeout", time.Minute, "how long the transaction may take from its first record to its commit; at most the cluster's transaction.max.timeout.ms")
}

func (f *produceFlags) checkTombstone(cmd *cobra.Command, args []string) error {
	if f.tombstone && (f.key == "" || len(args) > 0 || cmd.Flags().Changed("format")) {
		return cli.Usagef("--tombstone needs --key, and takes no value or --format; for tombstones in lines of input, use --null")
	}
	return nil
}

func (f *produceFlags) check() (client.Mode, batch.Compression, error) {
	modes := map[string]client.Mode{"all": client.Idempotent, "none": client.Unacknowledged}
	mode, ok := modes[f.acks]
	if !ok {
		return 0, 0, cli.Usagef("--acks %q is neither all nor none", f.acks)
	}
	if f.topic == "" {
		return 0, 0, cli.Usagef("produce needs --topic")
	}
	if err := checkNull(f.null, f.format); err != nil {
		return 0, 0, err
	}
	for _, c := range []batch.Compression{batch.None, batch.Gzip, batch.Snappy, batch.LZ4, batch.Zstd} {
		if c.String() == f.compression {
			return mode, c, nil
		}
	}
	return 0, 0, cli.Usagef("--compression %q is none of none, gzip, snappy, lz4, zstd", f.compression)
}

type producer struct {
	produceFlags
	input  input
	client *client.Client
	mode   client.Mode
	outage outage
}

func (p *producer) produceOne(ctx context.Context, value string, out io.Writer) error {
	record, err := p.input.Parse([]byte(value))
	if err != nil {
		return cli.Usagef("%q: %v", value, err)
	}
	offset, err := p.client.ProduceMode(ctx, p.mode, p.topic, p.partition, record)
	if err != nil {
		return err
	}
	if p.mode == client.Idempotent {
		fmt.Fprintf(out, "offset %d\n", offset)
	}
	return nil
}

// produceLines produces each line as a record, without waiting for earlier acknowledgements. It
// stops reading when ctx ends, or after an error that the next records would get, too. Then it
// waits for the records in flight, at most for the client's timeout.
func (p *producer) produceLines(ctx context.Context, in io.Reader, out io.Writer) error {
	reading, stop := context.WithCancel(ctx)
	defer stop()
	underWay := make(chan *client.Produced, maxUnderWay)
	var t tally
	var wg sync.WaitGroup
	wg.Go(func() {
		for produced := range underWay {
			err := p.await(context.WithoutCancel(ctx), produced)
			if t.count(err); failsAgain(err) {
				stop()
			}
		}
	})
	var unreadable error
	for line := range p.input.read(reading, in) {
		if unreadable = line.err; unreadable == nil {
			underWay <- p.send(reading, line.record)
		}
	}
	stopped := reading.Err() != nil
	close(underWay)
	wg.Wait()
	if p.mode == client.Idempotent {
		fmt.Fprintf(out, "%d records acknowledged\n", t.acked)
	} else {
		fmt.Fprintf(out, "%d records sent\n", t.acked)
	}
	switch {
	case t.failed > 0 && stopped:
		return fmt.Errorf("%d of %d records were not acknowledged, and no more were sent; the first: %w", t.failed, t.acked+t.failed, t.first)
	case t.failed > 0:
		return fmt.Errorf("%d of %d records were not acknowledged, the first: %w", t.failed, t.acked+t.failed, t.first)
	case unreadable != nil:
		return fmt.Errorf("standard input, %w; no more were sent", unreadable)
	case stopped:
		return errors.New("stopped before the end of standard input; what else it has was not sent")
	}
	return nil
}

// closeAfter gives up a client's records some time after ctx has ended, because under a quota they do not
// time out. The result stops watching ctx.
func closeAfter(ctx context.Context, cl *client.Client, wait time.Duration) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		time.AfterFunc(wait, func() { _ = cl.Close(ctx) }) // each record reports its own error
	})
}

// send hands a record to the client. Canceling ctx aborts only a ProduceAsync that is still
// blocked. Once that call has returned, the record is detached from ctx and stays in flight.
func (p *producer) send(ctx context.Context, record client.Record) *client.Produced {
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	begun := context.AfterFunc(ctx, cancel)
	defer begun()
	return p.client.ProduceAsync(own, p.mode, p.topic, p.partition, record)
}

// longWait is how long a record may stay unacknowledged before the user is told of an outage. It is
// longer than a leader election, so that elections are not reported.
const longWait = 3 * time.Second

// await waits for the outcome of a record, and reports an outage if that takes long.
func (p *producer) await(ctx context.Context, produced *client.Produced) error {
	begun, said := time.Now(), make(chan struct{})
	late := time.AfterFunc(longWait, func() {
		defer close(said)
		p.outage.begin(ctx, begun, errors.New("no record is acknowledged"))
	})
	_, err := produced.Wait(ctx)
	if !late.Stop() {
		<-said
	}
	if err == nil {
		p.outage.end()
	}
	return err
}

// tally counts the outcomes of records.
type tally struct {
	acked, failed int
	first         error // the first failure
}

func (t *tally) count(err error) {
	switch {
	case err == nil:
		t.acked++
	case errors.Is(err, context.Canceled):
		// The line was read after the command had stopped sending, so it was not sent.
	default:
		if t.failed++; t.first == nil {
			t.first = err
		}
	}
}

// failsAgain reports whether the next records would fail with the same error. This is true for all
// errors except "too large", which is about one record.
func failsAgain(err error) bool {
	return err != nil && !errors.Is(err, &client.Error{Code: api.Code_BATCH_TOO_LARGE})
}
