// Package applog keeps an account of what an application's processes did on the wire, in either protocol:
// the records that they wrote and received, their commits and transactions, and the partitions that they
// owned. It never judges.
//
// The account is the cluster's view. An answer counts when a node sends it, even if it is then lost. A
// record that a client has fetched may still wait in the client's buffer.
package applog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// Log is the account of one run.
type Log struct {
	// Events are in the order of time.
	Events []*Event
	// Stored has all records that the cluster has stored, by ascending offset. That includes those that
	// were aborted, deleted or compacted away.
	Stored map[Partition][]*Record
	// Groups and Transactions are in the order of their first appearance.
	Groups       []*Group
	Transactions []*Transaction
	// Compacted has the partitions in which compaction has been on.
	Compacted map[Partition]bool
	// Tables has the results outside the cluster by name. Their rows are in Stored too.
	Tables map[string]*Table
	// Now is the time up to which the account goes.
	Now env.Time
	// Truncated: the run has exceeded a limit of the account, which ends there.
	Truncated bool
}

// Kind is what an Event tells. Each constant names the fields that it sets besides By.
type Kind int

// The kinds of events.
const (
	Started      Kind = iota + 1
	Stopping          // the process was asked to end, as by SIGTERM
	Exited            // it has ended by itself
	Killed            // it was killed
	Sent              // a produce request: Partition, Records, Transaction
	Stored            // its batch is in the log: Partition, Offset, Records, Transaction
	Acknowledged      // Partition, Offset, Records, Request
	Refused           // a produce has failed: Partition, Records, Code, Request
	Delivered         // the answer to a fetch: Partition, Offset (as asked for), Records, Group if it has one
	SoughtEnd         // the process has asked for the latest offset, and fetches from there: Partition, Offset
	CommitSent        // a request to move a committed offset: Group, Partition, Offset, Transaction
	Committed         // it has taken effect: the same, and Request
	Assigned          // Group, Partition
	Revoked           // Group, Partition
	Left              // a member has left by its own request: Group
	Expelled          // a member was removed without it: Group
	Ended             // a transaction is committed or aborted: Transaction
	Listed            // a Table was read: Partition, Offset (the number of rows), and Records until the next reading
	CallFailed        // a fault has dropped a call to a service, and broken its connection: Service
	AnswerLost        // the same, but the service has answered the call: Service
	Reconnected       // the first answer after one of those two: Service
)

// Event is one thing that a process did, or that happened to it.
type Event struct {
	// Index is the position in Log.Events.
	Index int
	// At is the time of the world's agenda.
	At   env.Time
	Kind Kind
	// By is never nil.
	By          *Instance
	Group       *Group
	Partition   Partition
	Offset      api.Offset
	Records     []*Record
	Transaction *Transaction
	Code        api.Code
	Service     string
	// Fate is set in a CommitSent or Committed of a share group. That is about its Records alone, and Offset follows the last.
	Fate Fate
	// Request is the Sent or CommitSent that has led to this event.
	Request *Event
}

// Before reports whether e has happened, and other has happened later or never. Nil means never.
func (e *Event) Before(other *Event) bool { return e != nil && (other == nil || e.Index < other.Index) }

// Instance is a process from one start until it ends.
type Instance struct {
	Process string
	// Nth counts the starts of the process from 1.
	Nth int
	// Harness: this is the test that feeds and checks the application, and no part of it.
	Harness bool
	// NoAcks: it has produced with acks=0. Failed: it has exited with an error.
	NoAcks, Failed bool
	// Fenceable: the offsets of its latest transaction named a member, so the group could refuse them.
	Fenceable bool
	// Stopping and End are nil until they happen. End is Exited or Killed.
	Stopping, End *Event
	// LastLines has the last lines that it has logged before it was asked to stop.
	LastLines []string
	// Joining has the members of a classic group, while this instance waits for the answer to its join.
	// Like LastLines, it does not change during a shutdown.
	Joining []*Member
}

// Logged keeps a line among LastLines. A line that repeats is kept once, so that it displaces no other.
func (in *Instance) Logged(line string) {
	const maxLines = 5
	if in.Stopping == nil {
		others := slices.DeleteFunc(in.LastLines, func(known string) bool { return known == line })
		in.LastLines = append(others[max(len(others)+1-maxLines, 0):], line)
	}
}

// Partition names a partition.
type Partition struct {
	Topic string
	Index int32
}

// String returns a name such as "orders/2".
func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Index) }

// Compare orders partitions by topic and index.
func (p Partition) Compare(other Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, other.Topic), cmp.Compare(p.Index, other.Index))
}

// Record is a record that a process has sent.
type Record struct {
	batch.Record
	Partition Partition
	// Offset is -1 unless the record is stored.
	Offset api.Offset
	Batch  *Batch
	// RetryOf is the first attempt, if the record is sent again without idempotence.
	RetryOf *Record
	// Deliveries has the fetches that brought it to the application.
	Deliveries []*Event
	// Ends has the Committed events with which share groups have finished it.
	Ends []*Event
}

// Visible reports whether the record is stored, and its transaction, if it has one, is committed.
func (r *Record) Visible() bool {
	return r.Batch.Stored != nil && (r.Batch.Transaction == nil || r.Batch.Transaction.Committed)
}

// Aborted reports whether the record belongs to an aborted transaction.
func (r *Record) Aborted() bool {
	t := r.Batch.Transaction
	return t != nil && t.End != nil && !t.Committed
}

// Batch has the records of one produce request. The retries of an idempotent producer are one Batch.
type Batch struct {
	Records []*Record
	// Sent is the first attempt, and never nil. The others are nil unless they have happened.
	Sent, Stored, Acknowledged, Refused *Event
	Transaction                         *Transaction
	Idempotent                          bool
	// TakenFor is a stored batch with the same sequence number and other records, or nil. A node has
	// acknowledged this batch as a retry of that one.
	TakenFor *Batch
}

// Transaction is one transaction of a producer.
type Transaction struct {
	// ID is the transactional id.
	ID string
	// Begin is its first write or commit of offsets. End is nil while it is open.
	Begin, End *Event
	Committed  bool
	// Offsets has the CommitSent events that take effect with it.
	Offsets []*Event
}

// Group is a consumer group or a share group.
type Group struct {
	Name  string
	Share bool
	// Members has the current members, oldest first. A killed one stays until the coordinator expels it.
	Members []*Member
	// Committed has each partition that the group has read, and its committed offset or -1.
	Committed map[Partition]api.Offset
}

// Member is a member of a group.
type Member struct {
	// KafkaID is the id of a Kafka client, and ID that of a native one.
	KafkaID string
	ID      uint64
	By      *Instance
	// Partitions has what the member was last told that it owns, in order.
	Partitions []Partition
	// known: the oracle has had the member. leaving: it has asked to leave.
	known, leaving bool
}
