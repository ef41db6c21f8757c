package replica_test

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/replica"
)

// copyOnStalledDisk lets n3 copy the log up to its final sync.
func copyOnStalledDisk(t *testing.T) *cluster {
	c := newCluster(t)
	c.run("cluster n1 n2 n3", "cut n3", "append a b c d e f g h i j k l", "keep from 8", "stall n3", "heal n3")
	c.expectLine("n3 begins to copy the log")
	return c
}

func (c *cluster) handOverToN2() {
	c.leader().do(func(r *replica.Replica) { r.Transfer(2) })
	c.workUntilIdle()
}

func (c *cluster) expectOneCopy(log string) {
	c.t.Helper()
	c.run("wait 3", "log n3")
	c.expectLine(log)
	if told := c.story.tell(false); strings.Count(told, "begins to copy") != 1 {
		c.t.Errorf("the copy starts over:\n%s", told)
	}
	c.checkAfterPowerLoss()
}

func TestCompleteCopySurvivesAnElection(t *testing.T) {
	c := copyOnStalledDisk(t)
	c.handOverToN2()
	c.run("append m", "resume n3")
	c.expectOneCopy("n3: from 8 on: i j k l m")
}

func TestCompleteCopyWaitsForTheNewLeader(t *testing.T) {
	c := copyOnStalledDisk(t)
	c.run("crash n2 when n2 leads in term 3")
	c.handOverToN2()
	c.run("resume n3", "elect n1")
	c.expectOneCopy("n3: from 8 on: i j k l")
}

func TestCopySurvivesAnOutageAndRetention(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2 n3", "crash n3", "append"+strings.Repeat(" x", 30)+" y z", "keep from 8")
	c.run("crash n1 when n3 begins to copy the log", "start n3", "cut n3")
	c.node("n3").do(func(r *replica.Replica) { r.Tick(1000) })
	c.run("start n1", "elect n2", "keep from 30", "heal n3")
	c.expectOneCopy("n3: from 30 on: y z")
}

// The next leader still has the entries that the source of the copy had deleted.
func TestOvertakenCopyHoldsBackNoCheckpoint(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2 n3", "crash n3", "append a b c d e f g h i j k l")
	c.node("n1").do(func(r *replica.Replica) { r.DropBefore(8); r.Checkpoint() })
	c.node("n1").machine.start = 8
	c.workUntilIdle()
	c.run("crash n1 when n3 begins to copy the log", "start n3", "elect n2", "append m")
	c.expectLine("n3 begins to copy the log")
	n3 := c.node("n3")
	n3.do(func(r *replica.Replica) { r.Tick(1); r.Checkpoint() })
	if c.workUntilIdle(); len(n3.records()) != 13 || n3.journal.Image(group).Bytes() != 0 {
		t.Errorf("n3 has %v, and %d bytes in its journal", n3.records(), n3.journal.Image(group).Bytes())
	}
}

// The link breaks just as n3 installs its copy, so the leader does not hear of it. The log grows meanwhile.
func TestLostAnswerCostsNoSecondCopy(t *testing.T) {
	for name, meanwhile := range map[string][]string{"running": nil, "restarted": {"crash n3", "start n3"}} {
		t.Run(name, func(t *testing.T) {
			c := copyOnStalledDisk(t)
			c.run("cut n3", "resume n3")
			c.run(meanwhile...)
			c.run("heal n3", "append m")
			c.expectN3InSyncSoon()
			c.tickLeaders(60)
			c.expectOneCopy("n3: from 8 on: i j k l m")
		})
	}
}

// A follower has all entries. The network loses its acknowledgement and their commit. The leader then offers a
// snapshot, and the follower loses the offer in a crash.
func TestLostOfferKeepsNoFollowerBehind(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2 n3", "stall n2", "stall n3", "append a b c d e f g h i j k l", "cut n3", "resume n2", "resume n3")
	c.run("keep from 8", "crash n3 when n3 begins to copy the log", "heal n3")
	c.expectLine("n3 begins to copy the log")
	c.run("start n3", "append m")
	c.expectN3InSyncSoon()
	c.checkAfterPowerLoss()
}

func (c *cluster) expectN3InSyncSoon() {
	c.t.Helper()
	for range 20 {
		c.node("n3").do(func(r *replica.Replica) { r.Tick(1) })
		c.tickLeaders(1)
	}
	if !c.leader().replica.InSync(3) {
		c.t.Errorf("n3 is still behind after 20 ticks:\n%s", c.story.tell(false))
	}
}
