package cluster

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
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
