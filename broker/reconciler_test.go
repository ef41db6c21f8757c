package broker_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// electInMeta makes a node the leader of the meta group. One of the first three nodes must lead it now.
func (c *cluster) electInMeta(name env.Endpoint) {
	c.t.Helper()
	id := c.nodeAt(name, three...)
	c.ok(func() *api.Request { return api.NewRequest(&api.ElectLeaderRequest{Node: id}) }, three...)
	c.waitFor("new leader of meta", func() bool { return c.leadsMeta(name) })
}

func (c *cluster) leadsMeta(name env.Endpoint) bool {
	return c.Nodes[name].Inspect()[api.MetaGroup].Leads
}

// Node 3 is cut off from the leader of meta while the replica of node 2 moves away. Then it leads the
// partition. Its metadata still lists the removed replica, which it must not bring back.
func TestLeaderWithOldMetadataChangesNoReplicas(t *testing.T) {
	c, _ := growing(t, 1, 3, 4)
	c.electInMeta("n2:1")
	c.elect(1, "n2:1")
	c.Limits.DetourTicks = 1 << 30 // or node 3 would get the new metadata through another node
	c.cut("n3:1", "n2:1")
	c.move(2, 4, "n2:1")
	moved := c.Nodes["n1:1"].Inspect()[1].Conf
	c.ok(func() *api.Request { return api.NewRequest(&api.ElectLeaderRequest{Topic: topic("t"), Node: 3}) }, "n2:1")
	c.fill(1, "n3:1")
	c.Run(2 * env.Second)
	if got := c.Nodes["n3:1"].Inspect()[1].Conf; !proto.Equal(got, moved) {
		t.Errorf("the new leader has changed the replicas from %v to %v", moved, got)
	}
	if !c.leadsMeta("n2:1") {
		t.Error("node 3 may have heard from another leader of meta: the test shows nothing")
	}
	c.expectFine()
}
