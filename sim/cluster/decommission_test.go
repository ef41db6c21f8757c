package cluster

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// countingAdmin counts calls, and answers none.
type countingAdmin struct {
	Admin
	calls int
}

func (a *countingAdmin) Do(func(*core.Client)) { a.calls++ }

// Two drains at once could hand a replica to each other without end.
func TestLostNodeIsRemovedFirst(t *testing.T) {
	nodes, admin := testcluster.New(t, 1, world.Unwatched{}), &countingAdmin{}
	nodes.Start("n1:1", func(c *broker.Config) { c.Init = true })
	nodes.Start("n2:1", func(c *broker.Config) { c.Join = []env.Endpoint{"n1:1"} })
	nodes.Run(3 * env.Second)
	c := &Cluster{run: &testbed.Run{World: nodes.World, Oracle: nodes.Oracle}, admin: admin}
	running, lost := &decommission{cluster: c, node: &Node{}, id: 1}, &decommission{cluster: c, node: &Node{retired: true}, id: 2}
	c.decommissions = []*decommission{running, lost}
	running.step()
	lost.step()
	if nodes.Run(3 * StepPause); admin.calls != 1 || !lost.busy {
		t.Fatalf("the operator sends %d requests, want only the one for the lost node", admin.calls)
	}
	lost.done = true
	if nodes.Run(2 * StepPause); !running.busy {
		t.Error("the running node is not removed after the lost one")
	}
}
