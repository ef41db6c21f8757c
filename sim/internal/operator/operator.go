// Package operator changes what a cluster keeps beside records: users, ACLs, and the offsets of
// consumer groups without members. It judges every answer by a model of what was acknowledged.
//
// The models are plain lists. They never ask the broker's code what is right.
package operator

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Failures that the operator finds.
const (
	// AccessLost: a user or an ACL differs from the acknowledged state.
	AccessLost oracle.Name = "access-lost"
	// WrongPermission: a request is allowed or denied against the ACLs.
	WrongPermission oracle.Name = "wrong-permission"
	// WrongOffsets: a group without members, or its offsets, differ from the acknowledged state.
	WrongOffsets oracle.Name = "wrong-offsets"
)

// Operator carries out the faults plan.Permit and plan.SetOffsets.
type Operator struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	admin   cluster.Admin

	accounts []*account
	groups   []*group
	// views has what nodes have shown as each version of the users and ACLs.
	views map[uint64]string
}

// New returns an operator that has changed nothing yet.
func New(run *testbed.Run, c *cluster.Cluster, admin cluster.Admin) *Operator {
	return &Operator{run: run, cluster: c, admin: admin, views: make(map[uint64]string)}
}

// CheckEnd compares the cluster with all models. Every node must have caught up.
func (o *Operator) CheckEnd() {
	for _, a := range o.accounts {
		for _, n := range o.cluster.Members() {
			a.checkNode(n, a.ledger.settled)
		}
	}
	for _, g := range o.groups {
		g.checkLog()
	}
}

// subject is a part of the cluster's state that only one errand changes.
type subject interface {
	// change sends a change. It calls done with true if no attempt can take effect any more.
	change(c *core.Client, done func(over bool))
	// read sends reads, and judges their answers when they come.
	read(c *core.Client)
}

// errand is a series of changes, each sent when the one before is answered.
type errand struct {
	*Operator
	random *prng.Stream
	left   int64
	// open makes a subject with a new name. The suffix is "" for the first.
	open   func(suffix string) subject
	opened int
}

// maxPauseBits bounds the pause between two changes at about a second, in microseconds.
const maxPauseBits = 20

// random returns the random numbers of a fault.
func (o *Operator) random(f *plan.Fault) *prng.Stream {
	return prng.New(o.run.Plan.Seed).Split(fmt.Sprint(f.Kind, " ", f.Number))
}

// step makes the next change. If an attempt of it may still take effect, the errand goes on with a
// new subject, because that attempt could undo any later change of the old one.
func (e *errand) step(s subject) {
	if e.left--; e.left < 0 {
		return
	}
	e.admin.Do(func(c *core.Client) {
		s.change(c, func(over bool) {
			s.read(c)
			e.run.BeforeHeal(env.Time(e.random.Below(1<<e.random.Between(0, maxPauseBits)))*env.Microsecond, func() {
				if !over {
					e.opened++
					s = e.open(fmt.Sprint("-", e.opened))
				}
				e.step(s)
			})
		})
	})
}

// answered returns the callback of a read. It calls judge with the answer, unless that is an error.
func answered(judge func(*api.Response)) func(core.Result) {
	return func(r core.Result) {
		if r.Err == nil {
			judge(r.Response)
		}
	}
}

func pick[T any](s *prng.Stream, from ...T) T { return from[s.Below(int64(len(from)))] }
