package limits

import "github.com/reprise-mq/reprise/broker/env"

// Client has the limits of a client.
type Client struct {
	// Inflight is how many batches of a partition are in flight at the same time. It is at most 5,
	// because the broker detects duplicates only among the last 5 batches of a producer.
	Inflight int
	// Without a configured batch size, a writer begins with batches of FirstBatchBytes, and lets them
	// grow to GrownBatchBytes. Such a batch still fits into one fetch and one raft message of 1 MiB.
	FirstBatchBytes, GrownBatchBytes int
	// GrowTime is the longest time that a record waits for its batch to grow. Without this bound, a
	// record could wait a whole round trip to a distant cluster.
	GrowTime env.Time
	// MinRecycledBytes and MaxRecycledBytes bound the capacity of a batch's buffer that is used again.
	// Smaller ones are cheap to allocate, and larger ones are rare.
	MinRecycledBytes, MaxRecycledBytes int
	// WriterIdleTime is how long the client keeps an unused writer of a partition, and with it the
	// producer id. It is well below the 24 hours after which brokers forget an idle producer.
	WriterIdleTime env.Time
	// AvoidTime is how long records that may go to any partition avoid one after a produce to it has
	// failed. If metadata names a newer leader, this time ends early.
	AvoidTime env.Time
	// LinkTimeout is how long the link to a partition's leader may take to open. After that, records
	// that may go to any partition avoid this partition.
	LinkTimeout env.Time

	// Redirects is how many redirects in a row a request follows without a pause.
	Redirects int
	// MetadataAge is the age at which a client with traffic refreshes its view of the nodes, even if
	// there was no error. An idle client waits IdleMetadataAge longer.
	MetadataAge, IdleMetadataAge env.Time

	// OffsetsPerRequest limits the partitions in a request that reads or commits start offsets. Each
	// offset may have 4 KiB of metadata, and the size of an answer is limited.
	OffsetsPerRequest int
	// The fetch size shrinks as more partitions share a consumer's buffer, but not below MinFetchBytes.
	MinFetchBytes int
	// PollParts limits the records and headers of one poll together, because each takes memory even if
	// it is empty.
	PollParts int
	// ReadWait is how long a fetch of a reader without a group waits at the leader for records.
	ReadWait env.Time
	// TopicAge is the interval at which such a reader looks its topic up to find added partitions.
	TopicAge env.Time
}

// DefaultClient returns the limits of real clients.
func DefaultClient() Client {
	return Client{
		Inflight:          5,
		FirstBatchBytes:   256 << 10,
		GrownBatchBytes:   1_000_000,
		GrowTime:          10 * env.Millisecond,
		MinRecycledBytes:  32 << 10,
		MaxRecycledBytes:  2_000_000,
		WriterIdleTime:    10 * 60 * env.Second,
		AvoidTime:         5 * env.Second,
		LinkTimeout:       250 * env.Millisecond,
		Redirects:         3,
		MetadataAge:       5 * env.Second,
		IdleMetadataAge:   10 * env.Second,
		OffsetsPerRequest: 500,
		MinFetchBytes:     4 << 10,
		PollParts:         1 << 17,
		ReadWait:          5 * env.Second,
		TopicAge:          30 * env.Second,
	}
}
