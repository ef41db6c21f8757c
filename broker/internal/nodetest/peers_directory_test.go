package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/world"
)

// restartElsewhere restarts nodes at new addresses, which the map "to" gives by node name. Each
// restarted node has only the address hub in its Config.Join.
func (c *cluster) restartElsewhere(hub env.Endpoint, to map[env.Endpoint]env.Endpoint) {
	for _, name := range three {
		if to[name] != "" {
			c.Hosts[name].Kill()
		}
	}
	for _, name := range three {
		if at := to[name]; at != "" {
			c.Hosts[name].MoveTo(at)
		}
	}
	for _, name := range three {
		if at := to[name]; at != "" {
			c.Start(name, func(cfg *broker.Config) { cfg.Address, cfg.Join = at, []env.Endpoint{hub} })
		}
	}
}

// locate returns the named node's current address, according to the node at address "by".
func (c *cluster) locate(name, by env.Endpoint) env.Endpoint {
	_, id := c.Nodes[name].Identity()
	for _, n := range c.metadata(by).GetNodes() {
		if n.GetId() == uint64(id) {
			return env.Endpoint(n.GetAddress())
		}
	}
	return ""
}

// A cluster recovers when all of its nodes, or a majority, return at other addresses, and when
// nodes swap addresses.
func TestNodesAtOtherAddresses(t *testing.T) {
	for _, to := range []map[env.Endpoint]env.Endpoint{
		{"n3:1": "m3:1"},
		{"n1:1": "m1:1", "n2:1": "m2:1"},
		{"n1:1": "m1:1", "n2:1": "m2:1", "n3:1": "m3:1"},
		{"n1:1": "n2:1", "n2:1": "n1:1"},
		{"n1:1": "n2:1", "n2:1": "n3:1", "n3:1": "n1:1"},
	} {
		c := newCluster(t, 41, three...)
		c.prepareTopic(three...)
		c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, three...)
		at := make([]env.Endpoint, len(three))
		for i, name := range three {
			if at[i] = name; to[name] != "" {
				at[i] = to[name]
			}
		}
		c.restartElsewhere(at[0], to)
		c.askUntilFinal(func() *api.Request { return createTopic("u", 1) }, at...)
		c.waitFor("the addresses", func() bool {
			for _, node := range at {
				for i, name := range three {
					if c.locate(name, node) != at[i] {
						return false
					}
				}
			}
			return true
		})
		c.expectFine()
	}
}

// All nodes return at other addresses, and know only the address of the first node. The first node
// has lost its log of the meta group. Still, the other two nodes find each other through it.
func TestNodesMeetThroughOneWithoutMeta(t *testing.T) {
	c := newCluster(t, 50, three...)
	c.prepareTopic(three...)
	for n := range 40 {
		c.ok(func() *api.Request { return createTopic(fmt.Sprint("u", n), 1) }, three...)
	}
	c.fill(1200, three...) // so that the journal no longer has the log of the meta group
	c.Run(20 * env.Second)
	c.loseLogOf("n1:1", api.MetaGroup)
	c.restartElsewhere("m1:1", map[env.Endpoint]env.Endpoint{"n1:1": "m1:1", "n2:1": "m2:1", "n3:1": "m3:1"})
	c.askUntilFinal(func() *api.Request { return createTopic("v", 1) }, "m1:1", "m2:1", "m3:1")
	c.expectFine()
}

// Two nodes join while node 1 is down. Later both move, and can reach only node 1, which has never
// heard of either. They still find each other through it.
func TestNodesMeetThroughOneThatKnowsNeither(t *testing.T) {
	c := newCluster(t, 52, three...)
	c.prepareTopic(three...)
	c.Run(5 * env.Second)
	c.Hosts["n1:1"].Kill()
	start := func(name, at, hub env.Endpoint) {
		c.Start(name, func(cfg *broker.Config) { cfg.Address, cfg.Join = at, []env.Endpoint{hub} })
	}
	start("n4:1", "n4:1", "n2:1")
	start("n5:1", "n5:1", "n2:1")
	c.Run(20 * env.Second)
	for _, name := range []env.Endpoint{"n2:1", "n3:1", "n4:1", "n5:1"} {
		c.Hosts[name].Kill()
	}
	c.Hosts["n4:1"].MoveTo("m4:1")
	c.Hosts["n5:1"].MoveTo("m5:1")
	start("n1:1", "n1:1", "n2:1")
	start("n4:1", "m4:1", "n1:1")
	start("n5:1", "m5:1", "n1:1")
	var there, back bool
	c.sent = func(from, to env.Endpoint, _ *api.Message) { // from and to are the machines' names
		there = there || from == "n4:1" && to == "n5:1"
		back = back || from == "n5:1" && to == "n4:1"
	}
	c.waitFor("messages between the two", func() bool { return there && back })
	c.expectFine()
}

// Node 2 is down while node 3 moves to another address. Then node 2 moves, too. It still finds node
// 3, because node 1 tells it node 3's new address. Node 1 restarts in between, so it has that
// address from the metadata alone. At cluster level 0 the metadata has no revisions of addresses.
func TestNodesThatMoveInTurnAtLevelZero(t *testing.T) {
	for seed := range uint64(8) { // either of the other two nodes may lead the meta group
		movesInTurn(t, seed)
	}
}

func movesInTurn(t *testing.T, seed uint64) {
	c := newCluster(t, seed)
	settings := func(at env.Endpoint, join ...env.Endpoint) func(*broker.Config) {
		return configureOldRelease(func(cfg *broker.Config) {
			cfg.Address, cfg.Join, cfg.Init = at, join, len(join) == 0
			cfg.BalanceTicks = 1 << 30 // no leader balancing: the third node must not lead
		})
	}
	c.Start("n1:1", settings("n1:1"))
	c.Start("n2:1", settings("n2:1", "n1:1"))
	c.Start("n3:1", settings("n3:1", "n1:1"))
	c.prepareTopic(three...)
	c.Hosts["n2:1"].Kill()
	c.Hosts["n3:1"].Kill()
	c.Hosts["n3:1"].MoveTo("m3:1")
	c.Start("n3:1", settings("m3:1", "n1:1"))
	c.waitFor("the first move", func() bool { return c.locate("n3:1", "n1:1") == "m3:1" })
	c.Hosts["n1:1"].Kill()
	c.Start("n1:1", settings("n1:1", "m3:1"))
	c.askUntilFinal(func() *api.Request { return createTopic("u", 1) }, "n1:1", "m3:1")
	c.Hosts["n2:1"].MoveTo("m2:1")
	c.Start("n2:1", settings("m2:1", "n1:1"))
	c.waitFor("the second move", func() bool {
		return c.locate("n3:1", "m2:1") == "m3:1" && c.locate("n2:1", "m3:1") == "m2:1"
	})
	c.expectFine()
}

// A node that moves twice is known by its last address, even if an older message arrives late. A
// request with a wrong token does not change the address.
func TestLatestAddressCounts(t *testing.T) {
	c := newCluster(t, 42, three...)
	c.prepareTopic(three...)
	var first *api.UpdateNodeRequest
	c.sent = func(_, _ env.Endpoint, m *api.Message) {
		if q := m.GetRequest().GetUpdateNode(); first == nil && q.GetAddress() == "m3:1" {
			first = q
		}
	}
	c.restartElsewhere("n1:1", map[env.Endpoint]env.Endpoint{"n3:1": "m3:1"})
	c.waitFor("the first move", func() bool { return first != nil && c.locate("n3:1", "n1:1") == "m3:1" })
	c.restartElsewhere("n1:1", map[env.Endpoint]env.Endpoint{"n3:1": "o3:1"})
	c.waitFor("the second move", func() bool { return c.locate("n3:1", "n1:1") == "o3:1" && c.locate("n3:1", "n2:1") == "o3:1" })
	if first == nil || first.GetRevision() == 0 {
		t.Fatalf("the node told %v of its first move", first)
	}
	forged := &api.UpdateNodeRequest{NodeId: first.GetNodeId(), Token: []byte("another"), Address: "x:1", Revision: 99}
	for _, told := range []*api.UpdateNodeRequest{first, forged} {
		for _, to := range []env.Endpoint{"n1:1", "n2:1"} {
			c.ask(to, api.NewRequest(told))
			c.Run(100 * env.Millisecond)
			if at := c.locate("n3:1", to); at != "o3:1" {
				t.Errorf("%s has the node at %s once it is told %v", to, at, told)
			}
		}
	}
	c.expectFine()
}

// A node that gets a peer's message from an unknown address asks that address which node is there.
// Of 200 such messages, only about two a second may lead to a request, so that forged messages
// cannot make the node flood other hosts.
func TestUnknownAddressesAreAskedInTurn(t *testing.T) {
	c := newCluster(t, 51, three...)
	c.prepareTopic(three...)
	cluster, id := c.Nodes["n1:1"].Identity()
	batch := &api.PeerBatch{ClusterId: cluster, From: c.nodeAt("n3:1", "n1:1"), To: uint64(id)}
	asked := 0
	c.sent = func(from, to env.Endpoint, m *api.Message) {
		if from == "n1:1" && strings.HasPrefix(string(to), "x") && m.GetRequest().GetUpdateNode() != nil {
			asked++
		}
	}
	begun := c.World.Agenda.Now()
	for i := range 200 {
		from := env.Endpoint(fmt.Sprintf("x%d:1", i))
		c.World.Host(from, world.Config{Disk: disk.Normal}).Start(func(p world.Place) env.Process {
			return &bare{network: p.Network, answers: make(map[uint64]*api.Response)}
		})
		c.Hosts["n1:1"].Do(func(p env.Process) { p.Receive(from, &api.Message{Body: &api.Message_Peer{Peer: batch}}) })
		c.Run(10 * env.Millisecond)
	}
	if seconds := int((c.World.Agenda.Now() - begun) / env.Second); asked < seconds || asked > 3*seconds {
		t.Errorf("200 messages from unknown addresses in %d s led to %d questions", seconds, asked)
	}
}

// A node loses power and restarts at another address, four times. Each move must be announced with
// a new revision (the count of address changes). That requires the node to sync the revision to its
// disk before announcing it.
func TestRevisionOutlivesPower(t *testing.T) {
	c := newCluster(t, 43, three...)
	c.prepareTopic(three...)
	told := make(map[uint64]string)
	_, id := c.Nodes["n3:1"].Identity()
	c.sent = func(_, _ env.Endpoint, m *api.Message) {
		q := m.GetRequest().GetUpdateNode()
		if q.GetNodeId() != uint64(id) || q.GetRevision() == 0 {
			return
		}
		if at := told[q.GetRevision()]; at != "" && at != q.GetAddress() {
			t.Errorf("revision %d is %s and %s", q.GetRevision(), at, q.GetAddress())
		}
		told[q.GetRevision()] = q.GetAddress()
	}
	c.Hosts["n1:1"].Kill() // so that the meta group has no quorum to record the new addresses
	c.Hosts["n2:1"].Kill()
	for _, at := range []env.Endpoint{"a:1", "b:1", "c:1", "b:1"} {
		c.Hosts["n3:1"].Crash(disk.Crash{Lose: 100})
		c.Hosts["n3:1"].MoveTo(at)
		c.Start("n3:1", func(cfg *broker.Config) { cfg.Address = at })
		c.Run(5 * env.Second)
	}
	if len(told) != 4 {
		t.Errorf("four moves have the numbers %v", told)
	}
}

// A removed node stops with an error, whether it is running or started again.
func TestRemovedNodeEnds(t *testing.T) {
	c := newCluster(t, 44, three...)
	c.waitFor("three nodes", func() bool { return len(c.metadata(three...).GetNodes()) == 3 && c.Nodes["n3:1"].Serves() })
	_, id := c.Nodes["n3:1"].Identity()
	c.ok(func() *api.Request {
		return api.NewRequest(&api.RemoveNodeRequest{Node: uint64(id)})
	}, three[:2]...)
	for range 2 {
		c.waitFor("its end", func() bool { return c.Failed["n3:1"] != nil })
		if err := c.Failed["n3:1"]; !errors.Is(err, broker.ErrRemoved) {
			t.Errorf("it ends with %v", err)
		}
		delete(c.Failed, "n3:1")
		c.Start("n3:1", func(cfg *broker.Config) { cfg.Join = three[:1] })
	}
}

// A new node moves right after it has joined. It has no state of the cluster yet, and knows only
// the node at which it joined. The other nodes learn its new address from that node.
func TestJoinerMoves(t *testing.T) {
	c := newCluster(t, 49, three...)
	c.prepareTopic(three...)
	leader := c.metadata(three...).GetMetaLeader()
	through := three[0]
	if c.nodeAt(through, three...) == leader {
		through = three[1]
	}
	join := func(at env.Endpoint) {
		c.Start("n4:1", func(cfg *broker.Config) { cfg.Address, cfg.Join = at, []env.Endpoint{through} })
	}
	join("n4:1")
	for range 10_000 {
		if _, id := c.Nodes["n4:1"].Identity(); id != 0 {
			break
		}
		c.Run(env.Millisecond)
	}
	c.Hosts["n4:1"].Kill()
	c.Hosts["n4:1"].MoveTo("m4:1")
	join("m4:1")
	c.waitFor("the fourth node", func() bool {
		_, known := c.Nodes["n4:1"].Meta()
		return known > 0 && c.locate("n4:1", three[0]) == "m4:1"
	})
	c.expectFine()
}

// A node without a replica names the leader soon after its start, because Kafka's clients ask no other node.
func TestRestartedNodeLearnsLeaders(t *testing.T) {
	c, _ := growing(t, 1, 3, 4)
	for range 3 {
		c.Hosts["n4:1"].Kill()
		c.startAgain("n4:1")
		c.Run(1500 * env.Millisecond)
		if c.partition("n4:1").GetLeader() == 0 {
			t.Fatal("node 4 knows no leader")
		}
	}
}

func (c *cluster) cutLink(id int, from, to env.Endpoint, oneWay bool) {
	c.World.StartFault(id, netsim.Fault{Sides: [][]string{{string(from)}, {string(to)}}, OneWay: oneWay, Cut: true})
}

func (c *cluster) deadLinks(at env.Endpoint) []*api.DeadLink {
	return c.ok(func() *api.Request { return api.NewRequest(&api.DescribeNodeRequest{}) }, at).GetDescribeNode().GetDeadLinks()
}

// Node n1 leads the meta group, and n2 the partition.
func TestDeadLinkStopsNothing(t *testing.T) {
	for _, link := range []struct {
		from, to, via env.Endpoint
		oneWay        bool
	}{{"n2:1", "n3:1", "n1:1", false}, {"n1:1", "n2:1", "n3:1", false}, {"n1:1", "n2:1", "n3:1", true}, {"n2:1", "n1:1", "n3:1", true}} {
		t.Run(fmt.Sprint(link), func(t *testing.T) {
			c := newCluster(t, 1, three...)
			c.prepareTopic(three...)
			c.elect(c.nodeAt("n2:1", three...), three...)
			term := c.partition(three...).GetLeaderTerm()
			c.cutLink(1, link.from, link.to, link.oneWay)
			c.Run(env.Second + 100*env.Millisecond)
			if dead := c.deadLinks(link.from); len(dead) != 1 || dead[0].Silent == link.oneWay || dead[0].Via != c.nodeAt(link.via, link.via) {
				t.Fatalf("the dead links are %v", dead)
			}
			for i := range 6 {
				w := c.newTxWriter(fmt.Sprint("id", i), three...)
				w.write(strings.Repeat("x", i*4<<10))
				w.end(true)
			}
			c.Run(3 * env.Second)
			for i, at := range three {
				create := createTopic(fmt.Sprint("u", i), 1)
				create.Relay = true
				c.ok(func() *api.Request { return create }, at)
				m := c.metadata(at)
				p := m.GetTopics()[slices.IndexFunc(m.GetTopics(), func(t *api.TopicInfo) bool { return t.Name == "t" })].Partitions[0]
				if m.CutOff || slices.ContainsFunc(m.Nodes, (*api.NodeInfo).GetDown) || p.LeaderTerm != term || slices.ContainsFunc(p.Replicas, (*api.ReplicaInfo).GetBehind) {
					t.Errorf("%s tells a new client of %v and %v; cut off: %t", at, m.Nodes, p, m.CutOff)
				}
			}
			c.World.HealFault(1)
			c.Run(env.Second / 2)
			if dead := c.deadLinks(link.from); len(dead) > 0 {
				t.Errorf("after the heal, the dead links are %v", dead)
			}
			c.expectFine()
		})
	}
}

// A detour needs both directions of both hops. Another takes its place when its node dies, and a node that
// starts behind a dead link finds one.
func TestDetourChanges(t *testing.T) {
	five := append(slices.Clone(three), "n4:1", "n5:1")
	c := newCluster(t, 2, five...)
	c.prepareTopic(five...)
	expect := func(via env.Endpoint) {
		t.Helper()
		c.Run(2 * env.Second)
		if got := c.deadLinks("n2:1")[0]; got.Node != 1 || got.Via != c.nodeAt(via, "n2:1") {
			t.Fatalf("the link is %v, want a detour through %s", got, via)
		}
	}
	c.cutLink(1, "n1:1", "n2:1", false)
	c.cutLink(2, "n3:1", "n1:1", true)
	expect("n4:1")
	c.Hosts["n4:1"].Kill()
	expect("n5:1")
	c.Hosts["n2:1"].Kill()
	c.startAgain("n2:1")
	expect("n5:1")
}

// traffic counts the messages between a cluster's nodes, and the syncs and writes of their disks.
type traffic struct{ messages, sentBytes, syncs, writtenBytes float64 }

// trafficOf runs work(), and returns the traffic that it caused, divided by units.
func (c *cluster) trafficOf(units int, work func()) (t traffic) {
	each := 1 / float64(units)
	c.sent = func(_, _ env.Endpoint, m *api.Message) {
		if m.GetPeer() != nil {
			t.messages += each
			t.sentBytes += each * float64(api.FrameSize(m))
		}
	}
	c.called = func(op disk.Operation) {
		t.writtenBytes += each * float64(len(op.Data))
		if op.Kind == disk.Sync {
			t.syncs += each
		}
	}
	work()
	c.sent, c.called = nil, nil
	return t
}

// growth is the cost of a cluster of some size.
type growth struct {
	// record is the traffic of one produce of 1 KiB, and idle that of one node in a second without
	// clients.
	record, idle traffic
}

// measureGrowth starts a cluster in which each node leads 32 partitions of three replicas. Then one
// caller produces to each partition in turn, several times.
func measureGrowth(t testing.TB, size int) growth {
	const ledByEach, inARow, idleSeconds = 32, 20, 15
	var nodes []env.Endpoint
	for n := range size {
		nodes = append(nodes, env.Endpoint(fmt.Sprintf("n%d:1", n+1)))
	}
	c := newCluster(t, 1, nodes...)
	c.waitFor("all nodes", func() bool { return len(c.metadata(nodes...).GetNodes()) == size })
	for _, node := range nodes { // with the sizes of real files, which the test would never fill
		c.Hosts[node].Kill()
		c.Start(node, func(cfg *broker.Config) { cfg.JournalFileBytes, cfg.CheckpointBytes = 4<<20, 16<<20 })
	}
	c.Run(5 * env.Second)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: int32(ledByEach * size), SegmentBytes: 64 << 20})
	}, nodes...)
	c.Run(15 * env.Second)

	var g growth
	g.idle = c.trafficOf(size*idleSeconds, func() { c.Run(idleSeconds * env.Second) })
	metadata, data := c.metadata(nodes...), records(t, batch.NoProducer, strings.Repeat("x", 1<<10))
	addresses := make(map[uint64]env.Endpoint)
	for _, node := range metadata.GetNodes() {
		addresses[node.GetId()] = env.Endpoint(node.GetAddress())
	}
	partitions := metadata.GetTopics()[0].GetPartitions()[:ledByEach]
	begun := c.World.Agenda.Now()
	g.record = c.trafficOf(len(partitions)*inARow, func() {
		for number, p := range partitions {
			for range inARow {
				c.ok(func() *api.Request { return produce("t", int32(number), data) }, addresses[p.GetLeader()])
			}
		}
	})
	// Subtract the idle traffic that all nodes sent during the produces.
	share := float64(size) * float64(c.World.Agenda.Now()-begun) / float64(env.Second) / (ledByEach * inARow)
	g.record.messages -= share * g.idle.messages
	g.record.sentBytes -= share * g.idle.sentBytes
	c.expectFine()
	return g
}

// A produce concerns three nodes, however many there are. Only the traffic of an idle node grows,
// with the number of nodes that it shares partitions with.
func TestProduceCostsTheSameInALargerCluster(t *testing.T) {
	small, large := measureGrowth(t, 3), measureGrowth(t, 9)
	const slack = 1.15
	s, l := small.record, large.record
	if l.messages > slack*s.messages || l.sentBytes > slack*s.sentBytes || l.syncs > slack*s.syncs || l.writtenBytes > slack*s.writtenBytes {
		t.Errorf("a produce costs %+v with 3 nodes, and %+v with 9", s, l)
	}
	if large.idle.syncs > 0 || large.idle.messages > small.idle.messages*(9-1)/(3-1) {
		t.Errorf("an idle node costs %+v with 3 nodes, and %+v with 9", small.idle, large.idle)
	}
}

// BenchmarkGrowth reports counts, not times. They are the same on every machine.
func BenchmarkGrowth(b *testing.B) {
	for _, size := range []int{3, 5, 7, 9, 30} {
		b.Run(fmt.Sprint("nodes=", size), func(b *testing.B) {
			var g growth
			for b.Loop() {
				g = measureGrowth(b, size)
			}
			b.ReportMetric(g.record.messages, "messages/record")
			b.ReportMetric(g.record.sentBytes, "sent-B/record")
			b.ReportMetric(g.record.syncs, "syncs/record")
			b.ReportMetric(g.record.writtenBytes, "written-B/record")
			b.ReportMetric(g.idle.messages, "idle-messages/node/s")
			b.ReportMetric(g.idle.sentBytes, "idle-B/node/s")
		})
	}
}
