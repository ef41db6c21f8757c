package broker_test

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/world"
)

// twin is the machine that gets a copy of a node's folder.
const twin env.Endpoint = "twin:1"

// copyFolder copies a node's folder to the machine twin, as a snapshot of its disk does.
func (c *cluster) copyFolder(of env.Endpoint) {
	from, to := c.Hosts[of].Disk, c.Host(twin)
	to.Start(func(p world.Place) env.Process {
		for i, name := range from.Names() {
			p.Disk.Create(name, 0)
			p.Disk.WriteAt(name, 0, append([]byte{}, from.Contents(name)...))
			p.Disk.Sync(env.Ticket(2*i), name)
			folder, _ := path.Split(name)
			p.Disk.Sync(env.Ticket(2*i+1), folder)
		}
		return &bare{}
	})
	c.Run(env.Second)
	to.Kill()
}

// startTwin starts the copy. The test fails if it sends a batch.
func (c *cluster) startTwin() {
	c.sent = func(from, _ env.Endpoint, m *api.Message) {
		if from == twin && m.GetPeer() != nil {
			c.t.Fatalf("the copy sends %v", m)
		}
	}
	c.startAgain(twin)
}

// expectCopy waits until a process ends with ErrCopy, and with the given text in its error.
func (c *cluster) expectCopy(name env.Endpoint, says string) {
	c.t.Helper()
	c.waitFor("end of "+string(name), func() bool { return c.Failed[name] != nil })
	if err := c.Failed[name]; !errors.Is(err, broker.ErrCopy) || !strings.Contains(err.Error(), says) {
		c.t.Errorf("%s ends with %v", name, err)
	}
	delete(c.Failed, name)
}

// cut separates one machine from some others, until fault 1 is healed.
func (c *cluster) cut(name env.Endpoint, others ...env.Endpoint) {
	var names []string
	for _, other := range others {
		names = append(names, string(other))
	}
	c.World.StartFault(1, netsim.Fault{Sides: netsim.Isolate(string(name), names), Cut: true})
}

// The copy of a running node ends before it has sent a raft message. The original may be the only
// node, the leader of meta, or a follower.
func TestCopyOfARunningNodeEnds(t *testing.T) {
	for _, nodes := range [][]env.Endpoint{three[:1], three} {
		for _, original := range nodes {
			c := newCluster(t, 70, nodes...)
			c.prepareTopic(nodes...)
			c.copyFolder(original)
			c.startTwin()
			c.expectCopy(twin, "at "+string(original))
			c.fill(3, nodes...)
			c.expectFine()
		}
	}
}

// The copy cannot reach the original, but the peers still hear that. The copy stands aside.
func TestCopyWaitsWhileOthersHearTheOriginal(t *testing.T) {
	c := newCluster(t, 71, three...)
	c.prepareTopic(three...)
	c.Run(5 * env.Second)
	c.copyFolder("n3:1")
	c.cut(twin, "n3:1")
	c.startTwin()
	c.Run(20 * env.Second)
	if !c.hasWarned(twin, "still hears") || c.locate("n3:1", "n1:1") != "n3:1" {
		t.Errorf("the copy does not stand aside: %v", c.Told[twin])
	}
	c.World.HealFault(1)
	c.expectCopy(twin, "another process is running")
	c.expectFine()
}

// The original has moved since the copy was taken, so nobody answers at the copy's previous address.
func TestCopyOfANodeThatHasMoved(t *testing.T) {
	c := newCluster(t, 72, three...)
	c.prepareTopic(three...)
	c.copyFolder("n3:1")
	c.restartElsewhere("n1:1", map[env.Endpoint]env.Endpoint{"n3:1": "m3:1"})
	c.waitFor("the move", func() bool { return c.locate("n3:1", "n1:1") == "m3:1" })
	c.startTwin()
	c.expectCopy(twin, "copy")
	c.fill(3, three[:2]...)
	c.expectFine()
}

// The original is away while its copy starts, so the copy is accepted. When the original returns, no
// peer listens to it, and it ends. So it does after a restart.
func TestOriginalEndsAfterItsCopyWasAccepted(t *testing.T) {
	for _, original := range three {
		for _, paused := range []bool{true, false} {
			c := newCluster(t, 73, three...)
			c.prepareTopic(three...)
			rest := slices.DeleteFunc([]env.Endpoint{twin, "n1:1", "n2:1", "n3:1"}, func(name env.Endpoint) bool { return name == original })
			if paused {
				c.Hosts[original].Pause()
			} else {
				c.cut(original, rest...)
			}
			c.Run(env.Second)
			c.copyFolder(original)
			c.startAgain(twin)
			c.waitFor("the move", func() bool { return c.Nodes[twin].Serves() && c.locate(twin, twin) == twin })
			c.fill(5, rest...)
			c.Hosts[original].Resume()
			c.World.HealFault(1)
			c.expectCopy(original, "has taken over")
			c.startAgain(original)
			c.expectCopy(original, "has taken over")
			c.Hosts[rest[1]].Kill() // the copy is needed for a majority
			c.fill(5, twin, rest[2])
			c.expectFine()
		}
	}
}

// A node does not count a vote or an acknowledgement that comes from a displaced process.
func TestDisplacedProcessIsNotHeard(t *testing.T) {
	c := newCluster(t, 74, three...)
	c.prepareTopic(three...)
	cluster, _ := c.Nodes["n1:1"].Identity()
	batch := &api.PeerBatch{ClusterId: cluster, From: c.nodeAt("n3:1", "n1:1"), To: 1, Level: uint64(api.HighestLevel)}
	c.Hosts["n3:1"].Kill()
	c.Run(5 * env.Second)
	c.Hosts["n1:1"].Do(func(p env.Process) { p.Receive(twin, &api.Message{Body: &api.Message_Peer{Peer: batch}}) })
	for _, heard := range c.ask("n1:1", describe()).GetDescribeNode().GetHeard() {
		if heard.GetNodeId() == batch.From {
			t.Errorf("the node has heard %v", heard)
		}
	}
}

// A copy that lacks acknowledged entries is not accepted, even while the original is away.
func TestOlderCopyEnds(t *testing.T) {
	c := newCluster(t, 75, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.copyFolder("n3:1")
	c.fill(5, three...)
	c.Run(env.Second)
	c.Hosts["n3:1"].Pause()
	c.startTwin()
	c.expectCopy(twin, "older copy")
	c.Hosts["n3:1"].Resume()
	c.Hosts["n2:1"].Kill()
	c.fill(5, "n1:1", "n3:1")
	c.expectFine()
}

// A member restarts with another member's address. No answer reaches it, so it does not announce
// that address.
func TestMemberAtTheAddressOfAnother(t *testing.T) {
	c := newCluster(t, 76, three...)
	c.prepareTopic(three...)
	c.Hosts["n3:1"].Kill()
	c.Listening["n1:1"] = true
	c.startDeaf("n3:1", "n2:1", func(*broker.Config) {})
	c.Run(20 * env.Second)
	if at := c.locate("n3:1", "n1:1"); at != "n3:1" || !c.hasWarned("n3:1", "advertised address n2:1") {
		t.Errorf("the node is recorded at %s, and says %v", at, c.Told["n3:1"])
	}
	c.expectFine()
}

// A node moves because another program has taken its port. It is accepted after a short wait.
func TestPreviousAddressIsMute(t *testing.T) {
	c := newCluster(t, 77, lone)
	c.prepareTopic(lone)
	c.Listening[lone] = true
	c.restartElsewhere("m1:1", map[env.Endpoint]env.Endpoint{lone: "m1:1"})
	c.Run(3 * env.Second)
	if c.Nodes[lone].Serves() {
		t.Error("the node does not wait for its previous address")
	}
	c.fill(1, "m1:1")
}
