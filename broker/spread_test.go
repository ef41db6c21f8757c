package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// leads returns the number of partitions that each node leads.
func (c *cluster) leads() map[uint64]int {
	n := make(map[uint64]int)
	for _, t := range c.metadata(three...).GetTopics() {
		for _, p := range t.GetPartitions() {
			n[p.GetLeader()]++
		}
	}
	return n
}

// electAll pins a node as the leader of the first partitions of topic "t", as an administrator can.
// The argument partitions is their number. If node is 0, electAll removes the pins.
func (c *cluster) electAll(partitions int32, node uint64) {
	for p := range partitions {
		c.ok(func() *api.Request {
			return api.NewRequest(&api.ElectLeaderRequest{Topic: topic("t"), Partition: p, Node: node})
		}, three...)
	}
}

// gather pins the leadership of every partition to node 1, and then unpins it, so that automatic
// balancing may move the leaders again.
func (c *cluster) gather(partitions int32) {
	c.electAll(partitions, 1)
	c.electAll(partitions, 0)
}

// newSpreadingCluster makes a cluster with a topic of six partitions on three nodes, with the given
// SpreadTicks.
func newSpreadingCluster(t *testing.T, seed uint64, ticks int) *cluster {
	c := newCluster(t, seed, three...)
	for i, name := range three {
		c.Hosts[name].Kill()
		c.Start(name, func(cfg *broker.Config) {
			cfg.SpreadTicks, cfg.Init = ticks, i == 0
			cfg.Join = three[:min(i, 1)]
		})
		// The nodes join one after the other, so that their ids follow the order of their names.
		c.waitFor("the node", func() bool { return len(c.metadata(three...).GetNodes()) == i+1 })
	}
	c.ok(func() *api.Request { return createTopic("t", 6) }, three...)
	return c
}

// Node 1 is made the preferred leader of all six partitions. The cluster must spread the leaders
// evenly again, and then stop moving them.
func TestLeadersAreSpread(t *testing.T) {
	c := newSpreadingCluster(t, 41, 20)
	even := func() bool { n := c.leads(); return n[1] == 2 && n[2] == 2 && n[3] == 2 }
	c.waitFor("even leaders", even)
	c.gather(6)
	c.waitFor("even leaders again", even)
	terms := func() (sum uint64) {
		for _, t := range c.metadata(three...).GetTopics() {
			for _, p := range t.GetPartitions() {
				sum += p.GetLeaderTerm()
			}
		}
		return sum
	}
	c.Run(10 * env.Second)
	before := terms()
	c.Run(60 * env.Second)
	if after := terms(); after != before {
		t.Errorf("leaders changed %d times in a cluster that is well", after-before)
	}
	c.expectFine()
}

// Leaders are spread only over the nodes that are up. When the third node returns, it gets its
// share.
func TestAbsentNodeGetsNoMoreToLead(t *testing.T) {
	c := newSpreadingCluster(t, 42, 20)
	c.Hosts["n3:1"].Kill()
	c.gather(6)
	up := three[:2]
	preferred := func() map[uint64]int {
		n := make(map[uint64]int)
		for _, t := range c.metadata(up...).GetTopics() {
			for _, p := range t.GetPartitions() {
				n[p.GetReplicas()[0].GetNode()]++
			}
		}
		return n
	}
	c.Run(30 * env.Second)
	if n := preferred(); n[1] != 3 || n[2] != 3 {
		t.Errorf("with node 3 away, nodes are preferred for %v partitions; want three each of the others", n)
	}
	c.Start("n3:1", func(cfg *broker.Config) { cfg.SpreadTicks = 20 })
	c.waitFor("even leaders", func() bool { n := c.leads(); return n[1] == 2 && n[2] == 2 && n[3] == 2 })
	c.expectFine()
}

// An administrator pins node 1 as the leader of four of six partitions. Balancing must leave those
// alone, and give nodes 2 and 3 one partition each. Once the pins are removed, each node leads two.
func TestElectedLeadersStay(t *testing.T) {
	c := newSpreadingCluster(t, 44, 20)
	c.electAll(4, 1)
	leadsAsElected := func() bool { n := c.leads(); return n[1] == 4 && n[2] == 1 && n[3] == 1 }
	c.waitFor("the elected leader", leadsAsElected)
	c.Run(30 * env.Second)
	if !leadsAsElected() {
		t.Errorf("leaders went elsewhere: %v", c.leads())
	}
	c.electAll(4, 0)
	c.waitFor("even leaders", func() bool { n := c.leads(); return n[1] == 2 && n[2] == 2 && n[3] == 2 })
	c.expectFine()
}

// With SpreadTicks 0, leaders stay where they are.
func TestLeadersStayWhereNothingIsSpread(t *testing.T) {
	c := newSpreadingCluster(t, 43, 0)
	c.gather(6)
	c.waitFor("node 1 leads all", func() bool { return c.leads()[1] == 6 })
	c.Run(30 * env.Second)
	if n := c.leads(); n[1] != 6 {
		t.Errorf("leaders went elsewhere: %v", n)
	}
	c.expectFine()
}

// New partitions avoid nodes that are down, unless there are too few others.
func TestNewPartitionsAvoidWhoIsDown(t *testing.T) {
	c := newCluster(t, 3, three...)
	c.prepareTopic(three...)
	two := three[:2]
	c.Hosts["n3:1"].Kill()
	c.Run(5 * env.Second)
	c.ok(func() *api.Request {
		q := createTopic("few", 4)
		q.GetCreateTopic().ReplicationFactor = 1
		return q
	}, two...)
	c.ok(func() *api.Request { return createTopic("all", 1) }, two...)
	for _, topic := range c.metadata(two...).GetTopics() {
		for _, p := range topic.GetPartitions() {
			if nodes := nodesOf(p); topic.GetName() == "few" && nodes[0] == 3 || topic.GetName() == "all" && (len(nodes) != 3 || nodes[0] == 3) {
				t.Errorf("partition %d of %s is on nodes %v", p.GetPartition(), topic.GetName(), nodes)
			}
		}
	}
	c.Start("n3:1", func(*broker.Config) {})
	c.Run(5 * env.Second)
	q := createTopic("again", 1)
	q.GetCreateTopic().ReplicationFactor = 1
	c.ok(func() *api.Request { return q }, three...)
	for _, topic := range c.metadata(three...).GetTopics() {
		if topic.GetName() == "again" && nodesOf(topic.GetPartitions()[0])[0] != 3 {
			t.Errorf("a partition is on node %d, and node 3 has fewer", nodesOf(topic.GetPartitions()[0])[0])
		}
	}
	c.expectFine()
}
