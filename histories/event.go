package histories

import (
	"fmt"
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// Index is the position of an event in its history. The first event has index 0.
type Index int64

// Never: the index of an event that has not happened when the history ends.
const Never Index = math.MaxInt64

// Time is nanoseconds since the start of the run. It never goes back.
type Time int64

// Process is the number of a client process. The first client process of a run has number 0.
type Process int64

// Nemesis is the process number of events that belong to no client operation, such as faults.
// Jepsen uses this name for the process that injects faults.
const Nemesis Process = -1

// Value is the number that a record carries. Each record that clients send carries a different
// number.
type Value int64

// Key is the number of a record's key, from 1 on. It is 0 for a record without a key.
type Key int64

// Txn is the number of a transaction, from 1 on. It is unique in the history: a client that tries
// again after an abort uses a new one.
type Txn int64

// Unreadable is the value of a record that is shorter than MinPayload, and so cannot carry one.
const Unreadable Value = -1

// NoOffset stands for an offset that the client was not told.
const NoOffset api.Offset = -1

// MaxOffset is the highest offset that the checker can judge.
const MaxOffset api.Offset = 1<<62 - 1<<32

// Kind says whether an event begins an operation, ends it, or is a standalone note, such as a fault
// or a change of leader.
type Kind uint8

// Kinds of events.
const (
	// Invoke: a process began an operation.
	Invoke Kind = iota
	// Ok: the operation happened; the answer is known.
	Ok
	// Fail: the operation did not happen and never will.
	Fail
	// Info: the operation may have happened, or may still happen.
	Info
	// Noted: a note, such as a fault or a change of leader. It belongs to no operation.
	Noted
)

var kindNames = [...]string{Invoke: "invoke", Ok: "ok", Fail: "fail", Info: "info", Noted: "note"}

// String returns the kind's name as it is written in a history.
func (k Kind) String() string { return name(kindNames[:], int(k)) }

// Op says what an event is about: a client operation such as Produce, or an occurrence such as
// Fault.
type Op uint8

// Values of Op. Those from Fault to Retention and from Jepsen to Drained, Occasion, LoadEnded and Recovered are for
// standalone events (Note).
const (
	Produce Op = iota
	Fetch
	ListOffsets
	DeleteRecords
	CreateTopic
	DeleteTopic
	InitProducer
	// Commit sets the offsets of a consumer group; FetchOffset reads the offset of one partition.
	Commit
	FetchOffset
	// Fault: a fault begins or ends, or happens at a single moment.
	Fault
	// Leader: a node became the leader of a raft group.
	Leader
	// Assigned: a member of a consumer group starts to read a partition.
	Assigned
	// Processed: a member has processed a partition's records up to an offset.
	Processed
	// Revoked: a member has stopped reading a partition, and gives it up.
	Revoked
	// Lost: a partition was taken from a member.
	Lost
	// Retention: the broker may delete old records of a topic by itself, at any time of the run.
	Retention
	// EndTxn commits or aborts a transaction.
	EndTxn
	// Jepsen: the history was translated from Jepsen's kafka workload, and is judged by its rules.
	Jepsen
	// Compaction: from now on the broker may compact a topic.
	Compaction
	// OpenTransactions: the final read does not wait for transactions to end.
	OpenTransactions
	// Allowed: the cluster does not promise to avoid the anomaly Note.Name, in one topic or in all.
	// Note.Target may limit that to some circumstances.
	Allowed
	// Share gives the settings of a share group.
	Share
	// Drained: a share group has nothing left to deliver below an offset.
	Drained
	// Acquire takes records of a partition for a member of a share group, and locks them.
	Acquire
	// Acknowledge says what has become of acquired records.
	Acknowledge
	// ResetShare moves a share group's start in a partition, or deletes its state there.
	ResetShare
	// Occasion: a client has put the promise Note.Name to a test that the operations do not show.
	Occasion
	// LoadEnded: clients begin no new work. They finish what is under way, and the final read follows.
	LoadEnded
	// Registry is a request to a schema registry; see RegistryRequest.
	Registry
	// Recovered: the recovery of a partition has ended, and has given up the offsets from Note.Offset to Note.Next.
	Recovered
)

func (o Op) isNote() bool {
	return Fault <= o && o <= Retention || Jepsen <= o && o <= Drained || o == Occasion || o == LoadEnded || o == Recovered
}

var opNames = [...]string{
	Produce: "produce", Fetch: "fetch", ListOffsets: "list_offsets", DeleteRecords: "delete_records",
	CreateTopic: "create_topic", DeleteTopic: "delete_topic", InitProducer: "init_producer",
	Commit: "commit", FetchOffset: "fetch_offset",
	Fault: "fault", Leader: "leader", Assigned: "assigned", Processed: "processed", Revoked: "revoked", Lost: "lost",
	Retention: "retention", EndTxn: "end_txn", Jepsen: "jepsen", Compaction: "compaction", OpenTransactions: "open_transactions",
	Allowed: "allowed", Share: "share", Drained: "drained", Acquire: "acquire", Acknowledge: "acknowledge", ResetShare: "reset_share",
	Occasion: "occasion", LoadEnded: "load_ended", Registry: "registry", Recovered: "recovered",
}

// String returns the operation's name as it is written in a history.
func (o Op) String() string { return name(opNames[:], int(o)) }

// Phase tells whether an event marks the beginning or the end of a fault.
type Phase uint8

// Phases of a fault.
const (
	// Point: the fault has no duration.
	Point Phase = iota
	Begin
	End
)

var phaseNames = [...]string{Point: "point", Begin: "begin", End: "end"}

// String returns the phase's name as it is written in a history.
func (p Phase) String() string { return name(phaseNames[:], int(p)) }

// Event is one line of a history.
type Event struct {
	Index   Index
	Time    Time
	Process Process
	Kind    Kind
	Op      Op
	// Call is set on an Invoke, and only there.
	Call *Call
	// Answer is set on an Ok. It may also be set on the Fail or Info of a Fetch.
	Answer *Answer
	// Code is set on a Fail or Info.
	Code api.Code
	// Note is set on a Noted event, and only there.
	Note *Note
}

// Call is the request of an operation. Fields that the operation does not use are zero.
type Call struct {
	Op Op
	// Topic is the topic's name; every operation but InitProducer, Commit, EndTxn and Registry has one.
	Topic     string
	Partition api.Partition
	// Values are the values that a Produce sends, in one record batch.
	Values []Value
	// Times are the time stamps of the values, or nil if they are not known.
	Times []int64
	// MayStamp: the broker may replace Times by its own time, so only the answer tells whether they hold.
	MayStamp bool
	Acks     api.Acks
	// Producer and Epoch identify an idempotent producer. Producer 0 means that there is none. An
	// InitProducer that names a Producer asks for that producer's next epoch.
	Producer api.ProducerID
	Epoch    api.Epoch
	// Sequence is the sequence number of the first record of a Produce.
	Sequence api.Sequence
	// Offset is where a Fetch begins. DeleteRecords deletes the records below it.
	Offset api.Offset
	// Spec says whether ListOffsets asks for the log start, the end, a time stamp or the highest time stamp.
	Spec api.OffsetSpec
	// Time is the time stamp that ListOffsets looks for if Spec is AT_TIME.
	Time int64
	// Partitions is the number of partitions that CreateTopic asks for.
	Partitions int32
	// Continue: the Fetch begins right after the last record that this process received from the
	// partition.
	Continue bool
	// Final: the operation is part of the full read at the end of the run.
	Final bool
	// Group is the consumer group of a Commit or FetchOffset, or of a Fetch by a member. Member is
	// the member's id, or 0 for a client outside the group. In a share group, it names one share session.
	Group  string
	Member uint64
	// Offsets are the offsets that a Commit sets. All are committed, or none. In an Acknowledge
	// they are records of the call's partition, and have only Offset and Ack.
	Offsets []GroupOffset
	// Txn is the transaction of a Produce, Fetch, Commit or EndTxn, or 0.
	Txn Txn
	// Commit says whether an EndTxn commits or aborts.
	Commit bool
	// From[i] is the input from which a Produce made Values[i]. From is nil if there are no inputs.
	From []Value
	// Isolation says what a Fetch, ListOffsets or Acquire sees of transactions.
	Isolation api.Isolation
	// Keys[i] is the key of Values[i]. Keys is nil if no record has a key.
	Keys []Key
	// Tombstones are those of the Values that delete their keys, in the same order.
	Tombstones []Value
	// Registry is set for a Registry operation, and only there.
	Registry *RegistryCall
}

// GroupOffset is a group's committed offset in a partition: the next record to read. In an
// Acknowledge, it is one record.
type GroupOffset struct {
	Topic     string
	Partition api.Partition
	Ack       Ack
	Offset    api.Offset
}

// Answer is the response to an operation. Fields that the operation does not use are zero.
type Answer struct {
	// Offset is the offset of the first record of a Produce, or the result of a ListOffsets or
	// FetchOffset. It is NoOffset if the group has not committed an offset.
	Offset api.Offset
	// Found: ListOffsets found a record for the time stamp. Time is the time stamp of that record.
	// After a Produce, Time is the one that the broker gave all records, or 0.
	Found bool
	Time  int64
	// Records are what a Fetch or Acquire returned, in the order of their offsets.
	Records []Record
	// HighWatermark is the partition's high watermark in the answer to a Fetch, or NoOffset.
	HighWatermark api.Offset
	// LogStart is the partition's log start, or NoOffset if the client did not learn it. For a
	// ListOffsets by time stamp, it is the offset where the search began.
	LogStart api.Offset
	// Producer and Epoch are the result of an InitProducer.
	Producer api.ProducerID
	Epoch    api.Epoch
	// Term is the term in which the node led when it was sent an Acquire or Acknowledge, or 0 if the
	// client does not know. It has 32 bits, as a leader epoch does. For a ListOffsets it is the term that
	// the answer names, counted as in Leader notes.
	Term int32
	// Stable is the last stable offset, if a Fetch was told one beside the high watermark.
	Stable *api.Offset
	// Next is where the reader goes on, if a Fetch ended with offsets that have no record for it.
	// After a ListOffsets for the highest time stamp, the search has covered the offsets below it.
	// Otherwise it is 0.
	Next api.Offset
	// Registry is set for a Registry operation, and only there.
	Registry *RegistryAnswer
}

// Record is one record as a client read it.
type Record struct {
	Offset api.Offset
	Value  Value
	// Corrupt: the payload failed its checksum, so Value may be wrong.
	Corrupt bool
	// Changed names a part that is not as it was sent, although the payload is whole. It is 0 if there is none.
	Changed Part
	// Deliveries is the broker's count in the answer to an Acquire, from 1 on.
	Deliveries int16
}

// Part is a field of a record.
type Part uint8

// Parts of a record. A changed ValuePart is null instead of empty, or the other way round.
const (
	KeyPart Part = iota + 1
	HeadersPart
	TimestampPart
	ValuePart
)

var partNames = [...]string{KeyPart: "key", HeadersPart: "headers", TimestampPart: "timestamp", ValuePart: "value"}

// String returns the part's name as it is written in a history.
func (p Part) String() string { return name(partNames[:], int(p)) }

// Note is an event that no client saw, such as a fault.
type Note struct {
	Op Op
	// Name, Target and Phase describe a Fault. The Target of a Jepsen note says what the translation
	// had to leave out. An Occasion has the Name of a promise, and its Target says what was tried.
	Name   string
	Target string
	Phase  Phase
	// Topic and Partition say which partition a note is about. A Leader note without a topic is
	// about the meta group. A Retention or Compaction note without a topic is about every topic.
	Topic     string
	Partition api.Partition
	Term      api.Term
	Node      api.NodeID
	// Group and Member are set for Assigned, Processed, Revoked and Lost. Share and Drained have a Group.
	Group  string
	Member uint64
	// Offset is where the member begins to read (Assigned), or one past the last processed record
	// (Processed, Drained).
	Offset api.Offset
	// Next is the lowest offset of a new record after a recovery (Recovered), whose Offset is the first that may be lost.
	Next api.Offset
	// Committed is true if an Assigned member begins at the group's committed offset.
	Committed bool
	// Stale is true if an Assigned member begins after its successor, because a fault hides from it that
	// its lease is over. Only the simulator knows that.
	Stale bool
	// DeleteRetention is how long Compaction keeps a tombstone at least.
	DeleteRetention Time
	// DeliveryLimit and Lock are the settings of a Share note: how often a record is delivered at most, and
	// how long a lock lasts at least. The checker does not judge by one that is 0.
	DeliveryLimit int16
	Lock          Time
}

// name gives the name of the i-th value of an enumeration.
func name(names []string, i int) string {
	if i < len(names) {
		return names[i]
	}
	return fmt.Sprintf("%d?", i)
}
