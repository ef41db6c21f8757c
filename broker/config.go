package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/internal/memory"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file has what a driver gives to New: the node's settings (Config) and its access to the outside (World).

// Config has the settings of one node. Settings that all nodes must agree on are in the cluster's
// metadata instead.
type Config struct {
	// Address at which clients and other nodes reach this node.
	Address env.Endpoint
	// ExtraAddresses are the addresses of the node's listeners after the first, for clients in other
	// networks. All nodes list them in the same order. Nodes do not use them among themselves.
	ExtraAddresses []string
	// SeparateListeners: the listeners may differ in their security. If a node's address for a client's listener
	// is unknown, the client is then told no address, in place of the node's Address.
	SeparateListeners bool
	// Rack names the nodes that may fail together with this one; see meta.CheckRack. A node without a
	// rack counts as a rack of its own. It takes effect from api.OperationsLevel on.
	Rack string
	// BrokerID, if not nil, is the id by which Kafka clients know the node, 0 or more. It is stored when the node
	// founds or joins a cluster. Set it on all nodes or on none: a node without it tells clients the nodes' own ids.
	BrokerID *int32
	// Init founds a new cluster if the disk is empty, once every node in Join and in Former has answered that it
	// knows none.
	Init bool
	// Join lists nodes of the cluster to join if the disk is empty. A node with data needs the list
	// only if all other nodes have new addresses.
	Join []env.Endpoint
	// Former is what the machine remembers, outside the disk, of the node that last ran on it. It counts only if the
	// disk is empty.
	Former bootstrap.Former
	// ListenFirst makes a node wait for some seconds before it founds a cluster. A running cluster that has a member at
	// the node's address makes itself heard in that time.
	ListenFirst bool
	// EmptyFolder says what a node with an empty disk does if a member of the cluster has its address.
	EmptyFolder EmptyFolder
	// ClusterSize is the number of nodes that the cluster is meant to have, or 0 if that is unknown. The node that
	// founds the cluster stores it as the setting meta.ClusterSize, from api.ProductionLevel on.
	ClusterSize int
	// SegmentBytes is the default segment size of topics. Only the node that founds the cluster uses
	// this setting; the cluster then keeps it.
	SegmentBytes uint64
	// JournalFileBytes is the size of a journal file, and JournalFiles the maximum number of them.
	JournalFileBytes int64
	JournalFiles     int
	// CheckpointBytes is how many bytes of a raft group's entries may gather in the journal. Then the
	// node syncs the group's segments, and the journal no longer needs these entries.
	CheckpointBytes int
	// DirectBytes is how much a partition must gather between two syncs of the journal to write directly to its
	// segment, and not to the journal first. While the disk's rate is the limit, an eighth of it is enough.
	// 0 turns direct writes off.
	DirectBytes int
	// MemoryBytes is the memory for records that all raft groups and fetches of the node share; 0
	// means 64 MiB. With less memory, the node syncs its segments more often, and reads more from
	// the disk.
	MemoryBytes int
	// CopyBytes is how much the node requests at a time when it copies a segment from another node. An
	// answer has at most 1 MiB.
	CopyBytes int
	// CopyRate limits how fast the node copies segments from others, in bytes per second. It copies
	// them for new replicas, for replicas that were away too long, and to repair damage. 0 means no
	// limit. The highest possible value is MaxCopyRate.
	CopyRate int64
	// CleanRate limits what compaction reads and writes on this node, in bytes per second. 0 means no
	// limit. The highest possible value is MaxCopyRate.
	CleanRate int64
	// HoldCommits lets a partition's leader piggyback a new commit index on its next append,
	// instead of sending it at once. The delay is at most two ticks. This halves the raft messages
	// for produces that arrive one at a time.
	HoldCommits bool
	// QuiesceFrom is the number of replicas from which a node lets idle raft groups send fewer
	// heartbeats. 0 turns this off.
	QuiesceFrom int
	// Tick is raft's unit of time. A leader sends a heartbeat every third tick. Below the default, give all
	// nodes the same, or they share full links unequally.
	Tick env.Time
	// Eager is for the nodes of a test, which should not keep it waiting. Such a node admits new nodes and elects
	// first leaders within milliseconds instead of ticks, at the price of more messages. It lets a new classic
	// consumer group gather its members only briefly, and describes a topic to the Kafka client that has just
	// created it by asking.
	Eager bool
	// ElectionTicks is the election timeout. Followers call an election after one to two times as many ticks
	// without a leader. Less than 10 means 10. Nodes may differ, because heartbeats do not depend on it.
	ElectionTicks int
	// BalanceTicks is how many ticks a leader waits before it hands a partition back to the
	// preferred replica.
	BalanceTicks int
	// ProbationTicks is the longest time that a node which keeps failing must work before it leads again.
	ProbationTicks int
	// SpreadTicks is the time between two steps that spread the leadership of partitions evenly over
	// the nodes. Each step changes one preferred leader. 0 turns this off.
	SpreadTicks int
	// StallTicks is the number of ticks that a sync or a read may take. If it takes longer, the node hands
	// its leadership to nodes with better disks. A disk that is merely slow must be clearly worse than theirs
	// for 1.5 times as long. Both times grow in proportion to ElectionTicks.
	StallTicks int
	// ScrubBytes is the approximate number of bytes that the node reads in each tick to look for
	// damage. 0 turns this off.
	ScrubBytes int
	// ReserveBytes is the free space on the disk below which new records are refused with
	// STORAGE_FULL.
	ReserveBytes int64
	// GroupShards is the number of partitions of the internal topic that stores the consumer groups
	// (Kafka's offsets.topic.num.partitions). The setting is used only when that topic is created.
	// The number cannot change later, because a group's name and this number determine the group's
	// partition.
	GroupShards int
	// GroupSegmentBytes is the segment size of the topic that stores the consumer groups. Each
	// segment begins with a snapshot of its shard's consumer groups. So small segments shorten the
	// replay at recovery, and let old commands be deleted sooner.
	GroupSegmentBytes uint64
	// FirstUser is created if the cluster has never had a user; nil for none.
	FirstUser *api.PutUserRequest
	// MaxBatchBytes limits the size of a record batch as sent.
	MaxBatchBytes int
	// Codecs lists the compression codecs that the node accepts in record batches.
	Codecs batch.Codecs
	// Version is the release, as other nodes and clients see it.
	Version string
	// Level is the highest cluster level that the node knows. Only a simulation of older releases
	// sets it below api.HighestLevel.
	Level api.Level
}

// EmptyFolder is what a node with an empty disk does if a member of the cluster has its address.
type EmptyFolder uint8

// The values of Config.EmptyFolder.
const (
	// EmptyFolderRefuse fails with ErrAddressTaken, and leaves the cluster as it is.
	EmptyFolderRefuse EmptyFolder = iota
	// EmptyFolderReplace joins as a new node, takes over the member's replicas, and removes the member.
	EmptyFolderReplace
)

// DefaultConfig gives the settings for real machines. The caller sets Address, and Init or Join.
func DefaultConfig() Config {
	return Config{
		SegmentBytes:      64 << 20,
		JournalFileBytes:  64 << 20,
		JournalFiles:      8,
		CheckpointBytes:   16 << 20,
		DirectBytes:       128 << 10,
		MemoryBytes:       defaultMemoryBytes,
		CopyBytes:         1 << 20,
		CopyRate:          100 << 20,
		CleanRate:         64 << 20,
		HoldCommits:       true,
		QuiesceFrom:       64,
		Tick:              50 * env.Millisecond,
		ElectionTicks:     replica.ElectionTicks(0),
		BalanceTicks:      100,
		ProbationTicks:    6000,
		SpreadTicks:       20,
		StallTicks:        40,
		ScrubBytes:        64 << 10,
		ReserveBytes:      256 << 20,
		GroupShards:       8,
		GroupSegmentBytes: 1 << 20,
		MaxBatchBytes:     meta.DefaultMessageBytes,
		Codecs:            batch.NewCodecs(batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4()),
		Level:             api.HighestLevel,
	}
}

// stretch makes a number of ticks as much longer as the election timeout is longer than its default.
func (c *Config) stretch(ticks int) uint64 {
	return uint64(ticks * replica.ElectionTicks(c.ElectionTicks) / replica.ElectionTicks(0))
}

const defaultMemoryBytes = memory.DefaultBytes

func (c *Config) memoryShares() memory.Shares { return memory.Divide(c.MemoryBytes) }

// World is a node's only access to the outside: clock, disk, network, randomness and tracing.
type World struct {
	Clock   env.Clock
	Disk    env.Disk
	Network env.Network
	// JournalFree is Disk.Free for the journal's files, if they are on another file system than the rest.
	// Such a node needs OldestCall, to notice that the other disk hangs.
	JournalFree func() int64
	// Paired is set if the journal is outside the data folder, or has been; see bootstrap.PairingFile.
	Paired bool
	// ShortOfCPU, if not nil, reports whether the cores are nearly saturated. Slow syncs then say nothing about the disk.
	ShortOfCPU func() bool
	// Workers check, convert and copy batches. Without them the node does that between its other events.
	Workers env.Workers
	// Lender sends entries and answers. Without it they are copied, and Network sends them.
	Lender env.Lender
	// NewCodecs returns a set like Config.Codecs for one worker. It may be nil if workers do not really run
	// in parallel.
	NewCodecs func() batch.Codecs
	// Accepts reports whether something at an address accepted the latest connection that Network
	// opened to it. So the node can tell an absent peer from one that gives no answer, for example
	// because the handshake fails. It is nil in a world whose nodes have no connections.
	Accepts func(env.Endpoint) bool
	// Received counts the bytes that have arrived on a peer's link, also those of an unfinished message. So the
	// node can tell a slow link from a silent peer. The count may start again with each link. It may be nil.
	Received func(env.Endpoint) uint64
	// OldestCall returns the call of Disk that has waited longest for the machine, or the zero value. Without
	// it, the operator is told only of the journal's syncs and of reads.
	OldestCall func() DiskCall
	// Random is the node's stream of random numbers. Each start of a node gets a different stream.
	Random *prng.Stream
	Trace  trace.Sink
	// Limits are nil except in simulations. They are not in Config, because users do not set them.
	Limits *limits.Node
}

func (w World) accepts(at env.Endpoint) bool { return w.Accepts != nil && w.Accepts(at) }

// journalFits reports whether the journal may create a file of this size.
func (w World) journalFits(bytes, reserve int64) bool {
	if w.JournalFree == nil {
		return w.Disk.Free()-bytes >= reserve
	}
	// The reserve is for segments. The journal leaves room for itself only: a very large batch lengthens its file.
	return w.JournalFree()-bytes >= bytes
}

func (w World) allocate(length int) []byte {
	if w.Lender == nil {
		return make([]byte, length)
	}
	return w.Lender.Allocate(length)
}

// newPools returns a pool with the node's codecs, and one without any.
func (w World) newPools(me *self) (coding, copying *jobs.Pool) {
	// The codecs leave the node's Config, so that the loop cannot reach one.
	codecs := me.cfg.Codecs
	me.cfg.Codecs = batch.Codecs{}

	if w.Workers == nil {
		w.Workers = jobs.InLoop(me.clock.callAfter)
	}
	if w.NewCodecs == nil {
		w.NewCodecs = func() batch.Codecs { return codecs }
	}

	coding = jobs.New(w.Workers, w.NewCodecs, me.limits.CheckBytes)
	coding.MaxGrowth = me.cfg.memoryShares().Uncommitted / 2
	none := func() batch.Codecs { return batch.Codecs{} }
	copying = jobs.New(w.Workers, none, me.limits.CheckBytes)
	return coding, copying
}
