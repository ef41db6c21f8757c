package broker_test

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// A node that lacks the log of meta sends no batches, and so no echoes. The log takes many windows.
func TestStartingNodeCopiesMoreThanAWindow(t *testing.T) {
	c := newCluster(t, 34, three...)
	c.Limits.WindowBytes = 64 // no node has a link yet
	c.prepareTopic(three...)
	c.Hosts["n2:1"].Kill()
	c.loseLogOf("n2:1", api.MetaGroup)
	c.startAgain("n2:1")
	if c.Run(3 * env.Second); !c.Nodes["n2:1"].Serves() {
		t.Error("the node has not repaired its log")
	}
}

// The echoes for the opposite direction wait in a link's queue, so the end with the longer one would starve the other.
func TestLongerTickKeepsNoLongerQueue(t *testing.T) {
	const leader, rate, size, looks = "n1:1", 2 << 20, 16 << 10, 400
	meanQueue := func(tick env.Time) (bytes int) {
		c := newCluster(t, 1, three...)
		c.prepareTopic(three...)
		c.Hosts[leader].Kill()
		c.Start(leader, func(cfg *broker.Config) { cfg.Tick = tick })
		c.Run(3 * env.Second)
		c.elect(1, three...)
		c.Hosts[leader].LimitUplink(rate)
		for range looks {
			c.post(leader, produce("t", 0, records(t, batch.NoProducer, strings.Repeat("x", size))))
			c.Run(size * env.Second / rate) // twice what the link carries to two followers
			bytes += int(c.Hosts[leader].QueuedForPeers()) / looks
		}
		return bytes
	}
	if usual, slow := meanQueue(50*env.Millisecond), meanQueue(100*env.Millisecond); usual < size || slow > usual*5/4 {
		t.Errorf("the queue has %d bytes with the usual tick, and %d with twice that", usual, slow)
	}
}
