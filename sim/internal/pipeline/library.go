package pipeline

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Application is a worker or a reader. It outlives the crashes of its process.
type Application interface {
	// Start is called in each new process.
	Start(Library)
	// Crashed is called when the process has ended.
	Crashed()
	// Missing describes what the pipeline waits for.
	Missing() testbed.Unmet
}

// Library is a client library in one process: our own, or one that speaks Kafka's protocol. It
// records nothing in the history. Each call ends, at the latest when the faults are over.
type Library interface {
	After(d env.Time, do func())
	// Open takes a transactional id over, and subscribes to the job's input.
	Open(job Job, done func(Session, Outcome))
	// Fetch reads committed records.
	Fetch(from histories.GroupOffset, wait env.Time, done func(Fetched, Outcome))
}

// Job is what a worker does.
type Job struct {
	plan.Step
	// ID is the transactional id.
	ID string
	// Group reads the topic Input, from its earliest offsets. Both are empty in the first step.
	Group, Input string
	Output       string
	// Timeout is that of a transaction, and Session that of the group's member.
	Timeout, Session env.Time
	// staging records that offsets are staged. It returns the function that records the outcome.
	// committing records a plain commit, by which our client fixes where a new group starts.
	staging, committing func([]histories.GroupOffset) func(Outcome)
}

// Session holds a transactional id, and is a member of the job's group. A transaction begins with the
// first call after Open or End. Only calls of Produce overlap.
type Session interface {
	// Poll returns about limit committed records at most, from partitions that the member owns.
	Poll(limit int, wait env.Time, done func([]Polled, Outcome))
	// Produce writes one batch to the job's output or the side topic, and returns its offset, or histories.NoOffset.
	Produce(topic string, p api.Partition, records []batch.Record, done func(api.Offset, Outcome))
	// Stage adds to the transaction the offsets that follow the records polled in it.
	Stage(offsets []histories.GroupOffset, done func(Outcome))
	// End commits or aborts. Unless it has committed, polls go on at the group's committed offsets.
	End(commit bool, done func(Outcome))
	// Close leaves the group, and may leave the transaction open. No call is under way.
	Close(done func())
}

// Outcome is how a call has ended. The zero value is success.
type Outcome struct {
	Code api.Code
	// Unknown: the call may have had its effect, or may still have it.
	Unknown bool
	// Fatal: the session can only be closed, for example because it is fenced.
	Fatal bool
}

// OK reports whether the call has succeeded.
func (o Outcome) OK() bool { return o == Outcome{} }

// Polled are successive records of a partition.
type Polled struct {
	Partition api.Partition
	Records   []histories.Record
}

// Fetched is the answer to a committed read.
type Fetched struct {
	Records []histories.Record
	// Next is where to read on. Stable is the stable offset.
	Next, Stable, LogStart api.Offset
	// MaybeStale: a deposed leader may have given the answer.
	MaybeStale bool
}
