// Package story tells in a few lines what went wrong in a run: the verdict in one sentence, the
// events that led to it, and commands with which the reader can find out more. People read it on a
// terminal and at the top of a run's page.
//
// A story is chosen by the fields of findings and events alone. Their texts are quoted, and never
// searched, so a reworded message changes no story.
//
// # How a story is made
//
//  1. [Tell] takes the run's first finding and its subject: the partition, record and hosts that it
//     is about. The subject and the recording form the facts, which are read-only.
//  2. The dispatcher passes each event up to the failure to a narrator. The narrator returns a text
//     and a relevance score, called worth. A score of 0 leaves the event out.
//  3. fold merges near-duplicates. dispatcher.hindsight adds the lines that need a view of the whole
//     run, such as a member's last heartbeat.
//  4. choose keeps at most [MaxLines] lines, those with the highest scores, and
//     [Story.Write] prints them.
//
// A narrator is a type that lives in one file and owns its state:
//
//	recordPath    record.go        the failure's record, from its producer to its readers
//	replicas      replicas.go      roles and progress of the partition's replicas
//	partitionLog  partition.go     segments, checkpoints, votes
//	members       members.go       members of a consumer group
//	transactions  transactions.go  the failure's transactions, from first write to last marker
//	requests      requests.go      operators' requests, and other messages
//	hosts         hosts.go         starts, power failures, log messages
//	faults        faults.go        injected faults
//
// Other narrators may query replicas and members through their methods, but never change them. A
// line that needs no state comes from a plain function of the facts.
//
// # Where to add a kind of line
//
//   - A line about one event: add a case to the narrator of its topic. If the event does not reach
//     that narrator yet, route it in dispatch.go. Keep new state in the narrator, not in the facts.
//   - A line that needs a search of the run: add a function to evidence.go, and call it in
//     dispatcher.hindsight.
//   - A line for certain failures only: test an oracle.Aspect of the subject in the narrator.
//   - Other words: package faultkind has those for faults, meanings.go and cases.go those for failures.
//
// This package is not a stable API.
package story

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// Story is a short, human-readable summary of a run: its verdict and the events that led to it.
type Story struct {
	Verdict checker.Verdict
	// Name of the failure, such as ack-not-durable; "" if the run passed.
	Name string
	// Headline says in one sentence what went wrong, or that nothing did. Detail names the record,
	// the nodes and the operations that show it. LookAt says where the cause often is.
	Headline, Detail, LookAt string
	// Caveat says why the run is outside the fault model, or is "".
	Caveat string
	// Legend translates the numbers in Detail into the names that the lines use. It also names the
	// transaction of the failure's record, and the protocol of each client. It may be "".
	Legend string
	// Facts are the seed, the workload and the like.
	Facts []string
	// Also names the run's other findings in a sentence. It is "" if there are none.
	Also string
	// Faults are the faults injected before the failure. FaultsTitle is their heading, which says
	// whether all of them are known to be necessary to reproduce the failure.
	FaultsTitle string
	Faults      []Line
	// Lines are the events that led to the failure, in order.
	Lines []Line
	// Focus and Losses are set by OfHistory. Focus is the event of the proof that is nearest to the harm, or 0.
	Focus  histories.Index
	Losses []Loss
	// Promises, Waits and Sections are set by OfHistory too. Summary prints them, and Write does not.
	Promises []Promise
	Waits    []Wait
	Sections []Section
	// Code is the broker's or client's call stack when the failure showed, or when the wrong
	// response was sent, innermost function first. It is empty if the failure shows in no single
	// event.
	Code []string
	// Commands are the commands with which the user can look into the run.
	Commands []Command
	// Partition is the partition that the failure is about, or "".
	Partition string
	// Replicas are the nodes whose replicas of Partition the failure is about.
	Replicas []string
	// Offset is the offset that the failure is about, or histories.NoOffset.
	Offset api.Offset
	// Record is the record that the failure is about, or histories.Unreadable.
	Record histories.Value
	// Application is set if the failure is that of a user's program. Cause and Fix are the usual cause
	// of the failure and its remedy, if they are known.
	Application *Application
	Cause, Fix  string
}

// Line is one thing that happened.
type Line struct {
	// Micros is the time in microseconds since the cluster was ready.
	Micros int64
	Text   string
	// Event is the position of the event in the recording, or -1 if the run was not recorded. See also OfHistory.
	Event int
	// Wrong marks the event at which something went wrong.
	Wrong bool
}

// Command is a command line to copy, and what it is for.
type Command struct {
	For, Line string
	// Page is true if the command writes the page of the run.
	Page bool
}
