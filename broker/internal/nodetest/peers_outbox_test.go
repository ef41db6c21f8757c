package nodetest

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

const (
	floodedPartitions = 12
	// fullRate is what a node's uplink carries, in bytes per second.
	fullRate = 1 << 20
)

// newFloodedCluster returns three nodes whose links are full, and stay so for many seconds.
func newFloodedCluster(t *testing.T) *cluster {
	c := newCluster(t, 1)
	for i, n := range three {
		c.Start(n, func(cfg *broker.Config) {
			cfg.JournalFileBytes = 2 << 20 // the simulator is slow with large files
			cfg.Init = i == 0
			if !cfg.Init {
				cfg.Join = three[:1]
			}
		})
	}
	c.prepareTopic(three...)
	c.ok(func() *api.Request { return createTopic("flood", floodedPartitions) }, three...)
	c.Run(2 * env.Second)
	for _, n := range three {
		c.Hosts[n].LimitUplink(fullRate)
	}

	data := records(t, batch.NoProducer, strings.Repeat("x", 8<<10))
	for range 45 {
		for p := range int32(floodedPartitions) {
			for _, n := range three { // only the leader takes it
				c.post(n, produce("flood", p, data))
			}
		}
	}
	c.Run(env.Second)
	return c
}

// After a loss, TCP may send at a fraction of its rate. A single message then takes longer than any timeout.
// While a third node is down, each group depends on that link, whichever end leads it.
func TestSlowedLinkCausesNoElection(t *testing.T) {
	for _, alone := range []bool{false, true} {
		c := newFloodedCluster(t)
		terms := c.terms("n1:1", "n2:1")
		if alone {
			c.Hosts["n3:1"].Pause()
		}
		c.Hosts["n1:1"].LimitUplink(fullRate / 25)
		c.Run(3500 * env.Millisecond)
		c.expectTerms(terms)
	}
}

// A node that receives nothing still sends messages, but no slow ones. The bound is that of guarantees.md.
func TestDeafNodeIsReplacedInAFlood(t *testing.T) {
	c := newFloodedCluster(t)
	want := len(c.terms(three...))
	c.World.StartFault(1, netsim.Fault{Sides: [][]string{{"n2:1", "n3:1"}, {"n1:1"}}, OneWay: true, Cut: true})
	c.Run(3500 * env.Millisecond)
	if got := c.terms("n2:1", "n3:1"); len(got) != want {
		t.Errorf("the other nodes lead %d of %d partitions", len(got), want)
	}
}
