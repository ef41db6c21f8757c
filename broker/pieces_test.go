package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

// linksOfNode4 selects the links between the node that copies and the other nodes.
var linksOfNode4 = netsim.Isolate("n4:1", []string{"n1:1", "n2:1", "n3:1"})

func (c *cluster) waitForCopied(bytes int64) {
	c.waitFor("a part of the copy", func() bool {
		done, _ := c.copied()
		return done > bytes
	})
}

// A lost request delays a copy by much less than the 2 s after which the call times out.
func TestLostPieceIsRequestedAgain(t *testing.T) {
	whole, usual := joinsAtRate(t, 44, 64<<10, nil)
	bytes, took := joinsAtRate(t, 44, 64<<10, func(c *cluster) {
		c.waitForCopied(whole / 2)
		c.World.StartFault(1, netsim.Fault{Sides: linksOfNode4, Worse: netsim.Profile{Loss: 1_000_000}})
		c.Run(120 * env.Millisecond)
		c.World.HealFault(1)
	})
	if bytes == whole {
		t.Fatal("no request was lost")
	}
	if delay := took - usual; delay > env.Second/2 {
		t.Errorf("a lost request delayed the copy by %d ms", delay/env.Millisecond)
	}
}

// When a link becomes slow, only the first late piece is requested twice.
func TestSlowLinkCarriesPiecesOnce(t *testing.T) {
	const piece = 2 << 10
	whole, _ := joinsAtRate(t, 44, 64<<10, nil)
	bytes, _ := joinsAtRate(t, 44, 64<<10, func(c *cluster) {
		c.waitForCopied(whole / 2)
		c.World.StartFault(1, netsim.Fault{Sides: linksOfNode4, Worse: netsim.Profile{Latency: netsim.Time(200 * env.Millisecond)}})
		c.Run(5 * env.Second)
		c.World.HealFault(1)
	})
	if bytes > whole+piece {
		t.Errorf("%d bytes were requested of a log of %d", bytes, whole)
	}
}
