// Package adversary simulates clients that misbehave. They break rules that our own client follows,
// and send requests that no node may accept.
//
// The package checks that every answer follows the protocol. Its valid operations are part of the
// clients' history. It harms no node and no connection.
//
// This package is not a stable API.
package adversary

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/ownership"
	"github.com/reprise-mq/reprise/sim/testbed"
)

const (
	// BadInputTaken: a node accepted a request that it must refuse.
	BadInputTaken oracle.Name = "bad-input-taken"
	// GoodInputRefused: a node refused a valid request with an error that is not retriable.
	GoodInputRefused oracle.Name = "good-input-refused"
)

// Adversary starts clients that misbehave. They share one rawClient, which sends requests without
// going through the client library.
type Adversary struct {
	run *testbed.Run
	// raw is nil until the first use.
	raw *rawClient
	// group judges who owns a partition of the consumer group; nil if the run has no group.
	group *ownership.Judge
	// commits holds recent offset commits of the consumer group's well-behaved members.
	commits commitLog
	// batches counts the batches created so far. Record values are derived from the count, which
	// makes them unique in the run.
	batches int
	echo    echo
	// memberships are those of Kafka's clients, by their names.
	memberships map[string]membership
}

// New makes an adversary. group is nil if the run has no consumer group.
func New(run *testbed.Run, group *ownership.Judge) *Adversary {
	return &Adversary{run: run, group: group, commits: commitLog{pending: make(map[testbed.RequestKey]*api.Request)}}
}

// Sent is called for every message between clients and nodes. It collects the offset commits of
// well-behaved consumers, so that a rogue member can replay them later. It also repeats requests of
// transactions.
func (a *Adversary) Sent(from, to env.Endpoint, m *api.Message) {
	a.repeatLater(to, m.GetRequest())
	a.noteMembership(from, to, m.GetRequest())
	if a.group != nil {
		a.commits.sent(from, to, m)
	}
}

// Purposes of random numbers. The purpose is hashed into each draw, so that one step of a
// misbehaving client can draw several independent numbers.
const (
	drawStep = iota + 1
	drawValue
	drawVariant
	drawDetail
)

// recordError adds to the history that an operation failed, or that its outcome is unknown. The
// answer is nil if the client received none.
func (a *Adversary) recordError(process histories.Process, answer *api.Response) {
	switch code := answer.GetError().GetCode(); {
	case answer == nil:
		a.run.Recorder.Info(a.run.Now(), process, api.Code_DISCONNECTED)
	case code.Definite():
		a.run.Recorder.Fail(a.run.Now(), process, code)
	default:
		a.run.Recorder.Info(a.run.Now(), process, code)
	}
}

// commitLog keeps the last acknowledged commits of members, which a rogue member repeats.
type commitLog struct {
	pending      map[testbed.RequestKey]*api.Request
	acknowledged []*api.Request
}

// maxCommits bounds the acknowledged commits that are kept.
const maxCommits = 64

func (l *commitLog) sent(from, to env.Endpoint, m *api.Message) {
	if q := m.GetRequest(); q.GetCommitOffsets().GetMember() != 0 && from != rawName {
		l.pending[testbed.RequestKey{Client: from, ID: q.GetId()}] = q
	}
	answer := m.GetResponse()
	if answer.GetCommitOffsets() == nil {
		return
	}
	key := testbed.RequestKey{Client: to, ID: answer.GetId()}
	if q := l.pending[key]; q != nil {
		delete(l.pending, key)
		l.acknowledged = append(l.acknowledged[max(0, len(l.acknowledged)-maxCommits+1):], q)
	}
}
