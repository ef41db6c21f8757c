package cluster

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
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
	running.node.decommission, lost.node.decommission = running, lost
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

// Each refusal of CanRecover has a loss beside it that must be allowed, or seeds would lose their faults unnoticed.
func TestCanRecover(t *testing.T) {
	nodes := testcluster.New(t, 1, world.Unwatched{})
	nodes.Start("n1:1", func(c *broker.Config) { c.Init = true })
	p := &plan.Plan{Nodes: 3}
	c := &Cluster{run: &testbed.Run{Plan: p, World: nodes.World, Oracle: nodes.Oracle}}
	add := func() *Node {
		n := &Node{run: c.run, Host: nodes.World.Host(NodeName(len(c.Nodes)+1), world.Config{})}
		c.Nodes = append(c.Nodes, n)
		return n
	}
	a, b, _ := add(), add(), add()
	expect := func(when string, n *Node, loss Loss, allowed bool) {
		t.Helper()
		if err := c.CanRecover(n, loss); (err == nil) != allowed {
			t.Errorf("%s, %+v: got %v, want allowed to be %t", when, loss, err, allowed)
		}
	}
	damage, destruction, departure := Loss{Data: true}, Loss{Data: true, Node: true}, Loss{Node: true}
	nodes.Run(env.Second)
	expect("with one voter", a, damage, false)
	for _, name := range []env.Endpoint{"n2:1", "n3:1", "n4:1"} {
		nodes.Start(name, func(c *broker.Config) { c.Join = []env.Endpoint{"n1:1"} })
		nodes.Run(3 * env.Second)
	}
	expect("with three voters", a, destruction, true)
	expect("at the first size", a, departure, false)
	add()
	expect("after a join", a, departure, true)
	a.JournalDamaged = true
	expect("on the damaged node", a, damage, true)
	expect("on a second node", b, damage, false)
	expect("while another has to leave", b, departure, false)
	p.Unrestricted = true
	expect("unrestricted", b, destruction, true)
}
