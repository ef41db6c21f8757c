package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/bare"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/security"
)

// maxPipeline is the largest value of --pipeline. More would have no effect, because the client
// itself allows fewer records in flight.
const maxPipeline = 1 << 16

type benchFlags struct {
	connection
	dev        bool
	nodes      int
	data       string
	size       int
	partitions int32
	callers    []int
	pipeline   int
	each       time.Duration
}

func newBench() *cobra.Command {
	var f benchFlags
	cmd := &cobra.Command{
		Use:   "bench [--dev]",
		Short: "Measure the throughput and latency of producing",
		Long: `Measure how fast a cluster accepts records. A record counts when it is acknowledged, which is after a
majority of its replicas have written it with fsync. The command creates a topic of its own, fills it
with records that do not compress, and deletes the topic at the end.

It measures two kinds of load. In the first, a number of concurrent callers (--callers) each wait for
the acknowledgement of a record before sending the next. In the second, called pipelined, a single
caller sends records without waiting.

With --dev, the command starts a cluster inside its own process, and measures that. For comparison,
it then also measures the disk's fsync, and a bare stream that writes three copies and waits for the
fsync of a majority, without raft.`,
		Example: `  # Measure a running cluster, for two seconds with each load.
  reprise bench --callers 1,64 --each 2s

  # Measure what this machine can do, without setting up a cluster.
  reprise bench --dev`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.dev && cmd.Flags().Changed("bootstrap") {
				return cli.Usagef("--dev measures a cluster of its own, and --bootstrap names one that is there; give one of them")
			}
			if f.size < 1 || f.size > 1<<19 || f.partitions < 1 || f.each <= 0 {
				return cli.Usagef("--size is 1 to %d bytes, and --partitions and --each are above 0", 1<<19)
			}
			if f.pipeline < 1 || f.pipeline > maxPipeline {
				return cli.Usagef("--pipeline %d: it is 1 to %d records; a client has no more under way", f.pipeline, maxPipeline)
			}
			// Ignore SIGPIPE, so that the topic and the --dev cluster are removed even if stdout is
			// closed early.
			cli.OutliveReaders()
			return f.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	f.register(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&f.dev, "dev", false, "start a cluster inside this process, and measure that")
	flags.IntVar(&f.nodes, "nodes", 3, "with --dev: `number` of nodes")
	flags.StringVar(&f.data, "data", os.TempDir(), "with --dev: `folder` in which the cluster keeps its data; choose a real disk, not tmpfs")
	flags.IntVar(&f.size, "size", 1024, "size of each record's value in `bytes`")
	flags.Int32Var(&f.partitions, "partitions", 4, "`number` of partitions of the topic")
	flags.IntSliceVar(&f.callers, "callers", []int{1, 16, 64, 256}, "comma-separated `numbers` of concurrent callers; each number is measured separately")
	flags.IntVar(&f.pipeline, "pipeline", 8192, "`number` of records that the pipelined caller keeps in flight")
	flags.DurationVar(&f.each, "each", 10*time.Second, "how long each measurement takes")
	return cmd
}

// bench is one run of the command.
type bench struct {
	benchFlags
	out     io.Writer
	client  *client.Client
	cluster *embed.Cluster // nil without --dev
	topic   string
	value   []byte
}

func (f benchFlags) run(ctx context.Context, out io.Writer) (err error) {
	b := &bench{benchFlags: f, out: out, topic: "bench-" + strconv.FormatInt(time.Now().UnixNano(), 36), value: make([]byte, f.size)}
	_, _ = rand.Read(b.value) // never fails
	if f.dev {
		if err := b.startDev(ctx); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, b.cluster.Close()) }()
	}
	return b.withClient(ctx, batch.None, func(cl *client.Client) (err error) {
		b.client = cl
		if err := cl.CreateTopic(ctx, b.topic, client.TopicOptions{Partitions: b.partitions}); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, cl.DeleteTopic(context.WithoutCancel(ctx), b.topic)) }()
		return b.measureAll(ctx)
	})
}

func (b *bench) startDev(ctx context.Context) error {
	fs, err := osenv.FileSystem(b.data)
	if err != nil {
		return err
	}
	if fs == "tmpfs" || fs == "ramfs" {
		return fmt.Errorf("%s is on %s, where a sync does nothing: name a folder on a disk with --data", b.data, fs)
	}
	b.cluster, err = startCluster(ctx, embed.Config{Nodes: b.nodes, Dir: b.data, Node: withSettings(server.NodeConfig)})
	if err != nil {
		return err
	}
	// The --dev cluster has no TLS or users, so ignore any TLS and login settings.
	b.bootstrap, b.security = b.cluster.Bootstrap(), security.Flags{}
	fmt.Fprintf(b.out, "%d nodes in this process, data in %s on %s\n", b.nodes, b.cluster.Data(), fs)
	return nil
}

func (b *bench) measureAll(ctx context.Context) error {
	fmt.Fprintf(b.out, "%d-byte records, %d partitions, acks=all, synced on a majority\n\n", b.size, b.partitions)
	table := tabwriter.NewWriter(b.out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "callers\trecords/s\tMiB/s\tp50 ms\tp95 ms\tp99 ms\tmax ms\trecords/batch\tsyncs/s\t")
	var best, perBatch float64
	for _, callers := range b.callers {
		row, err := b.measure(ctx, func(ctx context.Context, r *results) { b.runBlocking(ctx, callers, r) })
		if err != nil {
			return err
		}
		row.print(table, strconv.Itoa(callers))
	}
	row, err := b.measure(ctx, b.runPipelined)
	if err != nil {
		return err
	}
	row.print(table, "pipelined")
	best, perBatch = row.rate, row.perBatch
	if err := table.Flush(); err != nil || b.cluster == nil {
		return err
	}
	return b.compare(best, perBatch)
}

// compare prints how fast this machine syncs and replicates data without a broker, and what
// fraction of that rate the broker reached. The argument best is the broker's rate in records per
// second, and perBatch is its number of records per batch.
func (b *bench) compare(best, perBatch float64) error {
	folder, err := osenv.OpenFolder(filepath.Join(b.cluster.Data(), "bare"))
	if err != nil {
		return err
	}
	defer folder.Close()
	syncs, err := bare.SyncRate(folder, 2*time.Second)
	if err != nil {
		return err
	}
	fmt.Fprintf(b.out, "\nfdatasync of 4 KiB in a zero-filled file there: %.0f/s\n", syncs)
	records := max(int(perBatch), 1)
	stream, err := bare.Open(folder, b.size*records)
	if err != nil {
		return err
	}
	defer stream.Close()
	batches, err := stream.Run(b.each)
	if err != nil {
		return err
	}
	rate := batches * float64(records)
	fmt.Fprintf(b.out, "bare synced stream, 3 copies, batches of %d: %.0f records/s; pipelined is %.2f of it\n", records, rate, best/rate)
	return nil
}

// results collects the latencies of one measurement.
type results struct {
	mu        sync.Mutex
	latencies []time.Duration
	failed    atomic.Pointer[error]
}

func (r *results) add(latency time.Duration) {
	r.mu.Lock()
	r.latencies = append(r.latencies, latency)
	r.mu.Unlock()
}

func (r *results) fail(err error) { r.failed.CompareAndSwap(nil, &err) }

type row struct {
	rate, mib, perBatch float64
	syncs               string // syncs per second; "-" without --dev
	latencies           []time.Duration
}

// measure runs a load for the requested time.
func (b *bench) measure(ctx context.Context, load func(context.Context, *results)) (row, error) {
	before, err := b.entries(ctx)
	if err != nil {
		return row{}, err
	}
	var r results
	syncs, begun := b.syncs(), time.Now()
	load(ctx, &r)
	took := time.Since(begun).Seconds()
	if err := r.failed.Load(); err != nil {
		return row{}, *err
	}
	after, err := b.entries(ctx)
	if err != nil {
		return row{}, err
	}
	slices.Sort(r.latencies)
	n := float64(len(r.latencies))
	return row{
		rate: n / took, mib: n * float64(b.size) / took / (1 << 20), perBatch: n / max(after-before, 1),
		syncs: b.perSecond(b.syncs()-syncs, took), latencies: r.latencies,
	}, nil
}

// runBlocking runs callers that produce one record after the other until the time is up.
func (b *bench) runBlocking(ctx context.Context, callers int, r *results) {
	var wg sync.WaitGroup
	end := time.Now().Add(b.each)
	for caller := range callers {
		wg.Go(func() {
			for i := caller; time.Now().Before(end) && ctx.Err() == nil; i++ {
				begun := time.Now()
				if _, err := b.client.Produce(ctx, b.topic, int32(i)%b.partitions, client.Record{Value: b.value}); err != nil {
					r.fail(err)
					return
				}
				r.add(time.Since(begun))
			}
		})
	}
	wg.Wait()
}

// runPipelined runs one caller that produces without waiting, with a limited number of records in
// flight.
func (b *bench) runPipelined(ctx context.Context, r *results) {
	type sent struct {
		at time.Time
		*client.Produced
	}
	underWay := make(chan sent, b.pipeline)
	var wg sync.WaitGroup
	wg.Go(func() {
		for p := range underWay {
			if _, err := p.Wait(ctx); err != nil {
				r.fail(err)
				continue
			}
			r.add(time.Since(p.at))
		}
	})
	end := time.Now().Add(b.each)
	for i := int32(0); time.Now().Before(end) && ctx.Err() == nil && r.failed.Load() == nil; i++ {
		underWay <- sent{time.Now(), b.client.ProduceAsync(ctx, client.Idempotent, b.topic, i%b.partitions, client.Record{Value: b.value})}
	}
	close(underWay)
	wg.Wait()
}

// entries counts the raft entries of the topic's partitions. Nearly every entry is a record batch,
// so the result serves as the number of batches.
func (b *bench) entries(ctx context.Context) (float64, error) {
	m, err := b.client.Metadata(ctx, b.topic)
	if err != nil {
		return 0, err
	}
	groups := make(map[uint64]bool)
	for _, p := range m.Topics[0].Partitions {
		groups[p.Group] = true
	}
	last := make(map[uint64]uint64)
	for _, node := range m.Nodes {
		d, err := b.client.DescribeNode(ctx, node.Address)
		if err != nil {
			return 0, err
		}
		for _, g := range d.Groups {
			if groups[g.Group] {
				last[g.Group] = max(last[g.Group], g.Applied)
			}
		}
	}
	var sum float64
	for _, applied := range last {
		sum += float64(applied)
	}
	return sum, nil
}

func (b *bench) syncs() (n uint64) {
	if b.cluster != nil {
		for _, node := range b.cluster.Nodes() {
			n += node.Syncs()
		}
	}
	return n
}

// perSecond formats a rate of syncs, which is unknown if the nodes run elsewhere.
func (b *bench) perSecond(syncs uint64, seconds float64) string {
	if b.cluster == nil {
		return "-"
	}
	return fmt.Sprintf("%.0f", float64(syncs)/seconds)
}

func (r row) print(w io.Writer, name string) {
	at := func(per1000 int) float64 {
		if len(r.latencies) == 0 {
			return 0
		}
		return float64(r.latencies[min(len(r.latencies)*per1000/1000, len(r.latencies)-1)].Microseconds()) / 1000
	}
	fmt.Fprintf(w, "%s\t%.0f\t%.1f\t%.2f\t%.2f\t%.2f\t%.2f\t%.1f\t%s\t\n",
		name, r.rate, r.mib, at(500), at(950), at(990), at(1000), r.perBatch, r.syncs)
}
