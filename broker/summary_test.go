package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// longSegment gives t/0 an active segment of about 450 KB.
func longSegment(t *testing.T) *cluster {
	c := newCluster(t, 63, three...)
	c.prepareTopic(three...)
	c.setConfig("segment.bytes", "1073741824")
	c.Run(env.Second)
	c.fill(400, three...)
	return c
}

// A start after a kill skips the damage, so the scrub has to find it.
func TestDamageBelowASummaryIsRepaired(t *testing.T) {
	c := longSegment(t)
	const node = "n2:1"
	c.Hosts[node].Kill()
	file, d := c.syncedSegments(node, "1")[0], c.Hosts[node].Disk
	if !d.Flip(file, 100_000, 0) {
		t.Fatal("nothing is damaged")
	}
	c.startAgain(node)
	c.waitFor("start", c.Nodes[node].Serves)
	if len(c.Nodes[node].Inspect()) != 2 || d.Undamaged(file) {
		t.Fatal("the start has read the whole segment")
	}
	c.waitFor("repair", func() bool { return d.Undamaged(file) })
	c.elect(c.nodeAt(node, three...), three...)
	c.ok(func() *api.Request { return fetching(fetch("t", 80)) }, node)
	c.expectFine()
}
