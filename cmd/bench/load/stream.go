package load

import (
	"context"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
)

// Stream returns a load in which one goroutine produces to the partitions in turn, without waiting
// for each record. The load then consumes the whole topic, mostly from the page cache.
func Stream(partitions int32, recordBytes int) Load {
	return Load{cluster.TopicOptions{Partitions: partitions, RecordBytes: recordBytes, Goal: cluster.Throughput}, (*trial).stream}
}

// CompressedStream is Stream with JSON values, which the client compresses.
func CompressedStream(partitions int32, codec cluster.Codec) Load {
	return Load{cluster.TopicOptions{Partitions: partitions, Codec: codec, Goal: cluster.Throughput}, (*trial).stream}
}

// Fill returns a load that produces the given number of bytes, or fewer if Target.Duration ends
// first. It reports no figures.
func Fill(partitions int32, bytes int) Load {
	return Load{cluster.TopicOptions{Partitions: partitions, RecordBytes: 16 << 10, Goal: cluster.Throughput}, func(t *trial, ctx context.Context) error {
		_, err := t.streamUpTo(ctx, bytes)
		return err
	}}
}

func (t *trial) stream(ctx context.Context) error {
	var records int
	before, _ := t.writtenBytes()
	t.prefault()()
	producing, err := t.costOfLoad(ctx, func() (err error) {
		records, err = t.streamUpTo(ctx, maxTopicBytes)
		return err
	})
	if err != nil {
		return err
	}
	t.reportProduced(records, producing)
	// Let the third replica catch up before counting the bytes written. It may lag, because two
	// replicas are enough for an acknowledgment.
	if err := t.awaitQuiet(ctx, maxQuietWait); err != nil {
		return err
	}
	if after, ok := t.writtenBytes(); ok && t.options.Codec == cluster.Uncompressed {
		t.report("bytes written/byte stored", float64(after-before)/float64(cluster.Size*records*t.options.RecordBytes))
	}
	var consuming cost
	err = t.profile(ctx, "consuming: ", func() (err error) {
		consuming, err = t.readBack(ctx, records)
		return err
	})
	if err != nil {
		return err
	}
	t.report(ConsumedRate, float64(records)/consuming.elapsed.Seconds())
	t.report(peakMemory, mebibytes(max(producing.servers.PeakBytes, consuming.servers.PeakBytes)))
	return nil
}

// streamUpTo streams until the time is over or maxBytes are sent.
func (t *trial) streamUpTo(ctx context.Context, maxBytes int) (records int, err error) {
	// The deadline is checked after every record, and Context.Err is cheaper than time.Now.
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

// writtenBytes returns the disk's count of bytes written. It flushes the page cache first, so that
// the count includes the writes of brokers that do not sync.
func (t *trial) writtenBytes() (int64, bool) {
	t.Cluster.Flush()
	written, ok := t.Cluster.Written()
	return written.Bytes, ok
}
