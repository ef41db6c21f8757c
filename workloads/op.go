// Package workloads decides what clients do in a run: it makes their operations from a seed, as
// data. Package runner carries them out, in simulated and in real runs alike. Package workloads
// never sees a client or a node.
//
// This package is not a stable API.
package workloads

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Action is the kind of an operation.
type Action string

// The actions of clients. A client knows the start and the end of a log only from the answers to
// its own operations.
const (
	// These actions append Count records. Produce uses the client's idempotent producer,
	// ProducePlain uses no producer id, and ProduceNone uses acks=none.
	Produce      Action = "produce"
	ProducePlain Action = "produce-plain"
	ProduceNone  Action = "produce-none"
	// Poll fetches from the client's position in the partition. If the records there were deleted,
	// it asks for the log start instead.
	Poll Action = "poll"
	// Reread fetches from an offset Op.Part thousandths of the way through the log, as far as the
	// client knows the log's start and end.
	Reread Action = "reread"
	// Tail fetches at the log end offset that the client knows. Beyond fetches Op.Count offsets
	// past it.
	Tail   Action = "tail"
	Beyond Action = "beyond"
	// Earliest asks for the log start, Latest for the end of the log.
	Earliest Action = "earliest"
	Latest   Action = "latest"
	// AtTime asks for the first record with the time stamp Stamp or a later one.
	AtTime Action = "at-time"
	// Trim deletes the oldest records: Op.Part thousandths of the log as the client knows it.
	// TrimAll deletes all records.
	Trim    Action = "trim"
	TrimAll Action = "trim-all"
	// Create and Delete create and delete the client's own topic. While the topic does not exist,
	// operations on it are skipped.
	Create Action = "create"
	Delete Action = "delete"
	// Init asks for a producer id, Renew for the next epoch of the client's last producer id.
	Init  Action = "init"
	Renew Action = "renew"
)

// Op is one operation of one client. Operations are independent: if one is removed, the others stay
// the same.
type Op struct {
	Client int `json:"client"`
	// Number counts the client's operations from 0.
	Number int `json:"number"`
	// At is when the operation should begin, counted from the start of the run. If the client is
	// busy then, it begins later.
	At     histories.Time `json:"at"`
	Action Action         `json:"do" needed:"true"`
	// Topic and Partition are the target of the action, if it has one.
	Topic string `json:"topic,omitempty"`
	// Own: this client creates and deletes the topic, and no other client writes to it.
	Own       bool          `json:"own,omitempty"`
	Partition api.Partition `json:"partition,omitempty"`
	// Count is how many records to produce, how many partitions to create, or how many offsets
	// beyond the end to fetch.
	Count int `json:"count,omitempty"`
	// Size is the size of each record's value, in bytes.
	Size int `json:"size,omitempty"`
	// Forged: the values are filled with bytes that look like batches of a node's journal.
	Forged bool `json:"forged,omitempty"`
	// Part is a position between the log start and the end as the client knows them, in
	// thousandths: 500 is the middle. Reread fetches from there, and Trim deletes the records
	// before it.
	Part int64 `json:"part,omitempty"`
	// Stamp is the time stamp of the first record to produce, or the time stamp to search for, in
	// milliseconds since 1970. If it is 0, records get the time of the client's clock.
	Stamp int64 `json:"stamp,omitempty"`
	// Wait is how long a fetch may wait for records, in milliseconds.
	Wait int32 `json:"wait,omitempty"`
}

// MaxRecords bounds the records of one operation.
const MaxRecords = 256

// Time is the time stamp of the i-th record, 0 if the operation has none. The time stamps of a
// batch are out of order on purpose: i*37%64 scatters them over 64 ms.
func (o *Op) Time(i int) api.Milliseconds {
	if o.Stamp == 0 {
		return 0
	}
	return api.Milliseconds(o.Stamp + int64(i)*37%64)
}

// Value is the i-th value that an operation produces, unique in the run. i is below MaxRecords.
func (o *Op) Value(i int) histories.Value {
	return histories.Value(o.Client+1)<<40 | histories.Value(o.Number)<<8 | histories.Value(i)
}

// SentBy is the inverse of Op.Value. It returns the client, the operation's number, and the
// record's index within the operation. If no workload made the value, client is -1.
func SentBy(v histories.Value) (client, operation, i int) {
	if v < 1<<40 || v >= 1<<62 {
		return -1, 0, 0
	}
	return int(v>>40) - 1, int(v >> 8 & (1<<32 - 1)), int(v & (MaxRecords - 1))
}
