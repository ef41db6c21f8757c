// Package api is the vocabulary of Reprise: the messages that cross a network (api.proto), the
// types for ids and other numbers, and the table of errors. It has no behaviour beyond encoding and
// never imports another package of the project.
package api

import (
	"hash/crc32"
	"strconv"
	"time"
)

//go:generate make -C ../.. generate

// NodeID identifies a node. Meta never gives the same id to two nodes. 0 means no node.
type NodeID uint64

// GroupID identifies a raft group, and is never reused. Group 0 is the meta group.
type GroupID uint64

// MetaGroup is the raft group that holds nodes, topics, users and producer ids; "meta" for short.
const MetaGroup GroupID = 0

// GroupsTopic is the topic whose partitions hold consumer groups instead of records. Clients do not
// write to it or read it.
const GroupsTopic = "__groups"

// RestoreGroup names the consumer group that exists while the restore of a topic is unfinished.
func RestoreGroup(id TopicID) string { return "__restore-" + strconv.FormatUint(uint64(id), 10) }

// OffsetsTopic is the name under which Kafka's clients see GroupsTopic, and read the commits in it.
const OffsetsTopic = "__consumer_offsets"

// GroupShard returns the partition of GroupsTopic that holds a consumer group. The second parameter
// is the number of partitions of that topic.
func GroupShard(group string, partitions int) Partition {
	if partitions <= 0 {
		return 0
	}
	return Partition(crc32.Checksum([]byte(group), castagnoli) % uint32(partitions))
}

// ReplicaID is the raft id of a replica. A replica that is removed and added again gets a new id. 0
// means no replica.
type ReplicaID uint64

// TopicID identifies a topic. A topic that is deleted and created again gets a new id. 0 means no
// topic.
type TopicID uint64

// Partition is the number of a partition in its topic, from 0.
type Partition int32

// Offset is the number of a record in its partition. Offsets begin at 0. Readers see gaps where
// transactions have left markers or aborted records, and where compaction has removed records.
type Offset int64

// Index is the number of an entry in a raft log. The first entry has index 2, because index 1
// stands for the initial state of the raft group.
type Index uint64

// Term is a raft term.
type Term uint64

// ProducerID identifies an idempotent producer. The first id is 1, and 0 means no producer.
type ProducerID int64

// Epoch counts the incarnations of a producer id, from 0 to 32767, as Kafka's producer epoch.
type Epoch int16

// Sequence numbers the records that one producer sends to a partition. It begins at 0, and after
// 2^31-1 comes 0 again.
type Sequence int32

// TransactionNumber identifies a transaction among those of its coordinator's shard. Numbers rise
// from 1, and 0 means no transaction.
type TransactionNumber uint64

// Level is the format version of the commands and saved states in a cluster's logs. A cluster takes
// the highest level that all of its nodes know. So nodes of two releases can read the same logs
// during an upgrade.
type Level uint64

// HighestLevel is the highest cluster level (log format version) that this release supports. A
// release that reports no level supports only level 0.
const HighestLevel Level = 13

const (
	// IdempotencyLevel is the cluster level from which meta honours Request.IdempotencyToken.
	IdempotencyLevel Level = 3
	// ReplicaChangesLevel is the cluster level from which a move can be cancelled, and a topic's
	// replication factor can be changed.
	ReplicaChangesLevel Level = 3
	// IdempotencyTokenBytes is the length of that token.
	IdempotencyTokenBytes = 16
	// KafkaLevel is the cluster level from which nodes serve Kafka's protocol, and logs may hold what
	// it brings.
	KafkaLevel Level = 4
	// TransactionLevel is the cluster level from which logs may hold transactions.
	TransactionLevel Level = 5
	// CompactionLevel is the cluster level from which compacted topics are cleaned.
	CompactionLevel Level = 6
	// OperationsLevel is the cluster level from which logs may hold racks, restored records and
	// the commands of a recovery.
	OperationsLevel Level = 7
	// IntegrityLevel is the cluster level of format 9; docs/reference/compatibility.md lists what it adds.
	IntegrityLevel Level = 8
	// SettingsLevel is the cluster level of format 10, which brings the cluster's settings and quotas.
	SettingsLevel Level = 9
	// FlowLevel is the cluster level of format 11; docs/reference/compatibility.md lists what it adds.
	FlowLevel Level = 10
	// ShareLevel is the cluster level of format 12, which brings share groups and the configs of groups.
	ShareLevel Level = 11
	// ProductionLevel is the cluster level of format 13; docs/reference/compatibility.md lists what it adds.
	ProductionLevel Level = 12
	// SafetyLevel is the cluster level of format 14; docs/reference/compatibility.md lists what it adds.
	SafetyLevel Level = 13
)

// Milliseconds is a time of the wall clock since the Unix epoch, or a duration.
type Milliseconds int64

// Time returns the same moment in UTC.
func (m Milliseconds) Time() time.Time { return time.UnixMilli(int64(m)).UTC() }

// Idle is IdleMs as a duration.
func (p *ProducerState) Idle() time.Duration { return time.Duration(p.GetIdleMs()) * time.Millisecond }
