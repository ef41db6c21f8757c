package nodetest

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// expectUp checks which addresses some nodes list as up, to a client of the given listener.
func (c *cluster) expectUp(want string, listener uint32, nodes ...env.Endpoint) {
	c.t.Helper()
	for _, at := range nodes {
		q := api.NewRequest(&api.MetadataRequest{})
		q.Listener = listener
		var up []string
		for _, node := range c.ask(at, q).GetMetadata().GetNodes() {
			if !node.GetDown() {
				up = append(up, node.GetAddress())
			}
		}
		slices.Sort(up)
		if got := strings.Join(up, " "); got != want {
			c.t.Fatalf("%s lists %q for listener %d, want %q", at, got, listener, want)
		}
	}
}

// Every node learns that a node is down, whether or not that node led the meta group.
func TestDownNodes(t *testing.T) {
	c := newCluster(t, 7, three...)
	c.prepareTopic(three...)
	for i, dead := range three {
		others := slices.Delete(slices.Clone(three), i, i+1)
		c.Hosts[dead].Kill()
		c.Run(5 * env.Second)
		c.expectUp(string(others[0]+" "+others[1]), 0, others...)
		c.startAgain(dead)
		c.Run(3 * env.Second)
		c.expectUp("n1:1 n2:1 n3:1", 0, three...)
	}
}

func TestDownNodeStaysDownUnderANewLeader(t *testing.T) {
	c := newCluster(t, 8, three...)
	c.prepareTopic(three...)
	live, next := three[:2], c.nodeAt("n2:1", three...)
	c.Hosts["n3:1"].Kill()
	c.Run(5 * env.Second)
	c.ok(func() *api.Request { return api.NewRequest(&api.ElectLeaderRequest{Node: next}) }, live...)
	for range 100 {
		c.expectUp("n1:1 n2:1", 0, live...)
		c.Run(100 * env.Millisecond)
	}
	if got := c.metadata(live...).GetMetaLeader(); got != next {
		t.Errorf("node %d leads the meta group, want %d", got, next)
	}
}

func TestAddressesOfListeners(t *testing.T) {
	c := newCluster(t, 9, three...)
	c.prepareTopic(three...)
	for i, extra := range [][]string{{"out:1", "far:1"}, {"out:2"}, {"out:3", "far:3"}} {
		c.Hosts[three[i]].Kill()
		c.Start(three[i], func(cfg *broker.Config) { cfg.ExtraAddresses = extra })
	}
	c.elect(c.nodeAt("n2:1", three...), three...)
	c.Run(env.Second)
	c.expectUp("n1:1 n2:1 n3:1", 0, three...)
	c.expectUp("out:1 out:2 out:3", 1, three...)
	c.expectUp("far:1 far:3", 2, three...)
	for listener, want := range []string{"n2:1", "out:2", ""} {
		q := fetching(fetch("t", 0))
		q.Listener = uint32(listener)
		if e := c.ask("n1:1", q).GetError(); e.GetCode() != api.Code_NOT_LEADER || e.GetLeaderAddress() != want {
			t.Errorf("listener %d: %v, want the leader at %q", listener, e, want)
		}
	}
}
