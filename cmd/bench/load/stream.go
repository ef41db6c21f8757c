package load

import (
	"context"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/machine"
)

// Stream has one goroutine produce to the partitions in turn, without waiting for each record. Then
// it consumes the topic from the start, which is mostly in the page cache.
func Stream(partitions int32, recordBytes int) Load {
	return Load{cluster.TopicOptions{Partitions: partitions, RecordBytes: recordBytes, Goal: cluster.Throughput}, (*trial).stream}
}

// Fill streams so many bytes, unless the time is over before. It reports nothing.
func Fill(bytes int) Load {
	return Load{cluster.TopicOptions{RecordBytes: 16 << 10, Goal: cluster.Throughput}, func(t *trial, ctx context.Context) error {
		_, err := t.streamUpTo(ctx, bytes)
		return err
	}}
}

func (t *trial) stream(ctx context.Context) error {
	var records int
	before, _ := t.writtenBytes()
	producing, err := t.costOf(func() (err error) {
		records, err = t.streamUpTo(ctx, maxTopicBytes)
		return err
	})
	if err != nil {
		return err
	}
	t.reportProduced(records, producing)
	// The third copy may lag, because two are enough for an acknowledgment.
	if err := t.awaitQuiet(ctx); err != nil {
		return err
	}
	if after, ok := t.writtenBytes(); ok {
		t.report("bytes written/byte stored", float64(after-before)/float64(cluster.Size*records*t.options.RecordBytes))
	}
	consuming, err := t.readBack(ctx, records)
	if err != nil {
		return err
	}
	t.report("consumed, records/s", float64(records)/consuming.elapsed.Seconds())
	t.report(peakMemory, mebibytes(max(producing.servers.PeakBytes, consuming.servers.PeakBytes)))
	return nil
}

// streamUpTo streams until the time is over or maxBytes are sent.
func (t *trial) streamUpTo(ctx context.Context, maxBytes int) (records int, err error) {
	// Asking a context costs less than reading the clock for each record.
	sending, cancel := context.WithTimeout(ctx, t.Duration)
	defer cancel()
	err = t.topic.Stream(ctx, func(yield func(int32, []byte) bool) {
		for yield(t.record(records)) {
			if records++; sending.Err() != nil || records*t.options.RecordBytes >= maxBytes {
				return
			}
		}
	})
	return records, err
}

// writtenBytes flushes before it asks the disk, because a system that does not sync has only put
// its writes off.
func (t *trial) writtenBytes() (int64, bool) {
	machine.Flush()
	return machine.WrittenBytes(t.Cluster.Folder)
}
