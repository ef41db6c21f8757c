package nodetest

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
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// restartWiped restarts a node on an empty disk, with its usual command line.
func (c *cluster) restartWiped(name env.Endpoint, change func(*broker.Config)) {
	c.Hosts[name].Crash(disk.Crash{Lose: 100})
	c.Hosts[name].Disk.Wipe()
	c.Start(name, change)
}

// The first node of a cluster loses its disk, and its machine remembers nothing. Started again with its old command
// line while it is cut off, it founds a second cluster. It ends when it hears of the first one, although it has
// records by then. Without Init it runs on. The first cluster keeps working, even if one of its nodes restarts with
// this address in --join.
func TestSecondClusterEnds(t *testing.T) {
	c := newCluster(t, 45, three...)
	c.prepareTopic(three...)
	c.StopOracle(twoClusters)
	c.cut("n1:1", "n2:1", "n3:1")
	c.Run(env.Second) // a message that is still on its way would warn the new node
	c.restartWiped("n1:1", func(cfg *broker.Config) { cfg.Init = true })
	c.prepareTopic("n1:1")
	c.fill(1, "n1:1")
	c.World.HealFault(1)
	c.waitFor("the end", func() bool { return errors.Is(c.Failed["n1:1"], broker.ErrSecondCluster) })
	delete(c.Failed, "n1:1")
	c.Start("n1:1", unchanged)
	c.expectEnd(1, "n1:1")

	c.Hosts["n2:1"].Kill()
	c.Start("n2:1", func(cfg *broker.Config) { cfg.Join = three[:1] })
	c.ok(func() *api.Request { return createTopic("v", 1) }, three[1:]...)
	c.Run(40 * env.Second)
	c.expectFine()
}

// A request for another cluster is not carried out.
func TestRequestForAnotherCluster(t *testing.T) {
	c := newCluster(t, 46, lone)
	c.prepareTopic(lone)
	q := createTopic("u", 1)
	q.ClusterId = "another"
	if r := c.ask(lone, q); r.GetError().GetCode() != api.Code_WRONG_CLUSTER {
		t.Errorf("it answers %v", r)
	}
	if topics := c.metadata(lone).GetTopics(); len(topics) != 1 {
		t.Errorf("it has made %v", topics)
	}
	q = createTopic("u", 1)
	q.ClusterId, _ = c.Nodes[lone].Identity()
	if r := c.ask(lone, q); r.GetError() != nil {
		t.Errorf("its own cluster: %v", r)
	}
	own := q.ClusterId
	if r := c.ask(lone, createTopic("v", 1)); r.GetError() != nil || r.GetClusterId() != own {
		t.Errorf("an answer to a request for any cluster does not name %s: %v", own, r)
	}
}

// A node relays a request to an address that another cluster has taken. The client may try again.
func TestRelayToAnotherCluster(t *testing.T) {
	c := newCluster(t, 45, three...)
	c.prepareTopic(three...)
	c.electInMeta("n1:1")
	c.Run(env.Second)
	c.Intercept = func(a *testcluster.Answer) {
		if a.From == "n1:1" {
			a.Response = &api.Response{Error: api.Errorf(api.Code_WRONG_CLUSTER, "of another cluster")}
		}
	}
	q := createTopic("u", 1)
	q.Relay = true
	if r := c.ask("n2:1", q); r.GetError().GetCode() != api.Code_NOT_READY {
		t.Errorf("the relay answers %v", r)
	}
}

// All nodes are started with --init, and with the addresses of all nodes in --join. They must form
// a single cluster. A node that loses its disk takes its old place.
func TestFoundUnlessThereIsACluster(t *testing.T) {
	c := newCluster(t, 47)
	all := func(cfg *broker.Config) {
		cfg.Init = true
		cfg.Join = three
		cfg.EmptyFolder = broker.EmptyFolderReplace
	}
	for _, name := range []env.Endpoint{"n2:1", "n3:1", "n1:1"} {
		c.Start(name, all)
		c.Run(env.Second)
	}
	one := func() bool {
		clusters := make(map[string]bool)
		for _, name := range three {
			if !c.Nodes[name].Serves() {
				return false
			}
			cluster, _ := c.Nodes[name].Identity()
			clusters[cluster] = true
		}
		return len(clusters) == 1
	}
	c.waitFor("one cluster", one)
	c.prepareTopic(three...)
	first, _ := c.Nodes["n2:1"].Identity()
	c.restartWiped("n1:1", all)
	c.waitFor("the cluster again", one)
	if again, id := c.Nodes["n1:1"].Identity(); again != first || id != 4 {
		t.Errorf("it is node %d of cluster %s, and the cluster was %s", id, again, first)
	}
	c.expectFine()
}

// A node restarts with a --join address that belongs to another cluster. It must keep running if it
// hears from peers of its own cluster, and fail with ErrWrongCluster if they are all down.
func TestJoinNamesAnotherCluster(t *testing.T) {
	c := newCluster(t, 48, three...)
	c.prepareTopic(three...)
	c.StopOracle(twoClusters)
	c.Start("x:1", func(cfg *broker.Config) { cfg.Init = true })
	c.prepareTopic("x:1")
	c.Hosts["n3:1"].Kill()
	c.Start("n3:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"x:1"} })
	c.Run(40 * env.Second)
	c.expectFine()
	for _, name := range three {
		c.Hosts[name].Kill()
	}
	c.Start("n3:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"x:1"} })
	c.Run(60 * env.Second)
	if err := c.Failed["n3:1"]; !errors.Is(err, broker.ErrWrongCluster) {
		t.Errorf("alone it ends with %v", err)
	}
}

// Node 2 sends a joining node to the leader of meta. While that answer is on its way, the leader loses
// its disk and founds a second cluster. The joining node must wait for the cluster of node 2.
func TestJoinerIsSentToAnotherCluster(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.prepareTopic(three...)
	c.electInMeta("n1:1")
	slow := netsim.Profile{Latency: netsim.Time(1800 * env.Millisecond)}
	c.World.StartFault(2, netsim.Fault{Sides: [][]string{{"n2:1"}, {"n4:1"}}, OneWay: true, Worse: slow})
	redirected := false
	c.sent = func(_, to env.Endpoint, m *api.Message) {
		redirected = redirected || to == "n4:1" && m.GetResponse().GetError().GetLeaderAddress() == "n1:1"
	}
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n2:1"} })
	c.waitFor("redirect", func() bool { return redirected })
	c.cut("n1:1", "n2:1", "n3:1") // or the second cluster hears of the first, and ends
	c.StopOracle(twoClusters)
	c.restartWiped("n1:1", func(cfg *broker.Config) { cfg.Init = true })
	c.waitFor("fourth node", c.Nodes["n4:1"].Serves)
	want, _ := c.Nodes["n2:1"].Identity()
	if got, _ := c.Nodes["n4:1"].Identity(); got != want {
		t.Errorf("the node has joined cluster %s, want %s", got, want)
	}
	c.expectFine()
}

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
	c.expectFailure(twin, broker.ErrOutOfDate)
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
	c.expectFailure(twin, broker.ErrOutOfDate)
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
