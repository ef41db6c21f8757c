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

// A log lacks a segment that is not its newest, and retention has deleted all of them on the peers.
func TestOlderSegmentIsGoneEverywhere(t *testing.T) {
	c := newCluster(t)
	twenty := "append" + strings.Repeat(" x", 20)
	c.run("cluster n1 n2 n3", twenty, "checkpoint", "crash n3", twenty, "keep from 40", "lose n3 7.seg", "start n3")
	c.expectLine("n3 finds the damage in 7.seg\nn3 finds its log nowhere")
}
