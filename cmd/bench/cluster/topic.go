package cluster

import (
	"context"
	"errors"
	"iter"
	"time"
)

// Topic is a topic with three replicas, together with a client that uses only this topic.
type Topic interface {
	// Produce appends a record, and waits until it is acknowledged. It is safe for concurrent use.
	Produce(ctx context.Context, partition int32, value []byte) error
	// Stream appends records without waiting for each, and returns when all are acknowledged.
	Stream(ctx context.Context, records Records) error
	// Consume reads all partitions from the start, until visit returns false. The calls of visit do
	// not overlap.
	Consume(ctx context.Context, visit func(value []byte) bool) error
	// Leader returns the index in Cluster.Nodes of the leader of partition 0.
	Leader(ctx context.Context) (int, error)
	// Delete deletes the topic. It closes the client even if that fails.
	Delete(ctx context.Context) error
}

// Records yields the partition and the value of each record. A value must not change afterwards.
type Records = iter.Seq2[int32, []byte]

// TopicOptions describe a topic and its use.
type TopicOptions struct {
	Partitions  int32
	RecordBytes int
	Goal        Goal
	// Synced makes Kafka sync each write. Reprise always does.
	Synced bool
	// ReadCommitted makes franz-go consume only committed records.
	ReadCommitted bool
	// Codec makes franz-go compress its batches.
	Codec Codec
}

// Codec is a compression format.
type Codec int

// The codecs that loads use.
const (
	Uncompressed Codec = iota
	LZ4
	Zstd
	Gzip
)

// Goal says what to tune the Kafka and NATS clients for, so that they are not held back by defaults
// that real users would change. The Reprise client always runs with its defaults.
type Goal int

const (
	// Latency sends each record at once.
	Latency Goal = iota
	// Throughput lets records wait for a fuller batch.
	Throughput
	// Balance lets records wait for 5 ms, as Kafka's Java client does.
	Balance
	// Failover abandons a request after attemptTimeout, and retries it.
	Failover
)

// attemptTimeout limits one attempt at a request. The value is the Reprise client's default.
const attemptTimeout = 2 * time.Second

// Limits on the unacknowledged bytes and records that Topic.Stream has in flight.
const maxWindowBytes, maxWindowRecords = 16 << 20, 1 << 15

var errNoLeader = errors.New("the partition has no leader")

// window returns how many records Topic.Stream keeps in flight. It is the same for all systems.
func (o TopicOptions) window() int {
	return min(maxWindowBytes/o.RecordBytes, maxWindowRecords)
}

// pipeline sends all records, with at most window of them unacknowledged. It is for clients whose
// send returns a future.
func pipeline[Future any](records Records, window int, send func(int32, []byte) (Future, error), wait func(Future) error) error {
	inFlight := make(chan Future, window)
	for partition, value := range records {
		if len(inFlight) == window {
			if err := wait(<-inFlight); err != nil {
				return err
			}
		}
		future, err := send(partition, value)
		if err != nil {
			return err
		}
		inFlight <- future
	}
	for len(inFlight) > 0 {
		if err := wait(<-inFlight); err != nil {
			return err
		}
	}
	return nil
}
