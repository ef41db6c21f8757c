// Package trace lets the core report events, without a clock or a file. The core passes each Event
// to a Sink. A real node writes events to its log. The simulator counts them, and shows leader
// changes beside a history.
//
// An event never changes what the core does next.
//
// This package is not a stable API.
package trace

import "github.com/reprise-mq/reprise/broker/api"

// Level is the urgency of an event.
type Level uint8

// Levels, from the least to the most urgent.
const (
	// Mark: a rare path was taken. The simulator counts these, to see whether its runs cover the
	// path.
	Mark Level = iota
	// Info: a change that an operator wants to find in the log.
	Info
	// Warn: something is wrong, but the node can go on.
	Warn
	// Fatal: the node cannot go on.
	Fatal
)

// Event is something that happened. Fields that do not apply are zero.
type Event struct {
	Level Level
	// Name is a fixed text, such as "became leader". All events of one kind share it.
	Name  string
	Group api.GroupID
	// Partition is the name of Group's partition, such as orders/2. It is "" for the meta group, or
	// if the node does not know the name.
	Partition string
	Replica   api.ReplicaID
	Term      api.Term
	Index     api.Index
	// File is the file that the event is about. Bytes is how many of its bytes the event is about.
	File  string
	Bytes int64
	// Detail is free text for people.
	Detail string
}

// Sink takes events. It must not call back into the core.
type Sink func(Event)

// Discard is a sink that drops all events.
func Discard(Event) {}
