package replica_test

import (
	"strings"
	"testing"
)

// expectLine fails the test unless the output so far has the given text.
func (c *cluster) expectLine(text string) {
	c.t.Helper()
	if told := c.story.tell(false); !strings.Contains(told, text) {
		c.t.Errorf("no %q in:\n%s", text, told)
	}
}

// A power failure keeps a full segment, and loses the next one. The replica must roll at the same
// entry as its peer.
func TestInterruptedRollIsRepeated(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2", "append a b c d e f g h i j")
	c.run("backup n2", "crash n2", "restore n2") // so that the unsynced segments survive
	c.run("lose n2 7.seg", "start n2", "append k", "files")
	c.expectLine("n1 has 1.seg 7.seg")
	c.expectLine("n2 has 1.seg 7.seg")
	c.checkAfterPowerLoss()
}

// restartWithStaleReads restarts n2 where no peer can help it. Its first reads of segments miss a write.
func restartWithStaleReads(t *testing.T, reads int) *cluster {
	c := newCluster(t)
	c.run("cluster n1 n2", "append a b", "checkpoint", "crash n2", "cut n2")
	for range reads {
		c.node("n2").disk.ReadStale()
	}
	c.run("start n2", "log n2")
	return c
}

// The log fails to open, and the search for damage finds none.
func TestLogOpensAfterAStaleRead(t *testing.T) {
	c := restartWithStaleReads(t, 1)
	c.expectLine("n2 repairs its log before it takes part\nn2: a b")
}

// The search for damage gets a stale read, too.
func TestMisreadSegmentNeedsNoPeer(t *testing.T) {
	c := restartWithStaleReads(t, 2)
	c.expectLine("n2 finds the damage in 1.seg\nn2 has repaired 1.seg\nn2: a b")
}

// A log lacks a segment that is not its newest, and retention has deleted all of them on the peers. The
// log opens without it, and is then replaced like any log that is far behind.
func TestOlderSegmentIsGoneEverywhere(t *testing.T) {
	c := newCluster(t)
	twenty := "append" + strings.Repeat(" x", 20)
	c.run("cluster n1 n2 n3", twenty, "checkpoint", "crash n3", twenty, "keep from 40", "lose n3 7.seg", "start n3")
	c.expectLine("n3 finds the damage in 7.seg\nn3 begins to copy the log\nn3 has copied the log")
}

// n1 is behind, so it lacks the segment that n3 has lost. It catches up while one of n3's requests is held.
// n3 must not take the segment for expired, because it would delete the older ones, too.
func TestPeerCatchesUpDuringARepair(t *testing.T) {
	for _, request := range []int{2, 3} {
		c := newCluster(t)
		c.run("cluster n1 n2 n3", "crash n1", "elect n2", "append"+strings.Repeat(" x", 20), "checkpoint", "crash n2", "crash n3")
		n3 := c.node("n3")
		n3.heldRepairRequest = request
		c.run("lose n3 7.seg", "start n1", "start n3", "start n2", "elect n2")
		n3.sendHeld()
		c.run("wait 20", "files")
		c.expectLine("n3 has 1.seg 7.seg 14.seg 21.seg")
		if told := c.story.tell(false); strings.Contains(told, "n3 finds the damage in 1.seg") {
			t.Errorf("with request %d delayed, n3 has deleted an intact segment:\n%s", request, told)
		}
	}
}

// n2 gets a lost segment back, but cannot put it before its log, because the next segment is damaged everywhere.
// Then retention deletes the records of the lost segment.
func TestRepairedSegmentGoesOnceItIsNeedless(t *testing.T) {
	c := newCluster(t)
	c.run("cluster n1 n2", "append"+strings.Repeat(" x", 20), "checkpoint", "crash n2", "lose n2 1.seg", "cut n2", "start n2")
	c.run("damage n1 7.seg first", "damage n2 7.seg first", "heal n2", "wait 5")
	c.expectLine("n2 has repaired 1.seg")
	c.run("keep from 7", "wait 20", "files")
	c.expectLine("n2 has 7.seg 14.seg")
}
