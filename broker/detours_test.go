package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

func (c *cluster) cutLink(id int, from, to env.Endpoint, oneWay bool) {
	c.World.StartFault(id, netsim.Fault{Sides: [][]string{{string(from)}, {string(to)}}, OneWay: oneWay, Cut: true})
}

func (c *cluster) deadLinks(at env.Endpoint) []*api.DeadLink {
	return c.ok(func() *api.Request { return api.NewRequest(&api.DescribeNodeRequest{}) }, at).GetDescribeNode().GetDeadLinks()
}

// Node n1 leads the meta group, and n2 the partition.
func TestDeadLinkStopsNothing(t *testing.T) {
	for _, link := range []struct {
		from, to, via env.Endpoint
		oneWay        bool
	}{{"n2:1", "n3:1", "n1:1", false}, {"n1:1", "n2:1", "n3:1", false}, {"n1:1", "n2:1", "n3:1", true}, {"n2:1", "n1:1", "n3:1", true}} {
		t.Run(fmt.Sprint(link), func(t *testing.T) {
			c := newCluster(t, 1, three...)
			c.prepareTopic(three...)
			c.elect(c.nodeAt("n2:1", three...), three...)
			term := c.partition(three...).GetLeaderTerm()
			c.cutLink(1, link.from, link.to, link.oneWay)
			c.Run(env.Second + 100*env.Millisecond)
			if dead := c.deadLinks(link.from); len(dead) != 1 || dead[0].Silent == link.oneWay || dead[0].Via != c.nodeAt(link.via, link.via) {
				t.Fatalf("the dead links are %v", dead)
			}
			for i := range 6 {
				w := c.newTxWriter(fmt.Sprint("id", i), three...)
				w.write(strings.Repeat("x", i*4<<10))
				w.end(true)
			}
			c.Run(3 * env.Second)
			for i, at := range three {
				create := createTopic(fmt.Sprint("u", i), 1)
				create.Relay = true
				c.ok(func() *api.Request { return create }, at)
				m := c.metadata(at)
				p := m.GetTopics()[slices.IndexFunc(m.GetTopics(), func(t *api.TopicInfo) bool { return t.Name == "t" })].Partitions[0]
				if m.CutOff || slices.ContainsFunc(m.Nodes, (*api.NodeInfo).GetDown) || p.LeaderTerm != term || slices.ContainsFunc(p.Replicas, (*api.ReplicaInfo).GetBehind) {
					t.Errorf("%s tells a new client of %v and %v; cut off: %t", at, m.Nodes, p, m.CutOff)
				}
			}
			c.World.HealFault(1)
			c.Run(env.Second / 2)
			if dead := c.deadLinks(link.from); len(dead) > 0 {
				t.Errorf("after the heal, the dead links are %v", dead)
			}
			c.expectFine()
		})
	}
}

// A detour needs both directions of both hops. Another takes its place when its node dies, and a node that
// starts behind a dead link finds one.
func TestDetourChanges(t *testing.T) {
	five := append(slices.Clone(three), "n4:1", "n5:1")
	c := newCluster(t, 2, five...)
	c.prepareTopic(five...)
	expect := func(via env.Endpoint) {
		t.Helper()
		c.Run(2 * env.Second)
		if got := c.deadLinks("n2:1")[0]; got.Node != 1 || got.Via != c.nodeAt(via, "n2:1") {
			t.Fatalf("the link is %v, want a detour through %s", got, via)
		}
	}
	c.cutLink(1, "n1:1", "n2:1", false)
	c.cutLink(2, "n3:1", "n1:1", true)
	expect("n4:1")
	c.Hosts["n4:1"].Kill()
	expect("n5:1")
	c.Hosts["n2:1"].Kill()
	c.startAgain("n2:1")
	expect("n5:1")
}
