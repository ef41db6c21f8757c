package nodetest

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// electInMeta makes a node the leader of the meta group. One of the first three nodes must lead it now.
func (c *cluster) electInMeta(name env.Endpoint) {
	c.t.Helper()
	id := c.nodeAt(name, three...)
	c.ok(func() *api.Request { return api.NewRequest(&api.ElectLeaderRequest{Node: id}) }, three...)
	c.waitFor("new leader of meta", func() bool { return c.leadsMeta(name) })
}

func (c *cluster) leadsMeta(name env.Endpoint) bool {
	return c.Nodes[name].Inspect()[api.MetaGroup].Leads
}

// Node 3 is cut off from the leader of meta while the replica of node 2 moves away. Then it leads the
// partition. Its metadata still lists the removed replica, which it must not bring back.
func TestLeaderWithOldMetadataChangesNoReplicas(t *testing.T) {
	c, _ := growing(t, 1, 3, 4)
	c.electInMeta("n2:1")
	c.elect(1, "n2:1")
	c.Limits.DetourTicks = 1 << 30 // or node 3 would get the new metadata through another node
	c.cut("n3:1", "n2:1")
	c.move(2, 4, "n2:1")
	moved := c.Nodes["n1:1"].Inspect()[1].Conf
	c.ok(func() *api.Request { return api.NewRequest(&api.ElectLeaderRequest{Topic: topic("t"), Node: 3}) }, "n2:1")
	c.fill(1, "n3:1")
	c.Run(2 * env.Second)
	if got := c.Nodes["n3:1"].Inspect()[1].Conf; !proto.Equal(got, moved) {
		t.Errorf("the new leader has changed the replicas from %v to %v", moved, got)
	}
	if !c.leadsMeta("n2:1") {
		t.Error("node 3 may have heard from another leader of meta: the test shows nothing")
	}
	c.expectFine()
}

// leads returns the number of partitions that each node leads.
func (c *cluster) leads() map[uint64]int {
	n := make(map[uint64]int)
	for _, t := range c.metadata(three...).GetTopics() {
		for _, p := range t.GetPartitions() {
			n[p.GetLeader()]++
		}
	}
	return n
}

// electAll pins a node as the leader of the first partitions of topic "t", as an administrator can.
// The argument partitions is their number. If node is 0, electAll removes the pins.
func (c *cluster) electAll(partitions int32, node uint64) {
	for p := range partitions {
		c.ok(func() *api.Request {
			return api.NewRequest(&api.ElectLeaderRequest{Topic: topic("t"), Partition: p, Node: node})
		}, three...)
	}
}

// gather pins the leadership of every partition to node 1, and then unpins it, so that automatic
// balancing may move the leaders again.
func (c *cluster) gather(partitions int32) {
	c.electAll(partitions, 1)
	c.electAll(partitions, 0)
}

// newSpreadingCluster makes a cluster with a topic of six partitions on three nodes, with the given
// SpreadTicks.
func newSpreadingCluster(t *testing.T, seed uint64, ticks int) *cluster {
	c := newCluster(t, seed)
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			cfg.SpreadTicks, cfg.Init = ticks, i == 0
			cfg.Join = three[:min(i, 1)]
		})
		// The nodes join one after the other, so that their ids follow the order of their names.
		c.waitFor("the node", func() bool { return len(c.metadata(three[0]).GetNodes()) == i+1 })
	}
	c.ok(func() *api.Request { return createTopic("t", 6) }, three...)
	return c
}

// Node 1 is made the preferred leader of all six partitions. The cluster must spread the leaders
// evenly again, and then stop moving them.
func TestLeadersAreSpread(t *testing.T) {
	c := newSpreadingCluster(t, 41, 20)
	even := func() bool { n := c.leads(); return n[1] == 2 && n[2] == 2 && n[3] == 2 }
	c.waitFor("even leaders", even)
	c.gather(6)
	c.waitFor("even leaders again", even)
	terms := func() (sum uint64) {
		for _, t := range c.metadata(three...).GetTopics() {
			for _, p := range t.GetPartitions() {
				sum += p.GetLeaderTerm()
			}
		}
		return sum
	}
	c.Run(10 * env.Second)
	before := terms()
	c.Run(60 * env.Second)
	if after := terms(); after != before {
		t.Errorf("leaders changed %d times in a cluster that is well", after-before)
	}
	c.expectFine()
}

// Leaders are spread only over the nodes that are up. When the third node returns, it gets its
// share.
func TestAbsentNodeGetsNoMoreToLead(t *testing.T) {
	c := newSpreadingCluster(t, 42, 20)
	c.Hosts["n3:1"].Kill()
	c.gather(6)
	up := three[:2]
	preferred := func() map[uint64]int {
		n := make(map[uint64]int)
		for _, t := range c.metadata(up...).GetTopics() {
			for _, p := range t.GetPartitions() {
				n[p.GetReplicas()[0].GetNode()]++
			}
		}
		return n
	}
	c.Run(30 * env.Second)
	if n := preferred(); n[1] != 3 || n[2] != 3 {
		t.Errorf("with node 3 away, nodes are preferred for %v partitions; want three each of the others", n)
	}
	c.Start("n3:1", func(cfg *broker.Config) { cfg.SpreadTicks = 20 })
	c.waitFor("even leaders", func() bool { n := c.leads(); return n[1] == 2 && n[2] == 2 && n[3] == 2 })
	c.expectFine()
}

// An administrator pins node 1 as the leader of four of six partitions. Balancing must leave those
// alone, and give nodes 2 and 3 one partition each. Once the pins are removed, each node leads two.
func TestElectedLeadersStay(t *testing.T) {
	c := newSpreadingCluster(t, 44, 20)
	c.electAll(4, 1)
	leadsAsElected := func() bool { n := c.leads(); return n[1] == 4 && n[2] == 1 && n[3] == 1 }
	c.waitFor("the elected leader", leadsAsElected)
	c.Run(30 * env.Second)
	if !leadsAsElected() {
		t.Errorf("leaders went elsewhere: %v", c.leads())
	}
	c.electAll(4, 0)
	c.waitFor("even leaders", func() bool { n := c.leads(); return n[1] == 2 && n[2] == 2 && n[3] == 2 })
	c.expectFine()
}

// With SpreadTicks 0, leaders stay where they are.
func TestLeadersStayWhereNothingIsSpread(t *testing.T) {
	c := newSpreadingCluster(t, 43, 0)
	c.gather(6)
	c.waitFor("node 1 leads all", func() bool { return c.leads()[1] == 6 })
	c.Run(30 * env.Second)
	if n := c.leads(); n[1] != 6 {
		t.Errorf("leaders went elsewhere: %v", n)
	}
	c.expectFine()
}

// New partitions avoid nodes that are down, unless there are too few others.
func TestNewPartitionsAvoidWhoIsDown(t *testing.T) {
	c := newCluster(t, 3, three...)
	c.prepareTopic(three...)
	two := three[:2]
	c.Hosts["n3:1"].Kill()
	c.Run(5 * env.Second)
	c.ok(func() *api.Request {
		q := createTopic("few", 4)
		q.GetCreateTopic().ReplicationFactor = 1
		return q
	}, two...)
	c.ok(func() *api.Request { return createTopic("all", 1) }, two...)
	for _, topic := range c.metadata(two...).GetTopics() {
		for _, p := range topic.GetPartitions() {
			if nodes := nodesOf(p); topic.GetName() == "few" && nodes[0] == 3 || topic.GetName() == "all" && (len(nodes) != 3 || nodes[0] == 3) {
				t.Errorf("partition %d of %s is on nodes %v", p.GetPartition(), topic.GetName(), nodes)
			}
		}
	}
	c.Start("n3:1", func(*broker.Config) {})
	c.Run(5 * env.Second)
	q := createTopic("again", 1)
	q.GetCreateTopic().ReplicationFactor = 1
	c.ok(func() *api.Request { return q }, three...)
	for _, topic := range c.metadata(three...).GetTopics() {
		if topic.GetName() == "again" && nodesOf(topic.GetPartitions()[0])[0] != 3 {
			t.Errorf("a partition is on node %d, and node 3 has fewer", nodesOf(topic.GetPartitions()[0])[0])
		}
	}
	c.expectFine()
}

// load simulates producers that write to partition t/0 without a pause.
type load struct {
	*cluster
	leader uint64
	sent   []uint64
	data   []byte
	acked  int
}

const producers = 20

// pump counts the acknowledged produces, and replaces each answered request with a new one, so that
// every producer has one in flight.
func (l *load) pump() {
	var left []uint64
	for _, id := range l.sent {
		r := l.client.answers[id]
		switch {
		case r == nil:
			left = append(left, id)
		case r.GetError() == nil:
			l.acked++
		case r.GetError().GetLeaderId() != 0:
			l.leader = r.GetError().GetLeaderId()
		}
	}
	for l.sent = left; len(l.sent) < producers; {
		l.client.last++
		q := produce("t", 0, l.data)
		q.Id = l.client.last
		l.client.network.Send(env.Endpoint(fmt.Sprintf("n%d:1", l.leader)), &api.Message{Body: &api.Message_Request{Request: q}})
		l.sent = append(l.sent, q.Id)
	}
}

// await asks node 1 for the partition's description until done accepts the answer. Meanwhile the
// producers continue. await returns false if the time limit comes first.
func (l *load) await(limit env.Time, done func(*api.PartitionInfo) bool) (so bool) {
	asked, steps := uint64(0), 0
	l.World.Run(l.World.Agenda.Now()+limit, func() bool {
		if r := l.client.answers[asked]; r != nil {
			so = done(r.GetMetadata().GetTopics()[0].GetPartitions()[0])
			asked = 0
		}
		if steps++; steps%5 == 0 {
			l.pump()
		}
		if asked == 0 && steps%1000 == 0 {
			asked = l.send(api.NewRequest(&api.MetadataRequest{}))
		}
		return so
	})
	return so
}

// Under load and over slow links, a new replica always lacks some entries, because they are still
// on their way. It must still become a voter, and can be made the leader.
func TestMoveUnderLoad(t *testing.T) {
	c := newCluster(t, 44, three...)
	c.prepareTopic(three...)
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = three })
	c.waitFor("four nodes", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	for _, name := range append([]env.Endpoint{"n4:1"}, three...) {
		c.Hosts[name].Kill()
		c.Start(name, func(cfg *broker.Config) { cfg.Tick = 10 * env.Millisecond })
	}
	c.elect(1, three...)
	c.World.StartFault(1, netsim.Fault{
		Sides: netsim.Isolate("n4:1", []string{"n1:1", "n2:1", "n3:1"}), Worse: netsim.Profile{Latency: netsim.Time(10 * env.Millisecond)},
	})
	c.ok(func() *api.Request {
		return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: 2, To: 4})
	}, three...)
	l := &load{cluster: c, leader: 1, data: records(t, batch.NoProducer, "x")}
	begun := c.World.Agenda.Now()
	moved := l.await(2*env.Second, func(p *api.PartitionInfo) bool {
		return len(p.GetReplicas()) == 3 && !slices.ContainsFunc(p.GetReplicas(), func(r *api.ReplicaInfo) bool { return r.GetAdding() || r.GetRemoving() })
	})
	took := c.World.Agenda.Now() - begun
	if rate := int64(l.acked) * int64(env.Second) / int64(took); !moved || rate < 6400 {
		t.Fatalf("in %d ms under a load of %d batches a second the replica has moved (%t)", took/env.Millisecond, rate, moved)
	}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.ElectLeaderRequest{Topic: topic("t"), Node: 4})
	}, three...)
	if !l.await(2*env.Second, func(p *api.PartitionInfo) bool { return p.GetLeader() == 4 }) {
		t.Error("the replica that has moved is not made the leader")
	}
	c.expectFine()
}

// A record is on two of three replicas, because the third node answers but does not sync. One of the
// two is renewed, and the other is lost. The record must still be there.
func TestRenewalKeepsACopyThatAMajorityNeeds(t *testing.T) {
	for renewed := range uint64(2) {
		c, nodes := growing(t, 1, 3, 3)
		c.Hosts["n3:1"].Disk.Stall(c.World.Agenda.Now() + 2*env.Second)
		c.fill(1, nodes[:2]...)
		c.ok(moving(renewed+1, renewed+1), nodes[:2]...)
		c.Run(env.Second)
		c.Hosts[nodes[1-renewed]].Kill()
		c.loseUnsynced("n3:1")
		c.Run(5 * env.Second)
		r := c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, nodes[renewed], "n3:1")
		if end := r.GetFetch().GetHighWatermark(); end != 2 {
			t.Errorf("node %d is renewed: the partition ends at %d, want 2", renewed+1, end)
		}
		c.Start(nodes[1-renewed], unchanged)
		c.awaitHomes([]uint64{1, 2, 3}, nodes...)
		c.expectFine()
	}
}

// Records are on two of three replicas. One of the two misreads its log, gets no segments, and asks for its
// renewal. Then the fault passes, and the other replica is lost. The records must still be there.
func TestRenewalKeepsALogThatSeemsLost(t *testing.T) {
	c, nodes := growing(t, 1, 3, 3)
	checkpointAll := func(node env.Endpoint) {
		c.Hosts[node].Kill()
		c.Start(node, func(config *broker.Config) { config.CheckpointBytes = 1 })
		c.Run(3 * env.Second)
	}
	checkpointAll("n3:1")
	c.Hosts["n3:1"].Kill()
	c.fill(1200, nodes[:2]...)
	checkpointAll("n1:1")
	c.ok(func() *api.Request { return trim("t", 400) }, nodes[:2]...)
	c.Run(3 * env.Second)
	c.Intercept = func(a *testcluster.Answer) {
		if a.Response.GetCopySegment() != nil {
			a.Response = &api.Response{Error: api.Errorf(api.Code_SEGMENT_GONE, "deleted")}
		}
	}
	c.Hosts["n1:1"].Kill()
	files := c.syncedSegments("n1:1", "1")
	// The log opens without an older segment, so the fault must hit the active one.
	active := path.Join(path.Dir(files[0]), slices.Max(slices.DeleteFunc(slices.Sorted(maps.Keys(c.segments("n1:1", 1))),
		func(name string) bool { return path.Ext(name) != ".seg" })))
	swap := func() { c.Hosts["n1:1"].Disk.Swap(files[0], active) }
	swap()
	c.startAgain("n1:1")
	c.startAgain("n3:1")
	c.waitFor("renewal", func() bool {
		return slices.ContainsFunc(c.partition(nodes...).GetReplicas(), (*api.ReplicaInfo).GetAdding)
	})
	c.Run(3 * env.Second)
	if !slices.Contains(c.Hosts["n1:1"].Disk.Names(), files[0]) {
		t.Fatal("node 1 has deleted its log")
	}
	c.Hosts["n2:1"].Kill()
	swap()
	c.Intercept = nil
	c.Run(20 * env.Second)
	r := c.ok(func() *api.Request { return fetching(fetch("t", 1000)) }, "n1:1", "n3:1")
	if end := r.GetFetch().GetHighWatermark(); end != 1201 {
		t.Errorf("the partition ends at %d, want 1201", end)
	}
	c.startAgain("n2:1")
	c.awaitHomes([]uint64{1, 2, 3}, nodes...)
	c.expectFine()
}

// A log does not open, and an operator renews its replica during the repair. The cause may be a read error that
// passes, so the log must stay until its successor is complete.
func TestRenewalKeepsALogUnderRepair(t *testing.T) {
	const node = "n3:1"
	c, nodes := growing(t, 1, 3, 3)
	c.fill(100, nodes...)
	c.Hosts[node].Kill()
	c.Start(node, func(config *broker.Config) { config.CheckpointBytes = 1 })
	c.Run(3 * env.Second)
	c.Hosts[node].Kill()
	files := c.syncedSegments(node, "1")
	c.Hosts[node].Disk.Flip(newest(files), 20, 1)
	c.Intercept = func(a *testcluster.Answer) {
		if a.Response.GetCopySegment() != nil {
			a.Response = &api.Response{Error: api.Errorf(api.Code_OVERLOADED, "busy")}
		}
	}
	c.startAgain(node)
	c.waitFor("log that does not open", func() bool { return len(c.selfReport(node).GetUnopened()) == 1 })
	c.ok(moving(3, 3), nodes...)
	c.Run(3 * env.Second)
	if !slices.Contains(c.Hosts[node].Disk.Names(), files[0]) {
		t.Fatal("node 3 has deleted its log")
	}
	c.Intercept = nil
	c.awaitHomes([]uint64{1, 2, 3}, nodes...)
	c.expectFine()
}

func TestRenewedReplicaIsTheLastSurvivor(t *testing.T) {
	c, nodes := growing(t, 1, 3, 5)
	c.Hosts["n3:1"].Disk.Stall(c.World.Agenda.Now() + 2*env.Second)
	c.fill(1, nodes[:2]...)
	c.ok(moving(1, 1), nodes[:2]...)
	c.Run(env.Second)
	c.Hosts["n2:1"].Kill()
	c.Hosts["n3:1"].Kill()
	live := []env.Endpoint{"n1:1", "n4:1", "n5:1"}
	c.ok(recovering(c.planOfRecovery(live...)), live...)
	c.awaitHomes([]uint64{1, 4, 5}, live...)
	if end := c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, live...).GetFetch().GetHighWatermark(); end != 2 {
		t.Errorf("the partition ends at %d, want 2", end)
	}
}

// No session ends when a renewal closes a leader. Its quiescent followers must wake up all the same.
func TestRenewalOfAQuiescentLeader(t *testing.T) {
	c := newIdleCluster(t, 1)
	leader, term := c.partition(three...).GetLeader(), c.terms(three...)[1]
	// The leader's last messages would wake them too, but may be lost.
	c.ChangeBatch = func(_ env.Endpoint, b *api.PeerBatch) {
		if b.GetFrom() == leader {
			b.Raft = slices.DeleteFunc(b.Raft, func(m *api.RaftMessage) bool { return m.GetGroup() == 1 })
			b.Heartbeats = nil
		}
	}
	c.ok(moving(leader, leader), three...)
	c.Run(2 * env.Second)
	if c.terms(three...)[1] <= term {
		t.Error("the partition has no new leader after 2 s")
	}
}

func TestRenewalEndsUnderLoad(t *testing.T) {
	for renewed := range uint64(3) {
		c, nodes := growing(t, 2, 3, 3)
		load := func(milliseconds int) {
			for range milliseconds {
				for _, node := range nodes {
					c.post(node, produce("t", 0, records(t, batch.NoProducer, "x")))
				}
				c.Run(env.Millisecond)
			}
		}
		old := c.Nodes[nodes[renewed]].Inspect()[1].Replica
		load(10)
		c.post("n1:1", moving(renewed+1, renewed+1)())
		load(1500)
		if c.Nodes[nodes[renewed]].Inspect()[1].Replica == old {
			t.Errorf("node %d still has its old replica", renewed+1)
		}
		c.awaitHomes([]uint64{1, 2, 3}, nodes...)
	}
}

func TestRenewalEndsDuringARepair(t *testing.T) { renewDuringARepair(t, false) }

// Before 0.4, nodes do not tell their last entry. The old log is only set aside, so the renewal need not know it.
func TestRenewalBesideOlderNodes(t *testing.T) { renewDuringARepair(t, true) }

// The log of a deposed leader ends in entries that the others do not reach, and its repair gets no answers.
func renewDuringARepair(t *testing.T, older bool) {
	c, nodes := growing(t, 1, 3, 3)
	c.elect(1, nodes...)
	c.fill(1, "n1:1")
	old := c.Nodes["n1:1"].Inspect()[1].Replica
	c.Hosts["n2:1"].Kill()
	c.Hosts["n3:1"].Kill()
	for range 20 {
		c.post("n1:1", produce("t", 0, records(t, batch.NoProducer, "x")))
		c.Run(5 * env.Millisecond)
	}
	c.loseLog("n1:1")
	c.Intercept = func(a *testcluster.Answer) {
		if a.Response.GetCopySegment() != nil {
			a.Response = nil
		}
		for _, g := range a.Response.GetDescribeNode().GetGroups() {
			if older {
				g.LastIndex, g.LastTerm = 0, 0
			}
		}
	}
	for _, node := range nodes {
		c.startAgain(node)
	}
	c.Run(3 * env.Second)
	c.ok(moving(1, 1), nodes...)
	isRenewed := func() bool {
		c.Run(2 * env.Second)
		return slices.ContainsFunc(c.Nodes["n1:1"].Replicas(), func(r broker.ReplicaView) bool { return r.Group == 1 && r.Replica > old })
	}
	if !isRenewed() {
		t.Error("node 1 has no new replica after 2 s")
	}
	if c.logsAside("n1:1") != 1 {
		t.Error("node 1 has deleted entries that may be committed")
	}
	c.Intercept = nil
	c.awaitHomes([]uint64{1, 2, 3}, nodes...)
	c.expectFine()
}

// A reassignment waits for two new replicas. One of them loses its log, and the others delete the
// segments that could repair it. Its renewal must not wait for the reassignment in turn.
func TestLogLostDuringAReassignment(t *testing.T) {
	c, _ := growing(t, 3, 3, 5)
	c.Hosts["n5:1"].Kill()
	c.ok(func() *api.Request {
		return api.NewRequest(&api.ReassignRequest{Topic: topic("t"), Target: &api.Assignment{Nodes: []uint64{1, 4, 5}}})
	}, three...)
	c.fill(1200, three...)
	c.Run(2 * env.Second)
	lost := c.Nodes["n4:1"].Inspect()[1].Replica
	c.loseLog("n4:1")
	c.fill(2000, three...)
	c.ok(func() *api.Request { return trim("t", 3000) }, three...)
	c.fill(100, three...)
	c.Run(5 * env.Second)
	c.startAgain("n4:1")
	c.startAgain("n5:1")
	c.Run(30 * env.Second)
	c.awaitHomes([]uint64{1, 4, 5}, three...)
	if c.Nodes["n4:1"].Inspect()[1].Replica == lost {
		t.Error("node 4 still has the replica that lost its log")
	}
	c.expectFine()
}
