// Package recording keeps a run as typed events: messages, disk writes, the state of replicas,
// faults, and what nodes report. The run's story and page show these events, and 'reprise-sim
// trace' prints them.
//
// Tools decide by the fields of an event. Its texts are for people, and their wording may change.
//
// A recording does not change the run: everything happens as it would without one.
//
// This package is not a stable API.
package recording

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/histories"
)

// Kind says what kind of event an Event is.
type Kind string

const (
	// Sent: a message left its sender.
	Sent Kind = "sent"
	// Arrived: a message reached the process that it was for. It has the same Message number as when
	// it was sent. A duplicated message arrives twice, and a lost one never.
	Arrived Kind = "arrived"
	// Wrote: a process wrote to its disk, but a power failure may still destroy the data.
	Wrote Kind = "wrote"
	// Synced: data was synced to the disk. From now on it survives any power failure.
	Synced Kind = "synced"
	// Changed: the state of a replica has changed.
	Changed Kind = "changed"
	// Started: the process of a host began.
	Started Kind = "started"
	// Stopped: the process of a host has ended, in whatever way.
	Stopped Kind = "stopped"
	// Noted: there was a fault, or a node reported something in its trace.
	Noted Kind = "noted"
	// Asked: a client began an operation.
	Asked Kind = "asked"
	// Told: a client has learned the outcome of an operation.
	Told Kind = "told"
	// Owned: a partition was given to a member of a consumer group or taken from it, or the member
	// has processed records.
	Owned Kind = "owned"
)

// Names of the simulator's own notes that tools tell apart; see Event.Name.
const (
	// Healed: all faults end.
	Healed = "everything heals"
	// Logged: a user's program logs a line.
	Logged = "program logs"
	// Warned: a user's program logs a warning or an error, or it fails or restarts.
	Warned = "program warns"
	// SyncFailed: a process is told that a sync has failed.
	SyncFailed = "gets an error for the sync of"
	// Closes: a member closes its consumer.
	Closes = "closes its consumer, because "
	// LosesPower: a node loses what it has not synced.
	LosesPower = "loses power"
	// Scripted: a scripted phase of the run, such as a recovery, takes its next step.
	Scripted = "scripted step"
	// FinalCheck: all nodes are stopped and started at the end of the run.
	FinalCheck = "no fault: the run ends with a restart of all nodes, to check their disks"
)

// Event is one thing that happened.
type Event struct {
	At   env.Time `json:"at"`
	Kind Kind     `json:"kind"`
	// Host is the name of the host on which the event happened, such as n3 or c1. It is "" if the
	// event concerns the whole cluster.
	Host string `json:"host,omitempty"`
	// Peer is the host at the other end of a message, and Message is the message's id.
	Peer    string `json:"peer,omitempty"`
	Message uint64 `json:"message,omitempty"`
	// Answers is, for a response, the message id of its request.
	Answers uint64 `json:"answers,omitempty"`
	// Stack identifies the call stack that sent a response; see Recording.CodeOf.
	Stack int `json:"stack,omitempty"`
	// Text says what happened, in plain words. Parts adds the details for each partition involved.
	Text  string `json:"text,omitempty"`
	Parts []Part `json:"parts,omitempty"`
	// Detail is the part of Text or Parts that the other fields do not say, such as the message of an
	// error.
	Detail string `json:"detail,omitempty"`
	// Name is shared by all notes of a kind, such as "became leader" or Healed. Only events of the
	// kind Noted have one.
	Name string `json:"name,omitempty"`
	// Traced is true for a note from a node's trace, which has a Level.
	Traced bool        `json:"traced,omitempty"`
	Level  trace.Level `json:"level,omitempty"`
	// Fault is set in the note about a fault.
	Fault *Fault `json:"fault,omitempty"`
	// Call is set if the event sends a request or a response.
	Call *Call `json:"call,omitempty"`
	// File is set in events of the kinds Wrote and Synced.
	File *File `json:"file,omitempty"`
	// State is the new state in an event of the kind Changed. Other events have none.
	State *State `json:"state,omitempty"`
	// Index is the position of the event in the clients' history, which has the details. Only
	// events of the kinds Asked, Told and Owned have an Index.
	Index histories.Index `json:"index,omitempty"`
}

// Part is what an event says about one partition, or about the meta group.
type Part struct {
	// Partition is the name of the partition, such as orders/2, or "meta" for the meta group.
	Partition string `json:"partition"`
	// Group is the raft group, if the event is about its log.
	Group api.GroupID `json:"group,omitempty"`
	Text  string      `json:"text,omitempty"`
	Tags  []Tag       `json:"tags,omitempty"`
	// Term is the term that a node's note is about, or 0.
	Term api.Term `json:"term,omitempty"`
	// First and Last are the first and the last log entry that the event is about, or 0 if there is
	// none.
	First api.Index `json:"first,omitempty"`
	Last  api.Index `json:"last,omitempty"`
	// Offset is the offset of the first record, or histories.NoOffset if there is none.
	Offset api.Offset `json:"offset"`
	// Values are the records that the event is about.
	Values []histories.Value `json:"values,omitempty"`
	// Writes are the entries that belong to transactions.
	Writes []Write `json:"writes,omitempty"`
	// Cleans has the first offset and the end of each entry that is a piece of a compaction pass.
	Cleans [][2]api.Offset `json:"cleans,omitempty"`
}

// State is the state of one replica. Written, Synced, Committed and Applied are indexes of log
// entries: Written is the index of the last written entry, and so on.
type State struct {
	Group   api.GroupID   `json:"group"`
	Replica api.ReplicaID `json:"replica"`
	Role    string        `json:"role"` // the raft role, copied from replica.Status
	Term    api.Term      `json:"term"`
	// Only entries up to Synced survive a power failure.
	Written   api.Index `json:"written"`
	Synced    api.Index `json:"synced"`
	Committed api.Index `json:"committed"`
	Applied   api.Index `json:"applied"`
	// Offset is the partition's next offset after the entry with the index Applied.
	Offset api.Offset `json:"offset"`
}

// groupPart returns a Part with a raft group and a text, but without log entries and records.
func groupPart(group api.GroupID, format string, args ...any) Part {
	return Part{Group: group, Offset: histories.NoOffset, Text: fmt.Sprintf(format, args...)}
}

// Recording is what happened in a run, in order.
type Recording struct {
	Events []Event `json:"events"`
	// Omitted is how many events are missing at the end, because there were more than MaxEvents.
	Omitted int `json:"omitted,omitempty"`
	// Found is the position, from 1, of the event at which the run's failure was detected. It is 0
	// if the run did not fail, or if the failure is not tied to a single event.
	Found int `json:"found,omitempty"`
	// Code is the broker's or client's call stack at the failure, innermost function first.
	Code []string `json:"code,omitempty"`
	// Stacks are the distinct call stacks from which responses were sent.
	Stacks [][]string `json:"stacks,omitempty"`
	// Ready is when the cluster became ready. Times shown to the user are relative to it.
	Ready env.Time `json:"ready"`
	// Names are the names of the raft groups: the partition, such as orders/2, or meta.
	Names map[api.GroupID]string `json:"names"`
	// Nodes has the host of each node id. Nodes get their ids in the order in which they join, so
	// node 3 need not be n3.
	Nodes map[api.NodeID]string `json:"nodes,omitempty"`
	// KafkaClients are the hosts that have connected by Kafka's protocol.
	KafkaClients []string `json:"kafka_clients,omitempty"`
}

// Partition returns the name of the partition that a raft group replicates, such as orders/2, or
// "meta". For an unknown group it returns "group N".
func (r *Recording) Partition(group api.GroupID) string {
	if name := r.Names[group]; name != "" {
		return name
	}
	return fmt.Sprintf("group %d", group)
}

// MaxEvents is the maximum number of events in a recording. A standard run has a quarter as many.
const MaxEvents = 1_000_000

// Micros returns the time of an event in microseconds since the cluster was ready.
func (r *Recording) Micros(e *Event) int64 { return int64((e.At - r.Ready) / env.Microsecond) }

// Name is the short name of a host: n3 for the node n3:9092. A client's connection, such as c1#7,
// has the short name of the client, c1.
func Name(host env.Endpoint) string {
	name, _, _ := strings.Cut(string(host), ":")
	name, _, _ = strings.Cut(name, "#")
	return name
}
