package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

var three = []env.Endpoint{"n1:1", "n2:1", "n3:1"}

// ok sends a request to the nodes in turn until it succeeds. A non-retriable error fails the test.
func (c *cluster) ok(q func() *api.Request, nodes ...env.Endpoint) *api.Response {
	c.t.Helper()
	r := c.askUntilFinal(q, nodes...)
	if r.GetError() != nil {
		c.t.Fatalf("%v: %v", q(), r.GetError())
	}
	return r
}

// prepareTopic waits until all nodes are voters of the meta group, and creates topic "t" with one
// partition.
func (c *cluster) prepareTopic(nodes ...env.Endpoint) {
	c.t.Helper()
	c.waitFor(fmt.Sprintf("%d voters", len(nodes)), func() bool {
		voters := slices.DeleteFunc(c.metadata(nodes...).GetNodes(), func(n *api.NodeInfo) bool { return !n.GetMetaVoter() })
		return len(voters) == len(nodes)
	})
	c.ok(func() *api.Request { return createTopic("t", 1) }, nodes...)
	c.waitFor("leader", func() bool { return c.partition(nodes...).GetLeader() != 0 })
}

func (c *cluster) metadata(nodes ...env.Endpoint) *api.MetadataResponse {
	q := func() *api.Request {
		return api.NewRequest(&api.MetadataRequest{Linearizable: true})
	}
	return c.askUntilFinal(q, nodes...).GetMetadata()
}

func (c *cluster) partition(nodes ...env.Endpoint) *api.PartitionInfo {
	return c.metadata(nodes...).GetTopics()[0].GetPartitions()[0]
}

func (c *cluster) waitFor(what string, done func() bool) {
	c.t.Helper()
	for range 600 {
		if done() {
			return
		}
		c.Run(50 * env.Millisecond)
	}
	c.t.Fatalf("no %s in 30 s", what)
}

// fill produces records of 1 KiB to t/0.
func (c *cluster) fill(n int, nodes ...env.Endpoint) {
	c.t.Helper()
	data := records(c.t, batch.NoProducer, strings.Repeat("x", 1024))
	for range n {
		c.ok(func() *api.Request { return produce("t", 0, data) }, nodes...)
	}
}

func (c *cluster) move(from, to uint64, nodes ...env.Endpoint) {
	c.t.Helper()
	c.ok(func() *api.Request {
		return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: from, To: to})
	}, nodes...)
	c.waitFor("end of the move", func() bool {
		return !slices.ContainsFunc(c.partition(nodes...).GetReplicas(), func(r *api.ReplicaInfo) bool { return r.Adding || r.Removing })
	})
}

func (c *cluster) elect(node uint64, nodes ...env.Endpoint) {
	c.t.Helper()
	c.ok(func() *api.Request {
		return api.NewRequest(&api.ElectLeaderRequest{Topic: topic("t"), Node: node})
	}, nodes...)
	c.waitFor("new leader", func() bool { return c.partition(nodes...).GetLeader() == node })
}

// segments returns the segment files of a raft group on a node, by name without the folder.
func (c *cluster) segments(name env.Endpoint, group uint64) map[string][]byte {
	files := make(map[string][]byte)
	for _, file := range c.Hosts[name].Disk.Names() {
		if strings.HasPrefix(file, fmt.Sprintf("groups/%d/", group)) {
			files[file[strings.LastIndexByte(file, '/')+1:]] = c.Hosts[name].Disk.Contents(file)
		}
	}
	return files
}

// A node joins when the first records are already deleted. It gets its replica by snapshot, with
// the same bytes as the others, and can lead. The node that gives up its replica keeps no file of
// it, and can be removed.
func TestJoinerBehindTheLogStart(t *testing.T) {
	c := newCluster(t, 11, three...)
	c.prepareTopic(three...)
	c.fill(100, three...)
	c.ok(func() *api.Request { return trim("t", 60) }, three...)
	c.Run(env.Second)
	if _, there := c.segments("n1:1", 1)["00000000000000000001.seg"]; there {
		t.Fatal("no leading segment was unlinked: the test shows nothing")
	}
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n2:1"} })
	four := append(slices.Clone(three), "n4:1")
	c.waitFor("fourth node", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	joined := c.nodeAt("n4:1", three...)
	c.move(1, joined, three...)
	c.elect(joined, four...)
	c.fill(1, "n4:1")
	r := c.ok(func() *api.Request { return fetching(fetch("t", 60)) }, "n4:1")
	if r.GetFetch().GetHighWatermark() != 101 || r.GetFetch().GetLogStart() != 60 {
		t.Errorf("the new leader has %d to %d, want 60 to 101", r.GetFetch().GetLogStart(), r.GetFetch().GetHighWatermark())
	}
	c.waitFor("equal files", func() bool {
		mine, theirs := c.segments("n4:1", 1), c.segments("n2:1", 1)
		equal := len(mine) > 0
		for name, data := range mine {
			equal = equal && bytes.Equal(theirs[name], data)
		}
		return equal
	})
	c.waitFor("end of the old replica", func() bool { return len(c.segments("n1:1", 1)) == 0 })
	c.ok(func() *api.Request {
		return api.NewRequest(&api.RemoveNodeRequest{Node: 1})
	}, four...)
	c.waitFor("three nodes", func() bool { return len(c.metadata("n2:1", "n3:1", "n4:1").GetNodes()) == 3 })
	c.expectFine()
}

// nodeAt returns the id of the node at an address.
func (c *cluster) nodeAt(address env.Endpoint, nodes ...env.Endpoint) uint64 {
	for _, n := range c.metadata(nodes...).GetNodes() {
		if n.GetAddress() == string(address) {
			return n.GetId()
		}
	}
	c.t.Fatalf("no node at %s", address)
	return 0
}

func (c *cluster) expectFine() {
	for name, err := range c.Failed {
		c.t.Errorf("node %s failed: %v", name, err)
	}
}

// A node that is asked to stop first hands over its leadership.
func TestShutdownHandsOver(t *testing.T) {
	c := newCluster(t, 13, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	node := c.Nodes["n1:1"]
	c.Hosts["n1:1"].Do(func(env.Process) { node.Shutdown() })
	begun := c.World.Agenda.Now()
	c.waitFor("end of the shutdown", node.Done)
	if took := c.World.Agenda.Now() - begun; took > 500*env.Millisecond {
		t.Errorf("handing over took %d ms", took/env.Millisecond)
	}
	for _, view := range node.Inspect() {
		if view.Leads {
			t.Errorf("the node still leads group %d", view.Group)
		}
	}
	if e := c.ask("n1:1", produce("t", 0, records(t, batch.NoProducer, "x"))).GetError(); !e.GetCode().Definite() || !e.GetCode().Retriable() {
		t.Errorf("a node that leaves answers %v", e)
	}
	c.Hosts["n1:1"].Kill()
	c.fill(1, "n2:1", "n3:1")
}

// When a leader's process ends, its followers elect another within one tick: they wait for no clock.
func TestKilledLeaderIsReplacedAtOnce(t *testing.T) {
	c := newCluster(t, 14, three...)
	c.prepareTopic(three...)
	leads := func(name env.Endpoint) bool {
		return slices.ContainsFunc(c.Nodes[name].Inspect(), func(v broker.GroupView) bool { return v.Group == 1 && v.Leads })
	}
	for range 5 {
		c.elect(1, three...)
		c.fill(1, three...)
		c.Run(env.Second)
		c.Hosts["n1:1"].Kill()
		c.Run(broker.DefaultConfig().Tick)
		if !leads("n2:1") && !leads("n3:1") {
			t.Fatal("no leader one tick after the kill")
		}
		c.Start("n1:1", func(*broker.Config) {})
	}
	c.expectFine()
}

// A long poll is answered as soon as there is enough data, or with no data when its time is over.
func TestLongPoll(t *testing.T) {
	c := newCluster(t, 15, "n1:1")
	c.prepareTopic("n1:1")
	begun := c.World.Agenda.Now()
	q := fetch("t", 0)
	q.MaxWaitMs = 300
	r := c.ask("n1:1", fetching(q))
	if waited := c.World.Agenda.Now() - begun; r.GetFetch() == nil || len(r.GetFetch().GetBatches()) != 0 || waited < 300*env.Millisecond || waited > 400*env.Millisecond {
		t.Errorf("nothing came as %v after %d ms, want nothing after 300", r, waited/env.Millisecond)
	}
	data := records(t, batch.NoProducer, "x")
	c.client.last++
	id := c.client.last
	waiting := fetch("t", 0)
	waiting.MaxWaitMs, waiting.MinBytes = 10_000, int32(2*len(data))
	c.client.network.Send("n1:1", &api.Message{Body: &api.Message_Request{Request: &api.Request{Id: id, Body: &api.Request_Fetch{Fetch: waiting}}}})
	c.ok(func() *api.Request { return produce("t", 0, data) }, "n1:1")
	c.Run(50 * env.Millisecond)
	if c.client.answers[id] != nil {
		t.Fatalf("answered with half of what it waits for: %v", c.client.answers[id])
	}
	c.ok(func() *api.Request { return produce("t", 0, data) }, "n1:1")
	c.Run(50 * env.Millisecond)
	if got := len(c.client.answers[id].GetFetch().GetBatches()); got != 2*len(data) {
		t.Errorf("answered with %d bytes, want %d", got, 2*len(data))
	}
}

// A follower that has lost acknowledged entries rejects every append. The test forges 50 such
// rejections within a millisecond. The leader must pause before it retries, or the two would
// exchange appends and rejections as fast as the network allows.
func TestForgetfulFollowerIsNotAskedAtOnce(t *testing.T) {
	c := newCluster(t, 17, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fill(5, three...)
	leader, follower := c.Nodes["n1:1"].Inspect()[1], c.Nodes["n3:1"].Inspect()[1]
	c.Hosts["n3:1"].Kill()
	c.Run(100 * env.Millisecond)
	refusal, err := proto.Marshal(&raftpb.Message{
		Type: raftpb.MsgAppResp.Enum(), Term: new(uint64(leader.Term)),
		From: new(uint64(follower.Replica)), To: new(uint64(leader.Replica)),
		Index: new(uint64(follower.Applied)), Reject: new(true), RejectHint: new(uint64(1)), LogTerm: new(uint64(1)),
	})
	if err != nil {
		t.Fatal(err)
	}
	cluster, id := c.Nodes["n1:1"].Identity()
	batch := &api.PeerBatch{
		ClusterId: cluster, From: c.nodeAt("n3:1", "n1:1", "n2:1"), To: uint64(id),
		Raft: []*api.RaftMessage{{Group: uint64(leader.Group), Message: refusal}},
	}
	begun, asked := c.World.Agenda.Now(), 0
	c.sent = func(_, to env.Endpoint, m *api.Message) {
		if to == "n3:1" && m.GetPeer() != nil {
			asked++
		}
	}
	for range 50 {
		c.Hosts["n1:1"].Do(func(p env.Process) { p.Receive("n3:1", &api.Message{Body: &api.Message_Peer{Peer: batch}}) })
		c.Run(env.Microsecond)
	}
	if c.World.Agenda.Now()-begun > env.Millisecond || asked > 1 {
		t.Errorf("50 refusals in less than a millisecond were answered by %d batches", asked)
	}
	c.Run(env.Second)
	if asked < 5 {
		t.Errorf("%d batches in a second: the follower is not asked any more", asked)
	}
}

// A node may receive a heartbeat, or the answer to one, for a replica that it does not have. It
// drops such a message, whatever the term is. It handles the messages for its own replicas.
func TestHeartbeatsForOthersAreDropped(t *testing.T) {
	c := newCluster(t, 28, three...)
	c.prepareTopic(three...)
	cluster, id := c.Nodes["n3:1"].Identity()
	before := c.Nodes["n3:1"].Inspect()
	group, term := uint64(before[1].Group), uint64(before[1].Term)+100
	mine := uint64(before[1].Replica)
	tell := func(list, answers []uint64) broker.GroupView {
		batch := &api.PeerBatch{ClusterId: cluster, From: 1, To: uint64(id), Heartbeats: list, HeartbeatAnswers: answers}
		c.Hosts["n3:1"].Do(func(p env.Process) { p.Receive("n1:1", &api.Message{Body: &api.Message_Peer{Peer: batch}}) })
		return c.Nodes["n3:1"].Inspect()[1]
	}
	other := mine%3 + 1
	seen := tell(
		[]uint64{99, other, mine, term, 1 << 40, group, other, mine + 7, term, 1 << 40, group, other, other, term, 1 << 40},
		[]uint64{99, other, mine, term, group, other, mine + 7, term},
	)
	if seen.Term != before[1].Term {
		t.Errorf("a heartbeat for another replica raised the term from %d to %d", before[1].Term, seen.Term)
	}
	if seen = tell([]uint64{group, other, mine, term, 0}, nil); uint64(seen.Term) != term {
		t.Errorf("a heartbeat of term %d was not taken: the test shows nothing", term)
	}
	c.Run(env.Second)
	c.expectFine()
}

// The leader's first snapshot message to a follower is lost, and the leader must send another.
// Meanwhile the test's client keeps requesting segments. The leader must not take these requests as
// a sign that the follower is copying the snapshot.
func TestLostOfferIsRepeated(t *testing.T) {
	c := newCluster(t, 26, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.Hosts["n3:1"].Kill()
	c.fill(80, "n1:1", "n2:1")
	c.ok(func() *api.Request { return trim("t", 70) }, "n1:1", "n2:1")
	c.waitFor("log that begins later", func() bool { return c.segments("n1:1", 1)["00000000000000000001.seg"] == nil })
	lost := false
	c.sent = func(_, to env.Endpoint, m *api.Message) {
		offers := slices.ContainsFunc(m.GetPeer().GetRaft(), func(packed *api.RaftMessage) bool {
			offer := &raftpb.Message{}
			return proto.Unmarshal(packed.GetMessage(), offer) == nil && offer.GetType() == raftpb.MsgSnap
		})
		if offers && to == "n3:1" && !lost {
			lost = true
			c.World.StartFault(1, netsim.Fault{Worse: netsim.Profile{Loss: 1_000_000}})
		}
	}
	c.Start("n3:1", func(*broker.Config) {})
	c.waitFor("offer", func() bool { return lost })
	c.World.HealFault(1)
	others := api.NewRequest(&api.CopySegmentRequest{
		Group: 1, Segment: 1, Length: 1,
	})
	c.waitFor("follower with the log", func() bool {
		c.ask("n1:1", others)
		return c.Nodes["n3:1"].Inspect()[1].Applied == c.Nodes["n1:1"].Inspect()[1].Applied
	})
	c.expectFine()
}

// The only replica of a partition moves to another node and back.
func TestOnlyReplicaMoves(t *testing.T) {
	c := newCluster(t, 18, "n1:1")
	c.prepareTopic("n1:1")
	c.fill(5, "n1:1")
	c.Start("n2:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n1:1"} })
	both := []env.Endpoint{"n1:1", "n2:1"}
	c.waitFor("second node", func() bool { return len(c.metadata(both...).GetNodes()) == 2 })
	for _, way := range [][2]uint64{{1, 2}, {2, 1}} {
		c.move(way[0], way[1], both...)
		c.fill(1, both...)
		if p := c.partition(both...); len(p.GetReplicas()) != 1 || p.GetLeader() != way[1] {
			t.Errorf("after the move from %d to %d: %v", way[0], way[1], p)
		}
	}
	c.expectFine()
}

// A search by time finds no deleted records, even if the log now starts in the middle of a batch.
func TestTimeIsSoughtFromTheLogStart(t *testing.T) {
	c := newCluster(t, 27, "n1:1")
	c.prepareTopic("n1:1")
	for range 2 {
		c.ok(func() *api.Request { return produce("t", 0, records(t, batch.NoProducer, "a", "b", "c")) }, "n1:1")
	}
	c.ok(func() *api.Request { return trim("t", 2) }, "n1:1")
	q := &api.ListOffsetsRequest{Topic: topic("t"), Spec: api.OffsetSpec_AT_TIME}
	r := c.ok(func() *api.Request { return api.NewRequest(q) }, "n1:1").GetListOffsets()
	if !r.GetFound() || r.GetOffset() != 2 {
		t.Errorf("the first record from time 0 on is %v, want offset 2", r)
	}
	c.expectFine()
}

// A node that was cut off may have missed a new topic. So a node confirms that its metadata is up
// to date before it says that a topic is unknown.
func TestUnknownTopicIsLinearizable(t *testing.T) {
	c := newCluster(t, 28, three...)
	c.prepareTopic(three...)
	c.World.StartFault(1, netsim.Fault{Sides: netsim.Isolate("n3:1", []string{"n1:1", "n2:1"}), Cut: true})
	c.ok(func() *api.Request { return createTopic("u", 1) }, "n1:1", "n2:1")
	asked := produce("u", 0, records(t, batch.NoProducer, "a"))
	if code := c.ask("n3:1", asked).GetError().GetCode(); code != api.Code_META_UNAVAILABLE {
		t.Errorf("a node that is cut off says %v of a topic that it has not heard of", code)
	}
	c.World.HealFault(1)
	c.ok(func() *api.Request { return produce("u", 0, records(t, batch.NoProducer, "a")) }, three...)
	c.expectFine()
}

// A node that has given up its replica of a partition does not name itself as the leader. Otherwise
// a client that asks only this node would never find the leader.
func TestNodeDoesNotNameItself(t *testing.T) {
	four := append(slices.Clone(three), "n4:1")
	c := newCluster(t, 19, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n2:1"} })
	c.waitFor("fourth node", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	cut := netsim.Fault{Sides: [][]string{{"n1:1"}, {"n2:1", "n3:1", "n4:1"}}, Cut: true}
	c.World.StartFault(1, cut)
	c.Run(3 * env.Second)
	c.move(1, c.nodeAt("n4:1", "n2:1", "n3:1"), "n2:1", "n3:1", "n4:1")
	c.World.HealFault(1)
	named := func() uint64 {
		q := &api.MetadataRequest{Topics: []*api.TopicRef{topic("t")}}
		r := c.ask("n1:1", api.NewRequest(q))
		return r.GetMetadata().GetTopics()[0].GetPartitions()[0].GetLeader()
	}
	c.waitFor("end of the old replica", func() bool { return len(c.segments("n1:1", 1)) == 0 })
	if got := named(); got == 1 {
		t.Error("the node says that it leads")
	}
	c.waitFor("leader that all know", func() bool { return named() == c.partition(four[1:]...).GetLeader() })
	c.expectFine()
}

// Every ten ticks raft forgets which followers are active, until they answer the next heartbeat.
func TestShutdownHandsOverAtAnyTick(t *testing.T) {
	for ticks := range env.Time(30) {
		c := newCluster(t, 13, three...)
		c.prepareTopic(three...)
		c.elect(1, three...)
		c.Run((5 + ticks) * broker.DefaultConfig().Tick)
		node := c.Nodes["n1:1"]
		c.Hosts["n1:1"].Do(func(env.Process) { node.Shutdown() })
		c.World.Run(c.World.Agenda.Now()+2*env.Second, node.Done)
		for _, view := range node.Inspect() {
			if view.Leads {
				t.Errorf("after %d ticks: the node exits as the leader of group %d", ticks, view.Group)
			}
		}
	}
}

// configureOldRelease makes a node behave like a release from before there were cluster levels.
func configureOldRelease(also func(*broker.Config)) func(*broker.Config) {
	return func(cfg *broker.Config) {
		also(cfg)
		cfg.Level = 0
	}
}

func describe() *api.Request {
	return api.NewRequest(&api.DescribeNodeRequest{})
}

// The cluster level (the version of the log formats) rises, in every raft group, when the last node
// is upgraded. After that, no node with the older release can join, and no upgraded node can go
// back to that release.
func TestLevelFollowsTheOldestNode(t *testing.T) {
	c := newCluster(t, 5)
	same := func(*broker.Config) {}
	c.Start("n1:1", configureOldRelease(func(cfg *broker.Config) { cfg.Init = true }))
	c.Start("n2:1", configureOldRelease(func(cfg *broker.Config) { cfg.Join = three[:1] }))
	c.Start("n3:1", configureOldRelease(func(cfg *broker.Config) { cfg.Join = three[:1] }))
	c.prepareTopic(three...)
	for i, name := range three {
		if level := c.metadata(three...).GetLevel(); level != 0 {
			t.Fatalf("%d of 3 nodes are upgraded, and the level is %d", i, level)
		}
		c.Hosts[name].Kill()
		c.Start(name, same)
		c.fill(1, three...)
		c.Run(5 * env.Second)
	}
	c.waitFor("the highest level", func() bool { return c.metadata(three...).GetLevel() == uint64(api.HighestLevel) })
	r := c.ok(describe, "n2:1").GetDescribeNode()
	if r.GetLevel() != uint64(api.HighestLevel) || r.GetHighestLevel() != uint64(api.HighestLevel) {
		t.Errorf("the node is at level %d of %d", r.GetLevel(), r.GetHighestLevel())
	}
	c.fill(1, three...)
	c.expectFine()

	c.Start("n4:1", configureOldRelease(func(cfg *broker.Config) { cfg.Join = three }))
	c.waitFor("refusal", func() bool { return c.Failed["n4:1"] != nil })
	if text := c.Failed["n4:1"].Error(); !strings.Contains(text, "start a newer release") {
		t.Error(text)
	}
	c.Hosts["n3:1"].Kill()
	c.Start("n3:1", configureOldRelease(same))
	c.waitFor("end of the old node", func() bool { return c.Failed["n3:1"] != nil })
	if err := c.Failed["n3:1"]; !errors.Is(err, command.ErrNewer) {
		t.Error(err)
	}
}

func TestLongestTransactionIsASetting(t *testing.T) {
	h := newIDHolder(t, 3_600_000)
	allow := func(value string) {
		h.expect(api.Code_OK, api.NewRequest(&api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: "transaction.max.timeout.ms", Value: value}}}))
	}
	allow("7200000")
	h.expect(api.Code_OK, takingID("y", 7_200_000))
	allow("1000")
	h.Run(env.Second)
	h.expect(api.Code_INVALID_TRANSACTION_TIMEOUT, takingID("y", 1001))
	h.expect(api.Code_OK, h.writing("t")) // a running producer keeps its timeout
	h.Run(5 * env.Second)
	h.expect(api.Code_OK, h.ending(true))
}
