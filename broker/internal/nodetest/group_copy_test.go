package nodetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

// joinsAtRate moves a replica of a partition to a new node with the given CopyRate. It returns the
// number of bytes copied and the time that this took.
func joinsAtRate(t *testing.T, seed uint64, rate int64, meanwhile func(*cluster)) (bytes int64, took env.Time) {
	c := newCluster(t, seed, three...)
	c.prepareTopic(three...)
	for i := range 30 {
		c.fill(20, three...)
		if i%10 == 9 {
			c.Run(env.Second)
		}
	}
	four := append([]env.Endpoint{"n4:1"}, three...)
	var first, last env.Time
	c.sent = func(from, _ env.Endpoint, m *api.Message) {
		q := m.GetRequest().GetCopySegment()
		if q == nil || from != "n4:1" || q.GetGroup() == 0 {
			return
		}
		if last = c.World.Agenda.Now(); bytes == 0 {
			first = last
		}
		bytes += int64(q.GetLength())
	}
	c.Start("n4:1", func(cfg *broker.Config) {
		cfg.Join, cfg.CopyBytes, cfg.CopyRate = three, 2<<10, rate
	})
	c.waitFor("four nodes", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	c.ok(func() *api.Request {
		return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: 1, To: 4})
	}, three...)
	if meanwhile != nil {
		meanwhile(c)
	}
	c.waitFor("the move", func() bool {
		return fmt.Sprint(nodesOf(c.partition(four...))) == fmt.Sprint([]uint64{4, 2, 3}) && len(c.partition(four...).GetReplicas()) == 3
	})
	c.expectFine()
	return bytes, last - first
}

func nodesOf(p *api.PartitionInfo) (nodes []uint64) {
	for _, r := range p.GetReplicas() {
		nodes = append(nodes, r.GetNode())
	}
	return nodes
}

// copied returns the progress of node 4's copy, in bytes.
func (c *cluster) copied() (done, of int64) {
	for _, g := range c.ask("n4:1", api.NewRequest(&api.DescribeNodeRequest{})).GetDescribeNode().GetGroups() {
		if g.GetGroup() != 0 {
			return g.GetCopiedBytes(), g.GetCopyBytes()
		}
	}
	return 0, 0
}

// A node copies about as fast as its CopyRate allows, and not faster.
func TestCopiesHaveARate(t *testing.T) {
	const rate = 64 << 10
	bytes, took := joinsAtRate(t, 44, rate, nil)
	at := bytes * int64(env.Second) / int64(took)
	if bytes < 2*rate || at > rate*5/4 || at < rate/2 {
		t.Errorf("%d bytes were copied in %d ms: %d a second, and %d were allowed", bytes, took/env.Millisecond, at, rate)
	}
}

// With CopyRate 0 a copy is not throttled, so it takes less than a second.
func TestCopiesWithoutARate(t *testing.T) {
	if bytes, took := joinsAtRate(t, 44, 0, nil); took > env.Second {
		t.Errorf("%d bytes were copied in %d ms", bytes, took/env.Millisecond)
	}
}

// The progress of a copy is visible, and the copy continues after the node was killed.
func TestCopyShowsHowFarItIs(t *testing.T) {
	var shown []int64
	joinsAtRate(t, 45, 64<<10, func(c *cluster) {
		for len(shown) < 5 {
			c.Run(200 * env.Millisecond)
			if done, of := c.copied(); of > 0 {
				if done > of || len(shown) > 0 && done < shown[len(shown)-1] {
					t.Errorf("%d of %d bytes are copied, after %v", done, of, shown)
				}
				shown = append(shown, done)
			}
		}
		c.Hosts["n4:1"].Kill()
		c.Start("n4:1", func(cfg *broker.Config) { cfg.CopyBytes = 2 << 10 })
	})
	if shown[0] == shown[len(shown)-1] {
		t.Errorf("in a second nothing was copied: %v", shown)
	}
}

// The leader, or every existing replica, is killed for 10 s when a new replica has copied half of
// the log. The copy must resume rather than start over: it may request at most 20% more bytes than
// an undisturbed copy.
func TestCopyGoesOnFromAnotherLeader(t *testing.T) {
	whole, _ := joinsAtRate(t, 46, 64<<10, nil)
	for name, others := range map[string][]env.Endpoint{"the source is killed": nil, "all are killed": three} {
		bytes, _ := joinsAtRate(t, 46, 64<<10, func(c *cluster) {
			c.waitForCopied(whole / 2)
			killed := others
			if killed == nil {
				killed = []env.Endpoint{three[c.partition(three...).GetLeader()-1]}
			}
			for _, node := range killed {
				c.Hosts[node].Kill()
			}
			c.Run(10 * env.Second)
			for _, node := range killed {
				c.Start(node, func(*broker.Config) {})
			}
		})
		if most := whole + whole/5; bytes > most {
			t.Errorf("%s: %d bytes were copied of a log of %d", name, bytes, whole)
		}
	}
}

// If a topic is deleted while a node copies its log, no files of the copy are left.
func TestCopyOfDeletedTopic(t *testing.T) {
	c := newCluster(t, 44, three...)
	c.prepareTopic(three...)
	c.fill(100, three...)
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join, cfg.CopyBytes, cfg.CopyRate = three, 2<<10, 16<<10 })
	c.waitFor("four nodes", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	c.ok(func() *api.Request {
		return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: 1, To: 4})
	}, three...)
	c.waitFor("half of the copy", func() bool { done, of := c.copied(); return done > of/2 })
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")})
	}, three...)
	c.Run(5 * env.Second)
	if files := c.segments("n4:1", 1); len(files) != 0 {
		t.Errorf("%d files are left", len(files))
	}
	c.expectFine()
}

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
