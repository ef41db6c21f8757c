// Package promises holds the client library to what it promises its application: which errors a
// call may get and when, what a failure means, what a consumer commits, and what a reader hands out.
// It also checks that nodes and clients at rest keep nothing back.
//
// The package sees what an application sees, the messages on the wire, and the oracle's logs. It
// never starts an operation.
package promises

import (
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Names of violations.
const (
	// WrongError: an application that keeps the rules got an error that it must not get, or got a
	// result too early or too late.
	WrongError oracle.Name = "wrong-error"
	// PlaceRetaken: a static member joins again as if it were new, which fences a successor.
	PlaceRetaken oracle.Name = "place-retaken"
	// SentAnyway: the wire contradicts a definite failure, or shows records sent so that they can be
	// appended twice.
	SentAnyway oracle.Name = "sent-anyway"
	// Uncommitted: a consumer has not committed what was processed, and has not said so.
	Uncommitted oracle.Name = "uncommitted-work"
	// Misread: a reader or a consumer handed out other records than the next ones.
	Misread oracle.Name = "misread"
	// Leak: a budget or a queue of a node or a client is not back at zero at rest.
	Leak oracle.Name = "leak"
)

// Judge judges the clients of a run that keep the rules.
type Judge struct {
	run *testbed.Run
	// processes has the latest process of each client's host.
	processes map[env.Endpoint]*process
	// renewers has the first process that has asked to renew each epoch of a producer.
	renewers map[batch.Producer]*process
	// read has the records that readers were handed.
	read map[core.TopicPartition]map[api.Offset]histories.Record
}

// New returns a Judge that knows no client yet.
func New(run *testbed.Run) *Judge {
	return &Judge{
		run: run, processes: make(map[env.Endpoint]*process), renewers: make(map[batch.Producer]*process),
		read: make(map[core.TopicPartition]map[api.Offset]histories.Record),
	}
}

// process is one client core, from its start to its crash.
type process struct {
	*Judge
	host   env.Endpoint
	client *core.Client
	// clock is the client's own. Its timeouts count by this clock, which may drift.
	clock env.Clock
	wire
}

// Started is called when a host starts a client core.
func (j *Judge) Started(host env.Endpoint, client *core.Client, clock env.Clock) {
	j.processes[host] = &process{Judge: j, host: host, client: client, clock: clock, wire: newWire()}
	delete(j.run.MetOtherCluster, host)
}

// Clock returns the clock of a client's current process.
func (j *Judge) Clock(host env.Endpoint) env.Clock { return j.processes[host].clock }

// Wall returns the time of a client's wall clock, in milliseconds since 1970.
func (j *Judge) Wall(host env.Endpoint) int64 { return j.processes[host].clock.Wall() }

// Sent is called with every message of the run.
func (j *Judge) Sent(from, to env.Endpoint, m *api.Message) {
	if q := m.GetRequest(); q != nil {
		if p := j.behind(from); p != nil {
			p.requested(to, q)
		}
	} else if r := m.GetResponse(); r != nil {
		if p := j.behind(to); p != nil {
			p.answered(r)
		}
	}
}

// behind returns the client at the end of a connection, nil if it is none of the judge's.
func (j *Judge) behind(connection env.Endpoint) *process {
	host, _, _ := strings.Cut(string(connection), "#")
	return j.processes[env.Endpoint(host)]
}

// fail reports a violation by this client. The message begins with the name of its host.
func (p *process) fail(name oracle.Name, about oracle.Subject, format string, args ...any) {
	p.run.FailAbout(name, about.On(p.host), string(p.host)+": "+format, args...)
}
