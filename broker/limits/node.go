package limits

import "github.com/reprise-mq/reprise/broker/env"

// Node has the limits of a node.
type Node struct {
	// Proposals and Reads limit the proposals and the linearizable reads that wait in one raft group.
	Proposals, Reads int
	// HeldReads limits the reads of learners that a new leader holds back. A learner whose request is
	// dropped lets its reads time out.
	HeldReads int
	// MessageBytes limits the entries of one raft message. A larger entry is sent alone.
	MessageBytes int
	// InflightMessages and InflightBytes limit the appends on their way to one follower.
	InflightMessages, InflightBytes int
	// UncommittedBytes is the size of the uncommitted entries from which a leader refuses proposals.
	UncommittedBytes int
	// ApplyBytes limits the entries that raft hands out to be applied at a time.
	ApplyBytes int
	// EntriesAhead limits how many unapplied entries that went through the journal are written ahead, so that a
	// later one can be written directly. Each of them costs another write for its header.
	EntriesAhead int
	// CopyFailures is the number of refused or lost requests in a row after which a follower interrupts its
	// copy of a log. It continues when a leader offers a new snapshot.
	CopyFailures int
	// PeerBatchBytes is the size from which the messages for another node are sent at once. So a batch
	// stays far smaller than what a link can carry.
	PeerBatchBytes int
	// LargeEntryBytes is the size above which an entry travels in parts, and waits for its turn to be read
	// from the disk. It is at least 4.
	LargeEntryBytes int
	// LaneBytes is the size of the large entries for one node from which no further one is loaded.
	LaneBytes int
	// WindowBytes is the least window of a link. What flow control counts as small follows from it.
	WindowBytes int
	// CheckBytes is how much of a batch a worker decompresses at once, and the work after which it turns to
	// another client.
	CheckBytes int
	// JobBytes is the size from which a worker checks or copies batches that need no codec.
	JobBytes int
	// UncheckedBytes limits the batches that wait for workers. One client gets half of it.
	UncheckedBytes int
	// Routes limits the replica-to-node mappings that a raft group learns from incoming messages. The
	// oldest is dropped first.
	Routes int
	// DetourTicks is how long a link must count as dead before its nodes look for a detour.
	DetourTicks int
	// Lease is how long a node serves after it has last confirmed its metadata. It must be equal on all nodes, because
	// a recovery waits for the leases of others.
	Lease env.Time

	// Creations and Removals limit the replicas that are created and removed in a tick. A topic may have
	// thousands, and the requests and elections of other groups must not wait for them.
	// Replicas that a recovery has excluded are removed at once.
	Creations, Removals int
	// Opening limits how many replicas are opened at the same time. Each of them needs memory for a part
	// of its newest segment.
	Opening int
	// Tombstones limits how many deleted raft groups the journal remembers. Above the limit, the meta
	// group makes a checkpoint, after which the journal can forget them.
	Tombstones int
	// RollTicks is the least time between two rolls that a leader proposes for a partition.
	RollTicks int
	// ShardCommands is how many commands the log of a shard of consumer groups keeps, only for debugging.
	// It must be equal on all nodes, because a replica asks others for the segments that it should have.
	ShardCommands int
	// TransactionEpochs is how many epochs a transactional id uses of one producer id, from 1 to 32767.
	// Commands carry it, so nodes may differ.
	TransactionEpochs int

	// The journal writes updates that no caller waits for after IdleFlushes calls of Flush, or when they
	// have IdleBytes.
	IdleFlushes, IdleBytes int
	// KeptBufferBytes is the largest buffer for sealed batches that a quiet journal keeps.
	KeptBufferBytes int
	// Holders limits the groups with extents in one journal batch. Each of them costs a sync, and many
	// syncs take longer than writing the data twice. The limit is four times as high while the disk's rate is exhausted.
	Holders int
	// The journal compares itself with direct writes over periods of at least ChoicePeriod. Its own periods also
	// have ChoiceBytes, which is more than a dozen segments keep in the page cache.
	ChoicePeriod env.Time
	ChoiceBytes  int
	// The disk's rate counts as the limit if the journal's batches take SlowBatch, and SlowBatchFactor times as long
	// as the quickest one.
	SlowBatch       env.Time
	SlowBatchFactor int
	// OverdueEntries is the number of entries from which a group makes a checkpoint when the journal has
	// rewritten them. Fewer are not worth the sync.
	OverdueEntries int
	// RecoveryBytes limits one read of the journal, so that the piece stays in the CPU's cache.
	RecoveryBytes int

	// TailBytes limits the memory for a log's newest frames. Followers and consumers that keep up read
	// these frames without the disk.
	TailBytes int
	// Each segment has a sparse index in memory. Its points are at first PointSpacingBytes apart. When
	// there are Points of them, every other one is dropped, and the spacing doubles.
	PointSpacingBytes, Points int
	// IndexedSegments is how many old segments of a log may keep their sparse index.
	IndexedSegments int
	// CacheTicks is the interval between checks for an idle log. If the log was not used for a whole
	// interval, its caches are dropped.
	CacheTicks int
	// MinLoadBytes and MaxLoadBytes bound one read of a segment. A longer frame is still read whole.
	MinLoadBytes, MaxLoadBytes int
	// SkippedBytes is the size of a frame from which one read for each header is cheaper than reading
	// everything.
	SkippedBytes int
	// SummaryBytes is how much a segment must have grown for a checkpoint to write a summary. A start
	// replays what the summary does not cover.
	SummaryBytes int

	// BackgroundDelay is how long background work may keep a quick disk busy ahead of the journal's sync.
	BackgroundDelay env.Time
	// BackgroundBytes is how much background work may always be at the disk. A longer call may be split into
	// pieces of that size.
	BackgroundBytes int
	// BackgroundCalls limits the calls of background work at the disk. It is high, because a disk with a long
	// latency must still answer short reads faster than clients repeat them.
	BackgroundCalls int

	// FetchBytes and FetchWait limit what a fetch may ask for.
	FetchBytes int
	FetchWait  env.Time
	// WaitingFetches limits the fetches of one partition that wait for records.
	WaitingFetches int
	// UnreadableTicks is how long a leader keeps the readers that a follower has turned away, from the first one's return.
	UnreadableTicks int
	// ReadingBytes is the least memory that a fetch reserves, because a batch is read whole.
	ReadingBytes int
	// QueuedFetches limits the fetches that wait for such memory.
	QueuedFetches int
	// Seeks limits the searches by timestamp that run at once. Each reads SeekBytes at a time.
	Seeks, SeekBytes int
	// TimeRanges limits the ranges of offsets whose highest timestamp a node keeps for those searches.
	TimeRanges int
	// RecentAborts is the number of aborted transactions in a partition's memory at which its leader
	// rolls the segment, which moves them to the disk.
	RecentAborts int
	// CachedOutcomes is the number of old segments whose aborted transactions a node keeps for readers.
	CachedOutcomes int

	// ShareEntryBytes is the size of a partition's unproposed changes of shares from which it takes no more.
	ShareEntryBytes int
	// ShareStateBytes is the size of all shares on a node from which it delivers new records only to
	// those that have none in flight.
	ShareStateBytes int

	// CleanKeys is the number of keys at which a compaction pass leaves the others to a later round. The
	// default fits into 128 MiB.
	CleanKeys int
	// CleanStepBytes is how much a pass reads or looks at before the node does other work.
	CleanStepBytes int
	// CleanPieceBytes is the size from which a pass proposes the records that it has kept.
	CleanPieceBytes int
	// CleanRetryTicks is how long a pass may retry or wait. Then it counts as stalled, and gives way to
	// other partitions.
	CleanRetryTicks int
}

// DefaultNode returns the limits of real nodes.
func DefaultNode() *Node {
	return &Node{
		Proposals:        16384,
		Reads:            16384,
		HeldReads:        1024,
		MessageBytes:     1 << 20,
		InflightMessages: 256,
		InflightBytes:    16 << 20,
		UncommittedBytes: 64 << 20,
		ApplyBytes:       4 << 20,
		EntriesAhead:     256,
		CopyFailures:     8,
		PeerBatchBytes:   4 << 20,
		LargeEntryBytes:  2 << 20,
		LaneBytes:        16 << 20,
		WindowBytes:      64 << 10,
		CheckBytes:       4 << 20,
		JobBytes:         128 << 10,
		UncheckedBytes:   128 << 20,
		DetourTicks:      1,
		Routes:           16,
		Lease:            10 * env.Second,

		Creations:         64,
		Removals:          32,
		Opening:           8,
		Tombstones:        64,
		RollTicks:         100,
		ShardCommands:     4096,
		TransactionEpochs: 32767,

		IdleFlushes:     16,
		IdleBytes:       256 << 10,
		KeptBufferBytes: 8 << 20,
		Holders:         16,
		ChoicePeriod:    500 * env.Millisecond,
		ChoiceBytes:     16 << 20,
		SlowBatch:       5 * env.Millisecond,
		SlowBatchFactor: 4,
		OverdueEntries:  1024,
		RecoveryBytes:   1 << 20,

		TailBytes:         1 << 20,
		PointSpacingBytes: 4 << 10,
		Points:            4096,
		IndexedSegments:   8,
		CacheTicks:        600,
		MinLoadBytes:      64 << 10,
		MaxLoadBytes:      1 << 20,
		SummaryBytes:      256 << 10,
		SkippedBytes:      32 << 10,

		BackgroundDelay: 10 * env.Millisecond,
		BackgroundBytes: 64 << 10,
		BackgroundCalls: 256,

		FetchBytes:      8 << 20,
		FetchWait:       30 * env.Second,
		WaitingFetches:  16384,
		UnreadableTicks: 100,
		ReadingBytes:    1 << 20,
		QueuedFetches:   16384,
		Seeks:           64,
		SeekBytes:       1 << 20,
		TimeRanges:      1 << 17,
		RecentAborts:    4096,
		CachedOutcomes:  32,

		ShareEntryBytes: 256 << 10,
		ShareStateBytes: 16 << 20,

		CleanKeys:       6_000_000,
		CleanStepBytes:  64 << 10,
		CleanPieceBytes: 256 << 10,
		CleanRetryTicks: 100,
	}
}

// OrDefault returns n, or the default limits if n is nil.
func (n *Node) OrDefault() *Node {
	if n == nil {
		return DefaultNode()
	}
	return n
}
