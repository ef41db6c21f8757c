package nodetest

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// fillDisk leaves only the given number of bytes free on a node's disk. A negative number removes
// the limit.
func (c *cluster) fillDisk(name env.Endpoint, room int64) {
	c.Hosts[name].Disk.LimitFree(room)
	c.Run(500 * env.Millisecond)
}

// refusedAsFull sends a request and expects STORAGE_FULL, with a message long enough to say what to
// do.
func (c *cluster) refusedAsFull(name env.Endpoint, q *api.Request) {
	c.t.Helper()
	e := c.ask(name, q).GetError()
	if e.GetCode() != api.Code_STORAGE_FULL || len(e.GetMessage()) < 40 {
		c.t.Errorf("%s answers %v, want STORAGE_FULL and what to do about it", name, e)
	}
}

func (c *cluster) record() *api.Request {
	return produce("t", 0, records(c.t, batch.NoProducer, "x"))
}

// The disk of the only node fills up. The node never stops. It refuses records and topics, but
// answers reads, and deletes records. When there is room again, it continues.
func TestFullDiskOfTheOnlyNode(t *testing.T) {
	c := newCluster(t, 21, "n1:1")
	c.prepareTopic("n1:1")
	c.fill(20, "n1:1")
	c.fillDisk("n1:1", broker.DefaultConfig().ReserveBytes-1)
	c.refusedAsFull("n1:1", c.record())
	c.refusedAsFull("n1:1", createTopic("u", 1))
	if r := c.ask("n1:1", fetching(fetch("t", 0))); r.GetFetch().GetHighWatermark() != 20 {
		t.Errorf("what is there is answered as %v", r)
	}
	if r := c.ask("n1:1", trim("t", 10)); r.GetDeleteRecords().GetLogStart() != 10 {
		t.Errorf("deleting records is answered as %v", r)
	}
	c.fillDisk("n1:1", -1)
	c.fill(1, "n1:1")
	c.expectFine()
}

// When the free disk space is only slightly above Config.ReserveBytes, the journal creates no new
// file, and so leaves that space for records.
func TestJournalLeavesTheReserve(t *testing.T) {
	c := newCluster(t, 25, "n1:1")
	c.prepareTopic("n1:1")
	c.fill(40, "n1:1")
	c.fillDisk("n1:1", broker.DefaultConfig().ReserveBytes+60<<10)
	c.fill(40, "n1:1")
	c.expectFine()
}

// The leader's disk fills up. Another node leads, and accepts records.
func TestFullDiskOfTheLeader(t *testing.T) {
	c := newCluster(t, 22, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fillDisk("n1:1", 1<<20)
	c.waitFor("leader with room", func() bool { return c.partition(three...).GetLeader() != 1 })
	c.fill(20, three...)
	// The preferred leader does not get its leadership back while its disk is nearly full.
	c.Run(10 * env.Second)
	if leader := c.partition(three...).GetLeader(); leader == 1 {
		t.Error("leadership went back to the node without room")
	}
	if err := c.Nodes["n1:1"].Failed(); err != nil {
		t.Errorf("the node without room stopped: %v", err)
	}
	c.fillDisk("n1:1", -1)
	c.elect(1, three...)
	c.fill(1, "n1:1")
	c.expectFine()
}

// One full disk does not keep the cluster from creating topics, even that of meta's leader.
func TestNewTopicNeedsAMajorityWithRoom(t *testing.T) {
	c := newCluster(t, 22, three...)
	c.prepareTopic(three...)
	c.fillDisk("n1:1", 1<<20)
	if r := c.ask("n1:1", createTopic("u", 1)); r.GetError() != nil {
		t.Errorf("with one full disk, the answer is %v", r)
	}
	c.fillDisk("n2:1", 1<<20)
	c.refusedAsFull("n1:1", createTopic("v", 1))
	c.expectFine()
}

// Two of three disks fill up. The third node refuses records immediately, because they could not be
// committed.
func TestFullDisksOfAMajority(t *testing.T) {
	c := newCluster(t, 23, three...)
	c.prepareTopic(three...)
	c.elect(3, three...)
	for _, name := range []env.Endpoint{"n1:1", "n2:1"} {
		c.fillDisk(name, 1<<20)
	}
	c.refusedAsFull("n3:1", c.record())
	if r := c.ask("n3:1", fetching(fetch("t", 0))); r.GetFetch() == nil {
		t.Errorf("a fetch is answered as %v", r)
	}
	c.fillDisk("n2:1", -1)
	c.fill(20, "n3:1")
	c.fillDisk("n1:1", -1)
	c.waitFor("equal logs", func() bool { return c.Nodes["n1:1"].Inspect()[1].Applied == c.Nodes["n3:1"].Inspect()[1].Applied })
	c.expectFine()
}

// A follower has nearly used up its disk reserve. It stops writing, as if it were cut off from the
// network, and the other replicas continue. When it has room again, it catches up.
func TestFollowerKeepsTheLastOfItsDisk(t *testing.T) {
	c := newCluster(t, 26, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fillDisk("n3:1", 1<<20)
	applied := func(name env.Endpoint) api.Index { return c.Nodes[name].Inspect()[1].Applied }
	before := applied("n3:1")
	c.fill(20, three...)
	c.Run(env.Second)
	// The follower may still apply one entry that it had stored before its disk filled up.
	if now := applied("n3:1"); now > before+1 {
		t.Errorf("the node without room went on from entry %d to %d", before, now)
	}
	c.fillDisk("n3:1", -1)
	c.waitFor("equal logs", func() bool { return applied("n3:1") == applied("n1:1") })
	c.expectFine()
}

// A topic is created while the disk of one node is full. That node gets its replica later.
func TestReplicaIsMadeWhenThereIsRoom(t *testing.T) {
	c := newCluster(t, 24, three...)
	c.prepareTopic(three...)
	c.fillDisk("n2:1", 1<<20)
	c.ok(func() *api.Request { return createTopic("u", 1) }, "n1:1", "n3:1")
	c.Run(2 * env.Second)
	if n := len(c.Nodes["n2:1"].Inspect()); n != 2 {
		t.Errorf("the node without room has %d replicas, want the 2 it had", n)
	}
	c.fillDisk("n2:1", -1)
	c.waitFor("third replica", func() bool { return len(c.Nodes["n2:1"].Inspect()) == 3 })
	c.expectFine()
}

// stallMetaLeader stalls a sync of the meta group's leader, and lets the given number of ticks pass.
// The stall ends then.
func (c *cluster) stallMetaLeader(name env.Endpoint, ticks int) {
	length := env.Time(ticks) * broker.DefaultConfig().Tick
	c.Hosts[name].Disk.Stall(c.World.Agenda.Now() + length)
	c.post(name, api.NewRequest(&api.InitProducerRequest{}))
	c.Run(length)
}

// After each check of its quorum, raft takes all followers for inactive until the next heartbeat. The
// two timers repeat together every 30 ticks, and a stall begins at each of these ticks.
func TestStalledLeaderHandsOver(t *testing.T) {
	cfg := broker.DefaultConfig()
	for tick := range env.Time(30) {
		c := newCluster(t, 1, three...)
		c.prepareTopic(three...)
		c.electInMeta("n1:1")
		c.Run(tick * cfg.Tick)
		c.stallMetaLeader("n1:1", cfg.StallTicks*3/2)
		if !c.leadsMeta("n2:1") && !c.leadsMeta("n3:1") {
			t.Errorf("a stall from tick %d on: no other node has taken over", tick)
		}
	}
}

// freezeLeader stalls a node's disk until it has frozen its groups, but not until their followers elect
// other leaders. The node's requests to take over are lost.
func (c *cluster) freezeLeader(name env.Endpoint) {
	c.t.Helper()
	c.ChangeBatch = func(_ env.Endpoint, b *api.PeerBatch) {
		b.Raft = slices.DeleteFunc(b.Raft, func(packed *api.RaftMessage) bool {
			var m raftpb.Message
			return proto.Unmarshal(packed.GetMessage(), &m) == nil && m.GetType() == raftpb.MsgTimeoutNow
		})
	}
	before := c.terms(three...)
	for _, node := range three {
		c.post(node, api.NewRequest(&api.InitProducerRequest{}))
	}
	c.stallMetaLeader(name, 2*broker.DefaultConfig().StallTicks+4)
	c.Run(env.Second)
	c.ChangeBatch = nil
	if len(c.says(name, "journal sync stalled, group frozen", 0)) == 0 {
		c.t.Fatal("no group was frozen: the test shows nothing")
	}
	c.expectTerms(before)
}

// A long stall makes a coordinator step down. Its replica keeps its term, so no election follows.
func TestCoordinatorLeadsAgainAfterAStall(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.prepareTopic(three...)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}})
	}, three...)
	c.askUntilFinal(describing, three...) // waits until the coordinator leads
	c.Run(env.Second)
	at := slices.IndexFunc(three, func(n env.Endpoint) bool { return !c.ask(n, describing()).GetError().GetCode().Retriable() })
	leader := three[at]
	c.freezeLeader(leader)
	member := c.ok(joining("a"), leader).GetMembership()
	c.waitFor("assigned partition", func() bool {
		member = c.ok(beating(member), leader).GetMembership()
		return len(member.GetKeeps()) == 1
	})
	c.expectFine()
}
