package broker_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

// says returns the details of a node's trace events with the given name, oldest first. The since
// argument is the number of the node's earlier events to skip.
func (c *cluster) says(node env.Endpoint, name string, since int) (details []string) {
	for _, e := range c.Told[node][since:] {
		if e.Name == name {
			details = append(details, e.Detail)
		}
	}
	return details
}

// expectOneEvent checks that the node has reported exactly one event with the given name.
func (c *cluster) expectOneEvent(node env.Endpoint, name string, since int, want string) {
	c.t.Helper()
	if got := c.says(node, name, since); len(got) != 1 || !strings.Contains(got[0], want) {
		c.t.Errorf("%s says of %q: %q; want one with %q", node, name, got, want)
	}
}

// In an outage, a node reports once which nodes it has lost and that there is no majority. Later it
// reports once that the nodes are back.
func TestNoticesOfAnOutage(t *testing.T) {
	c := newCluster(t, 81, three...)
	c.waitFor("three voters", func() bool {
		voters := 0
		for _, n := range c.metadata(three...).GetNodes() {
			if n.GetMetaVoter() {
				voters++
			}
		}
		return voters == 3
	})
	c.ok(func() *api.Request { return createTopic("t", 12) }, three...)
	c.Run(30 * env.Second)
	quiet := len(c.Told[three[0]])
	c.Run(60 * env.Second)
	if more := c.Told[three[0]][quiet:]; len(more) > 0 {
		t.Errorf("while all is well it says %+v", more)
	}
	first := three[0]
	third := c.nodeAt(three[2], three...)
	c.Hosts[three[2]].Kill()
	c.Run(10 * env.Second)
	c.expectOneEvent(first, "node lost", quiet, fmt.Sprintf("node %d at %s", third, three[2]))
	if got := c.says(first, "the meta group has no majority", quiet); len(got) > 0 {
		t.Errorf("two of three nodes are no majority: %q", got)
	}
	second := len(c.Told[first])
	c.Hosts[three[1]].Kill()
	c.Run(60 * env.Second)
	c.expectOneEvent(first, "node lost", second, string(three[1]))
	c.expectOneEvent(first, "the meta group has no majority", second, "does not hear the nodes 2, 3")
	c.expectOneEvent(first, "partitions have no majority", second, "12 of the 12 with a replica here: t/0 t/1 t/2 t/3 t/4 and 7 more")
	back := len(c.Told[first])
	c.Start(three[1], func(*broker.Config) {})
	c.Start(three[2], func(*broker.Config) {})
	c.Run(30 * env.Second)
	if got := c.says(first, "node back", back); len(got) != 2 {
		t.Errorf("two nodes are back, and it says %q", got)
	}
	c.expectOneEvent(first, "the meta group has a majority again", back, "leads it")
	c.expectOneEvent(first, "all partitions have a majority again", back, "all 12")
	if got := c.says(first, "leadership of partitions changed", 0); len(got) == 0 || len(got) > 12 {
		t.Errorf("of leadership it says %q", got)
	}
	c.expectFine()
}

// A node is killed and restarted 40 times. Each other node may log at most 20 "node lost" and "node
// back" events. The test also checks that a "became leader" event names its partition.
func TestNoticesAreFew(t *testing.T) {
	c := newCluster(t, 82, three...)
	c.ok(func() *api.Request { return createTopic("t", 3) }, three...)
	c.Run(10 * env.Second)
	const times = 40
	for range times {
		c.Hosts[three[2]].Kill()
		c.Run(5 * env.Second)
		c.Start(three[2], func(*broker.Config) {})
		c.Run(5 * env.Second)
	}
	told := 0
	for _, node := range three[:2] {
		n := len(c.says(node, "node lost", 0)) + len(c.says(node, "node back", 0))
		if told += n; n > times/2 {
			t.Errorf("%s tells %d times of a node that went %d times", node, n, times)
		}
	}
	if told == 0 {
		t.Error("nobody tells of a node that comes and goes")
	}
	c.Run(120 * env.Second)
	for _, node := range three[:2] {
		lost, back := c.says(node, "node lost", 0), c.says(node, "node back", 0)
		if len(lost) != len(back) {
			t.Errorf("the node is back, and %s says %q and %q", node, lost, back)
		}
	}
	named := func(e trace.Event) bool { return e.Name == "became leader" && strings.HasPrefix(e.Partition, "t/") }
	found := false
	for _, node := range three {
		for _, e := range c.Told[node] {
			found = found || named(e)
		}
	}
	if !found {
		t.Error("no leader of a partition is told by name")
	}
	c.expectFine()
}
