package broker_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// The lost file has no offset that the log needs, but it has the pieces.
func TestLostPiecesAreRepaired(t *testing.T) {
	c := newCleaningCluster(t)
	c.setConfig("segment.bytes", "4096")
	node, large := three[0], "a="+strings.Repeat("x", 5000)
	c.update("a=1 " + large + " b=1")
	c.setConfig("cleanup.policy", "compact")
	c.expectLog(20, "1:"+large+" 2:b=1")
	before := c.segments(node, 1)
	c.Hosts[node].Kill()
	if !c.Hosts[node].Disk.LoseFile(c.syncedSegments(node, "1")[0]) || len(before) < 2 {
		t.Fatalf("no older file among %d", len(before))
	}
	c.startAgain(node)
	oldest := slices.Sorted(maps.Keys(before))[0]
	c.waitFor("the oldest file", func() bool { return slices.Equal(c.segments(node, 1)[oldest], before[oldest]) })
	c.expectFine()
}

func TestReplicaThatMissedAPassGetsASnapshot(t *testing.T) {
	c := newCleaningCluster(t)
	c.setConfig("delete.retention.ms", "1000")
	c.update("a=1 b=1")
	c.Run(env.Second)
	c.Hosts[three[0]].Kill()
	c.update("a b=2")
	c.setConfig("cleanup.policy", "compact")
	c.expectLog(15, "3:b=2")
	c.startAgain(three[0])
	c.Run(5 * env.Second)
	c.elect(1, three...)
	c.expectLog(1, "3:b=2")
	c.expectFine()
}

func TestDeletedPiecesLeaveTheDisk(t *testing.T) {
	c := newCleaningCluster(t)
	leader, want := c.reachMidPass()
	c.expectLog(15, want)
	c.ok(func() *api.Request { return trim("t", 40) }, three...)
	c.Run(120 * env.Second)
	if bytes := slices.Concat(slices.SortedFunc(maps.Values(c.segments(leader, 1)), slices.Compare)...); len(bytes) > 300 {
		t.Errorf("the files still have %q", bytes)
	}
}
