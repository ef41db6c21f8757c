package broker_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// expectHealth checks for 6 seconds that each of the nodes sees so many leaderless partitions, and
// that together they see so many under-replicated ones.
func (c *cluster) expectHealth(leaderless, underReplicated int, nodes ...env.Endpoint) {
	c.t.Helper()
	for range 120 {
		sum := 0
		for _, name := range nodes {
			v := c.Nodes[name].Cluster()
			if sum += v.UnderReplicated; v.Leaderless != leaderless {
				c.t.Fatalf("%s sees %+v, want %d leaderless", name, v, leaderless)
			}
		}
		if sum != underReplicated {
			c.t.Fatalf("%d partitions are under-replicated, want %d", sum, underReplicated)
		}
		c.Run(50 * env.Millisecond)
	}
}

func (c *cluster) idOfNode(name env.Endpoint) uint64 {
	_, id := c.Nodes[name].Identity()
	return uint64(id)
}

func (c *cluster) createTopicOn(name string, nodes ...env.Endpoint) {
	on := &api.Assignment{}
	for _, node := range nodes {
		on.Nodes = append(on.Nodes, c.idOfNode(node))
	}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: name, Partitions: 1, Assignments: []*api.Assignment{on}})
	}, three...)
}

func TestHealthOfIdlePartitions(t *testing.T) {
	for name, lose := range map[string]func(*cluster){
		"killed":  func(c *cluster) { c.Hosts[three[2]].Kill() },
		"cut off": func(c *cluster) { c.cut(three[2], three[:2]...) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newIdleCluster(t, 1)
			replicated := c.Nodes[three[0]].Cluster().Partitions
			c.createTopicOn("single", three[2])
			c.createTopicOn("pair", three[1:]...)
			c.Run(20 * env.Second)
			c.expectHealth(0, 0, three...)

			lose(c)
			c.Run(20 * env.Second)
			c.expectHealth(2, replicated, three[:2]...)
			members := slices.Concat(c.Nodes[three[0]].Cluster().Members, c.Nodes[three[1]].Cluster().Members)
			isWrong := func(m broker.MemberView) bool { return m.Down != (uint64(m.Node) == c.idOfNode(three[2])) }
			if len(members) != 3 || slices.ContainsFunc(members, isWrong) {
				t.Errorf("the members are %v", members)
			}

			c.Hosts[three[1]].Kill()
			c.Run(20 * env.Second)
			c.expectHealth(replicated+2, 0, three[0])

			c.Start(three[1], func(*broker.Config) {})
			c.Run(30 * env.Second)
			c.expectHealth(2, replicated, three[:2]...)
		})
	}
}

func TestUnderReplicatedWhileAReplicaCopies(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.restartBehind(300, 32<<10)
	c.Run(5 * env.Second)
	c.expectHealth(0, 1, catchUpNodes...)
	c.Run(60 * env.Second)
	c.expectHealth(0, 0, catchUpNodes...)
}

func TestUnderReplicatedBelowTheFactor(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.setConfig("replication.factor", "3")
	c.mustSucceed(func() *api.Request { return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: 3}) })
	c.Run(10 * env.Second)
	c.expectHealth(0, 1, catchUpNodes...)
	c.setConfig("replication.factor", "3")
	c.Run(10 * env.Second)
	c.expectHealth(0, 0, catchUpNodes...)
}

func TestEveryNodeKnowsWhichReplicaIsBehind(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	expect := func(behind bool) {
		t.Helper()
		for _, node := range catchUpNodes {
			for _, r := range c.partition(node).GetReplicas() {
				if r.GetBehind() != (behind && r.GetNode() == c.idOfNode("n3:1")) {
					t.Errorf("%s says %v", node, r)
				}
			}
		}
	}
	expect(false)
	c.restartBehind(300, 32<<10)
	c.Run(6 * env.Second)
	expect(true)
	c.Run(60 * env.Second)
	expect(false)
}
