package replica_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
)

// run carries out commands of the test scripts.
func (c *cluster) run(script ...string) {
	for _, command := range script {
		words := strings.Fields(command)
		commands[words[0]](c, words[1:])
		c.workUntilIdle()
	}
}

// A client sends a deposed leader a record whose bytes are a valid frame. This forged frame is
// written exactly where the log will end after the next election. The node loses power at each step
// of replacing the record's entry, and again after its recovery. The node must never take the
// forged frame, which was never committed, for a part of its log.
func TestFrameInsideARecord(t *testing.T) {
	steps := playForgery(t, "", 0)
	for _, step := range steps {
		for seed := range 12 {
			playForgery(t, step.String(), seed)
		}
	}
}

// playForgery runs the scenario once, with a power failure at the given output line. It returns
// the output of healing the network partition. seed chooses which unsynced data survives.
func playForgery(t *testing.T, step string, seed int) story {
	c := newCluster(t)
	c.run("direct", "cluster n1 n2 n3", "append warm", "append up", "append first", "append second", "checkpoint")
	deposed := c.nodes[0]
	for range 1 + seed {
		deposed.losePower() // the disk draws other losses at each failure
	}
	c.loss = disk.Crash{Mix: 100}
	c.revive()
	c.run("elect n1", "append again", "cut n1")

	// The next leader's first entry is empty, so its frame ends where the record's data begins.
	store := deposed.replica.Store()
	forged := frameBytes(t, segment.State{Index: store.Last() + 1, Term: deposed.replica.Role().Term + 1, Next: store.Next()})
	deposed.propose(string(forged))
	c.run("elect n2")
	if store.LastAhead() == 0 {
		t.Fatal("the record was not written directly")
	}
	c.story, c.traps[step] = nil, "n1"
	c.run("heal")
	told := c.story
	if _, unused := c.traps[step]; unused && step != "" {
		t.Fatalf("the story never gets to %q", step)
	}
	c.run("crash n1", "start n1", "crash n1", "start n1", "append last", "wait 3")
	if log := deposed.log(); strings.Contains(log, "forged") || !strings.HasSuffix(log, "last") {
		t.Fatalf("after a power failure at %q with seed %d, n1 has %q:\n%s", step, seed, log, c.story.tell(true))
	}
	return told
}

// frameBytes returns the frame that would follow a state, with the record "forged".
func frameBytes(t *testing.T, after segment.State) []byte {
	n := newCluster(t).add()
	n.start(func(cfg replica.Config) {
		store := segment.Create(segment.Log{Files: cfg.Files, Folder: groupFolder, Group: group}, after)
		store.Append(segment.Frame{
			Kind: segment.KindRecords, Index: after.Index + 1, Term: after.Term, Base: after.Next, Count: 1, Data: []byte("forged"),
		})
	})
	n.workUntilIdle()
	_, frame, err := segment.DecodeFrame(group, n.disk.Contents(n.segments()[0]))
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Clone(frame)
}
