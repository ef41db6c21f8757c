package cluster

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// Meta lists a node before that has stored its id. Until then, the node cannot tell two clusters apart.
func TestListedNodeIsAJoinerUntilItKnows(t *testing.T) {
	nodes := testcluster.New(t, 1, world.Unwatched{})
	nodes.Start("n1:1", func(c *broker.Config) { c.Init = true })
	nodes.Run(env.Second)
	c := &Cluster{run: &testbed.Run{World: nodes.World, Oracle: nodes.Oracle}}
	n := &Node{run: c.run, cluster: c, Host: &world.Host{Name: "n1:1"}, firstAddress: "n1:1"}
	if c.Nodes = []*Node{n}; n.MemberID() == 0 || len(c.Joiners()) != 1 {
		t.Errorf("meta lists the node as %d, and the joiners are %v", n.MemberID(), c.Joiners())
	}
	if n.Joined = true; len(c.Joiners()) != 0 {
		t.Error("a node that has its id is still a joiner")
	}
}

func TestLostNodeBoundsTheLevelUntilItsRemoval(t *testing.T) {
	const old = api.FlowLevel - 1
	nodes := testcluster.New(t, 1, world.Unwatched{})
	nodes.Start("n1:1", func(c *broker.Config) { c.Init, c.Level = true, old })
	nodes.Run(env.Second)
	c := &Cluster{run: &testbed.Run{World: nodes.World, Oracle: nodes.Oracle}}
	lost := &Node{run: c.run, cluster: c, id: 1, level: old, retired: true}
	if c.Nodes = []*Node{lost}; c.Level() != old || !c.heldDown(old, nil) {
		t.Errorf("level %d is due while meta lists the node", c.Level())
	}
	if lost.id = 2; c.Level() != api.HighestLevel || c.heldDown(old, nil) {
		t.Errorf("level %d is due although meta does not list the node", c.Level())
	}
}
