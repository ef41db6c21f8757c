// Package load has the measurements. Each puts one kind of load on a new topic, and reports
// figures. No load knows which system it measures.
//
// This package is not a stable API.
package load

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/machine"
	"github.com/reprise-mq/reprise/cmd/bench/table"
)

// Names of figures that several loads report.
const (
	Rate            = "records/s"
	ConsumedRate    = "consumed, records/s"
	TransactionRate = "transactions/s"
	ServerCPU       = "CPU of servers, µs/record"
	serverCores     = "CPU of servers, cores"
	totalCPU        = "CPU in all, µs/record"
	medianLatency   = "median, ms"
	p99Latency      = "p99, ms"
	peakMemory      = "peak of a node, MiB"
)

const (
	// defaultRecordBytes is the record size for loads that do not set their own.
	defaultRecordBytes = 1 << 10
	// maxTopicBytes bounds disk use: a load ends early once it has produced this many bytes.
	maxTopicBytes = 2 << 30
	// patience is how much longer than planned a measurement may take before it fails.
	patience = 3 * time.Minute
)

// Target is a cluster, and how it is measured.
type Target struct {
	Cluster *cluster.Cluster
	// Synced asks for topics that sync each write.
	Synced bool
	// Duration is how long the load lasts.
	Duration time.Duration
	// LatencyRate is the produce rate while latency is measured, in records per second.
	LatencyRate float64
	// WarmUp says that the figures are not for the table.
	WarmUp bool
	// Profile asks for the figures of Cluster.Loops in place of all others, which profiling would distort.
	Profile bool
}

// prefault prepares memory for the page cache that a load at full speed will fill. Call free just before
// the measurement.
func (t Target) prefault() (free func()) {
	const bytesPerSecond, maxBytes = 512 << 20, 1 << 30
	if t.WarmUp {
		return func() {}
	}
	return machine.Prefault(int(min(bytesPerSecond*t.Duration.Seconds(), maxBytes)))
}

// Load is one kind of measurement.
type Load struct {
	options cluster.TopicOptions
	run     func(*trial, context.Context) error
}

// trial is one run of a load.
type trial struct {
	Target
	options     cluster.TopicOptions
	topic       cluster.Topic
	figures     []table.Figure
	loopFigures []table.Figure // only with Target.Profile
}

// Measure runs the load once. It deletes the topic afterwards and waits until the cluster is quiet,
// so that the next measurement has the machine to itself.
func (l Load) Measure(ctx context.Context, target Target) (_ []table.Figure, err error) {
	t := &trial{Target: target, options: l.options}
	t.options.Synced = target.Synced
	t.options.Partitions = cmp.Or(l.options.Partitions, 1)
	t.options.RecordBytes = cmp.Or(l.options.RecordBytes, defaultRecordBytes)

	limited, cancel := context.WithTimeout(ctx, 2*t.Duration+patience)
	defer cancel()
	if t.topic, err = t.Cluster.CreateTopic(limited, t.options); err != nil {
		return nil, fmt.Errorf("create the topic: %w", err)
	}
	defer func() { err = cmp.Or(err, t.cleanUp(ctx)) }()
	// Produce one record to each partition first, so that leader elections and connection setup are
	// over before the measurement starts.
	if err := t.mark(limited, startMark); err != nil {
		return nil, err
	}
	err = l.run(t, limited)
	if t.Profile {
		return t.loopFigures, err
	}
	return t.figures, err
}

func (t *trial) report(name string, value float64) {
	t.figures = append(t.figures, table.Figure{Name: name, Value: value})
}

func (t *trial) cleanUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := t.topic.Delete(ctx); err != nil {
		return fmt.Errorf("delete the topic: %w", err)
	}
	return t.awaitQuiet(ctx, maxQuietWait+time.Duration(t.options.Partitions)*deletionWait)
}

func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
