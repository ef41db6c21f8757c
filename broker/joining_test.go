package broker_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

// hasWarned reports whether a node has logged a warning with the given text in its detail.
func (c *cluster) hasWarned(name env.Endpoint, text string) bool {
	return slices.ContainsFunc(c.Told[name], func(e trace.Event) bool { return e.Level == trace.Warn && strings.Contains(e.Detail, text) })
}

// startDeaf starts a node that advertises an address which does not lead to it. Its peers send
// their answers there.
func (c *cluster) startDeaf(name, advertised env.Endpoint, change func(*broker.Config)) {
	c.Host(name).Address = advertised
	c.Start(name, func(cfg *broker.Config) { cfg.Address = advertised; change(cfg) })
}

// A peer accepts connections and answers nothing, as after a failed handshake. The node founds a
// cluster only when that peer is gone.
func TestNoClusterIsFoundedBesideAMutePeer(t *testing.T) {
	c := newCluster(t, 60)
	c.Listening["n2:1"] = true
	c.Start("n1:1", func(cfg *broker.Config) { cfg.Init, cfg.Join = true, three })
	c.Run(60 * env.Second)
	if c.Nodes["n1:1"].Serves() || !c.hasWarned("n1:1", "through n2:1") {
		t.Fatalf("the node has founded a cluster, or does not name the peer: %v", c.Told["n1:1"])
	}
	c.Listening["n2:1"] = false
	c.waitFor("cluster", c.Nodes["n1:1"].Serves)
}

// A new node whose advertised address does not lead to it neither joins nor founds a cluster.
func TestJoinerMustBeReachable(t *testing.T) {
	for what, advertised := range map[string]env.Endpoint{"a member": "n2:1", "another cluster": "x:1", "nobody": "typo:1"} {
		c := newCluster(t, 61, three...)
		c.prepareTopic(three...)
		c.StopOracle(twoClusters)
		c.Start("x:1", func(cfg *broker.Config) { cfg.Init = true })
		c.Listening["n1:1"] = true
		c.startDeaf("n4:1", advertised, func(cfg *broker.Config) { cfg.Init, cfg.Join = true, three[:1] })
		c.Run(30 * env.Second)
		if nodes := c.metadata(three...).GetNodes(); len(nodes) != 3 || c.Nodes["n4:1"].Serves() {
			t.Errorf("at the address of %s: the node has joined or founded a cluster: %v", what, nodes)
		}
		if !c.hasWarned("n4:1", "advertised address "+string(advertised)) {
			t.Errorf("at the address of %s: the node does not name its address: %v", what, c.Told["n4:1"])
		}
		c.expectFine()
	}
}
