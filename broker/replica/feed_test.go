package replica_test

import (
	"fmt"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/replica"
)

func proposeMany(leader *node, count int) {
	for i := range count {
		leader.propose(fmt.Sprint("r", i))
	}
	leader.workUntilIdle()
}

func TestFullLinkDelaysEntriesAndRepeatsNone(t *testing.T) {
	c := holdingCluster(t)
	leader, before := c.nodes[0], c.entries
	leader.link.Add(4 * leader.link.Size())
	proposeMany(leader, 20)
	c.tickLeaders(10 * heartbeat)
	if c.entries != before || leader.link.Waiting() != 2 || !leader.replica.Leads() {
		t.Fatalf("%d entries have passed a full window, and %d turns wait", c.entries-before, leader.link.Waiting())
	}
	leader.link.Reset()
	c.tickLeaders(heartbeat)
	if sent := c.entries - before; sent != 2*20 || len(c.acknowledged) != 20 {
		t.Errorf("%d entries are sent to two followers, and %d of 20 records are acknowledged", sent, len(c.acknowledged))
	}
}

func TestProposalsOfABurstShareAnAppend(t *testing.T) {
	c := holdingCluster(t)
	messages, entries := c.messages, c.entries
	c.nodes[0].do(func(r *replica.Replica) {
		for range 5 {
			_ = r.Propose([]byte("r"))
		}
	})
	if c.messages-messages != 2 || c.entries-entries != 2*5 {
		t.Errorf("two followers are sent %d entries in %d messages", c.entries-entries, c.messages-messages)
	}
}

// The entries in the journal are the new leader's by the time that the old one's append is sent.
func TestLeaderThatIsDeposedInABurstSendsNothing(t *testing.T) {
	c := holdingCluster(t)
	before := c.entries
	c.nodes[0].do(func(r *replica.Replica) {
		term, last := uint64(r.Role().Term), uint64(r.Applied())
		_ = r.Propose([]byte("replaced"))
		r.Step(&raftpb.Message{
			Type: raftpb.MsgApp.Enum(), From: new(uint64(2)), To: new(uint64(1)), Term: new(term + 1), Index: &last, LogTerm: &term,
			Entries: []*raftpb.Entry{{Index: new(last + 1), Term: new(term + 1)}},
		})
	})
	if sent := c.entries - before; sent != 0 {
		t.Errorf("%d entries are sent", sent)
	}
}

func TestLeaderStopsRatherThanRepeatAFlippedBit(t *testing.T) {
	for _, size := range []int{10, 20_000} { // in a probe, and in a feed
		c := holdingCluster(t)
		leader, data := c.nodes[0], make([]byte, size)
		c.nodes[1].cut, c.nodes[2].cut = true, true // as if they had dropped the message
		leader.do(func(r *replica.Replica) { _ = r.Propose(data) })
		c.workUntilIdle()
		data[5] ^= 1
		c.nodes[1].cut, c.nodes[2].cut = false, false
		before := c.entries
		if c.tickLeaders(2 * heartbeat); leader.life != nil || c.entries != before {
			t.Errorf("%d bytes: the leader runs on, or has sent the entry %d times", size, c.entries-before)
		}
	}
}

func TestFollowerGetsEachOldEntryOnce(t *testing.T) {
	c := holdingCluster(t)
	leader, follower := c.nodes[0], c.nodes[2]
	follower.cut = true
	proposeMany(leader, 20)
	leader.do((*replica.Replica).Checkpoint)
	c.workUntilIdle()
	before := c.entries
	follower.cut = false
	c.tickLeaders(3 * heartbeat)
	if sent := c.entries - before; sent != 20 || len(follower.records()) != 20 {
		t.Errorf("%d entries are sent, and the follower has %v", sent, follower.records())
	}
}

func TestMemberThatIsAddedAgainCatchesUp(t *testing.T) {
	c := holdingCluster(t)
	leader := c.nodes[0]
	reconcile := func(voters ...api.ReplicaID) {
		for range 10 {
			leader.do(func(r *replica.Replica) { r.Reconcile(replica.Membership{Voters: voters}) })
			c.tickLeaders(heartbeat)
		}
	}
	late := &raftpb.Message{
		Type: raftpb.MsgAppResp.Enum(), From: new(uint64(3)), To: new(uint64(1)),
		Term: new(uint64(leader.replica.Role().Term)), Index: new(uint64(leader.replica.Applied())),
	}
	reconcile(1, 2)
	proposeMany(leader, 5)
	leader.do(func(r *replica.Replica) { r.Step(late) })
	if reconcile(1, 2, 3); len(c.nodes[2].records()) != 5 {
		t.Errorf("the member has %v, want 5 records", c.nodes[2].records())
	}
}

// raft takes a stand-in for a few bytes, so its own limit would not hold.
func TestSilentFollowerGetsOnlyInflightBytes(t *testing.T) {
	c := holdingCluster(t)
	leader, before := c.nodes[0], c.entries
	c.nodes[1].cut, c.nodes[2].cut, leader.link.Least = true, true, 1<<30
	leader.link.Reset()
	data := make([]byte, limits.DefaultNode().InflightBytes/4)
	leader.do(func(r *replica.Replica) {
		for range 6 {
			if err := r.Propose(data); err != nil {
				t.Fatal(err)
			}
		}
	})
	if sent := c.entries - before; sent != 2*4 {
		t.Errorf("two silent followers are sent %d entries, want 4 each", sent)
	}
}

func TestStrainedLeaderStepsDownLater(t *testing.T) {
	lasts := func(strained, heard bool) (ticks int) {
		c := holdingCluster(t)
		c.heard = heard
		for c.strained, c.nodes[0].cut = strained, true; c.nodes[0].replica.Leads() && ticks < 100; ticks++ {
			c.tickLeaders(1)
		}
		return ticks
	}
	usual, strained, lagging := lasts(false, true), lasts(true, false), lasts(true, true)
	if strained != usual+10 || lagging != usual+70 {
		t.Errorf("a leader that is cut off lasts %d ticks, %d under strain, and %d if it hears other groups", usual, strained, lagging)
	}
}

// A write after raft's own timeout would make a late successor lose its election.
func TestStrainedLeaderHoldsWritesForItsSuccessor(t *testing.T) {
	for strained, want := range map[bool]int{false: 10, true: 20} {
		c, ticks := holdingCluster(t), 0
		c.strained, c.nodes[1].cut = strained, true
		for c.nodes[0].do(func(r *replica.Replica) { r.Transfer(2) }); c.nodes[0].replica.Transfers() && ticks < 100; ticks++ {
			c.tickLeaders(1)
		}
		if ticks != want {
			t.Errorf("strained %v: writes wait for %d ticks, want %d", strained, ticks, want)
		}
	}
}
