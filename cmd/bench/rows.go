package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/load"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
)

// row is a row of the result table: a load, and the systems to run it on.
type row struct {
	name, about string
	load        load.Load
	systems     []system
}

// Names of the rows that get special treatment.
const (
	fullLoadRow      = "stream-1" // latencyRow produces at half the rate that this row measures
	latencyRow       = "latency"
	javaRow          = "java-defaults" // needs Java for each system
	tlsRow           = "stream-tls"
	nearRow          = "delay-2ms"
	farRow           = "delay-30ms"
	rentedJavaRow    = "rented-java"
	rentedStreamRow  = "rented-stream"
	rentedCallersRow = "rented-callers"
	idleRow          = "idle" // runs last: it kills all clusters, to measure memory on a fresh one
)

// ownHardware has the rows that start clusters of their own, because they need another network or other disks.
var ownHardware = map[string]cluster.Hardware{
	tlsRow:  {TLS: true},
	nearRow: {Delay: 2 * time.Millisecond},
	farRow:  {Delay: 30 * time.Millisecond},

	rentedJavaRow:    {Disk: rentedDisk},
	rentedStreamRow:  {Disk: rentedDisk},
	rentedCallersRow: {Disk: rentedDisk},
}

// rentedDisk is a tenth of a common cloud volume, which has 125 MiB/s and 3,000 requests a second. With more, two
// cores would be the limit for three nodes, their emulated disks and a client.
var rentedDisk = faultydisk.Speed{BytesPerSecond: 125 << 20 / 10, RequestsPerSecond: 300, Flush: time.Millisecond}

var (
	brokers   = []system{reprise, repriseFranz, kafka, kafkaSynced, nats}
	installed = []system{reprise, repriseFranz, kafka, nats}
	withFranz = []system{repriseFranz, kafka}
)

// The shapes of the rows with many clients.
var (
	keyed      = load.Shape{Partitions: 100, Producers: 16, Readers: 1, Codec: cluster.LZ4}
	steady     = load.Shape{Rate: 10_000, Partitions: 6, Producers: 4, Readers: 1, Codec: cluster.LZ4}
	spread     = load.Shape{Rate: 5000, Partitions: 100, Producers: 16, Readers: 1, Codec: cluster.LZ4}
	fanOut     = load.Shape{Rate: 2000, Partitions: 6, Producers: 4, Readers: 20}
	mostlyIdle = load.Shape{Rate: 200, Partitions: 1000, Hot: 3, Producers: 4, Readers: 4}
	// Each producer writes to each node, which makes 2,000 connections besides those for metadata.
	crowd = load.Shape{Rate: 1000, Partitions: 6, Producers: 2000/cluster.Size + 1, Readers: 1}
	light = load.Shape{Rate: 2000, Partitions: 6, Producers: 4, Readers: 1, Codec: cluster.LZ4}
)

// allRows lists the rows in the order in which they run. Rows that inject faults come last, because
// killing a Kafka node discards the warm-up of its JVM.
var allRows = []row{
	{"callers-1", "1 caller that waits for each record", load.Callers(1), brokers},
	{"callers-16", "16 such callers", load.Callers(16), brokers},
	{"callers-64", "64 such callers", load.Callers(64), brokers},
	{"callers-256", "256 such callers", load.Callers(256), brokers},
	{fullLoadRow, "produce without waiting, then consume from the start", load.Stream(1, 1<<10), allSystems},
	{"stream-4", "the same on 4 partitions", load.Stream(4, 1<<10), brokers},
	{"stream-16", "on 16 partitions", load.Stream(16, 1<<10), brokers},
	{"stream-256", "on 256 partitions", load.Stream(256, 1<<10), brokers},
	{"stream-4000", "on 4,000 partitions, Reprise only", load.Stream(4000, 1<<10), []system{reprise}},
	{"stream-zstd", "stream-4 with JSON in zstd", load.CompressedStream(4, cluster.Zstd), withFranz},
	{"stream-gzip", "stream-4 with JSON in gzip", load.CompressedStream(4, cluster.Gzip), withFranz},
	{tlsRow, "stream-4 with TLS, also between the nodes", load.Stream(4, 1<<10), withFranz},
	{nearRow, "stream-1 with 2 ms of delay each way between the nodes", load.Stream(1, 1<<10), withFranz},
	{farRow, "the same with 30 ms", load.Stream(1, 1<<10), withFranz},
	{"size-100", "a stream of records of 100 bytes", load.Stream(1, 100), brokers},
	{"size-64k", "a stream of records of 64 KiB", load.Stream(1, 64<<10), brokers},
	{javaRow, "Kafka's ProducerPerformance with its defaults, on 12 partitions", load.JavaProducer(12), withFranz},
	{rentedJavaRow, "the same on rented disks: 12.5 MiB/s, 300 requests/s and 1 ms for a sync", load.JavaProducer(12), withFranz},
	{rentedStreamRow, "stream-16 on such disks", load.Stream(16, 1<<10), withFranz},
	{rentedCallersRow, "callers-256 on such disks", load.Callers(256), withFranz},
	{"keyed", "16 producers at full speed in lz4 to 100 partitions, and a reader", load.Traffic(keyed), withFranz},
	{latencyRow, "from produce to consume, at half of the system's own stream-1", load.Latency(), brokers},
	{"steady", "10,000 records/s in lz4 from 4 producers to 6 partitions, and a reader", load.Traffic(steady), withFranz},
	{"spread", "5,000 records/s in lz4 from 16 producers to 100 partitions, and a reader", load.Traffic(spread), withFranz},
	{"fan-out", "2,000 records/s to 6 partitions, and 20 readers", load.Traffic(fanOut), withFranz},
	{"mostly-idle", "200 records/s to 3 of 1,000 partitions, and 4 readers of all", load.Traffic(mostlyIdle), withFranz},
	{"backlog", "steady at 2,000 records/s, beside a reader of 50,000 old records/s from disk", load.Backlog(light, 50_000), withFranz},
	{"connections", "1,000 records/s over 2,000 connections to 6 partitions, and a reader", load.Traffic(crowd), withFranz},
	{"txn-1", "1 producer of transactions, each with a record for each of 2 partitions", load.Transactions(1), withFranz},
	{"txn-16", "16 such producers", load.Transactions(16), withFranz},
	{"txn-latency", "from the call that commits such a transaction to a committed read", load.CommitLatency(), withFranz},
	{"share-32", "32 members of a share group work off a backlog", load.Queue(32), withFranz},
	{"freeze", "the gap in produces after SIGSTOP of the leader", load.FrozenLeader(), installed},
	{"kill", "the gap in produces after kill -9 of the leader", load.KilledLeader(), installed},
	{"restart", "Reprise starts again with the journal of the rows before", load.Restart(), []system{reprise}},
	{idleRow, "3,000 idle partitions on a new cluster of Reprise, and its restart", load.Idle(3000), []system{reprise}},
}

// injectsFault reports whether the benchmark freezes or kills nodes to measure their recovery time.
// Such benchmarks skip Kafka's extra warm-up and Reprise's CPU profile, which both need a steady load.
func (r row) injectsFault() bool {
	return slices.Contains([]string{"freeze", "kill", "restart"}, r.name)
}

func (r row) sharesClusters() bool { return r.name != idleRow && !r.hasOwnHardware() }
func (r row) hasOwnHardware() bool { return r.hardware() != cluster.Hardware{} }
func (r row) hasOwnDisks() bool    { return r.hardware().Disk != faultydisk.Speed{} }

func (r row) hardware() cluster.Hardware { return ownHardware[r.name] }

// chooseRows returns the benchmarks (table rows) that --rows selects. It adds fullLoadRow if the
// latency benchmark is selected without --latency-rate, because the rate then comes from that row's
// throughput.
func (f *flags) chooseRows() ([]row, error) {
	chosen := make(map[string]bool)
	for _, pattern := range f.rows {
		found := false
		for _, r := range allRows {
			if matches, _ := path.Match(pattern, r.name); matches { // a malformed pattern matches nothing
				chosen[r.name], found = true, true
			}
		}
		if !found {
			return nil, cli.Usagef("--rows: there is no row %q; --help lists them", pattern)
		}
	}
	if chosen[latencyRow] && f.latencyRate == 0 {
		chosen[fullLoadRow] = true
	}
	return slices.DeleteFunc(slices.Clone(allRows), func(r row) bool { return !chosen[r.name] }), nil
}

func describeRows() string {
	var b strings.Builder
	for _, r := range allRows {
		fmt.Fprintf(&b, "\n  %-14s %s", r.name, r.about)
	}
	return b.String()
}
