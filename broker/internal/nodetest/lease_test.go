package nodetest

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

// cutZone separates nodes 1 and 2, which have most replicas of t/0, from the other three. The client reaches all.
func (c *cluster) cutZone() {
	c.World.StartFault(0, netsim.Fault{Sides: [][]string{{"n1:1", "n2:1"}, {"n3:1", "n4:1", "n5:1"}}, Cut: true})
}

// The replicas that a recovery gives up keep running. They acknowledge nothing once the recovered partition does,
// even if their clocks are a tenth too slow, and the survivor's a tenth too fast.
func TestCutOffReplicasStopBeforeARecoveryEnds(t *testing.T) {
	for before := env.Time(0); before < 3*env.Second; before += 400 * env.Millisecond {
		c, nodes := growing(t, 1, 3, 5)
		c.StopOracle("both sides acknowledge records until the recovery ends")
		c.elect(1, nodes...)
		c.electInMeta("n4:1")
		c.Hosts["n1:1"].Drift(900)
		c.Hosts["n3:1"].Drift(1100)
		c.Run(before)
		c.cutZone()
		c.Run(2 * env.Second)
		c.takeOver(nodes[2:]...)
		if r := c.ask("n1:1", c.record()); r.GetError() != nil {
			t.Fatalf("the zone has stopped before its lease was over: %v", r)
		}

		c.fill(1, nodes[2:]...)
		for _, q := range []*api.Request{c.record(), fetching(fetch("t", 0))} {
			if r := c.ask("n1:1", q); r.GetError().GetCode() != api.Code_NOT_LEADER {
				t.Errorf("after the recovery, the zone answers with %v", r)
			}
		}
	}
}

// A leader takes a record under its lease, and is paused before its follower's answer arrives. It wakes up after a recovery.
func TestPausedLeaderAcknowledgesNothingAfterItsLease(t *testing.T) {
	c, nodes := growing(t, 1, 3, 5)
	c.StopOracle("both sides commit records")
	c.elect(1, nodes...)
	c.electInMeta("n4:1")
	c.cutZone()
	q := c.record()
	sent := false
	c.sent = func(from, _ env.Endpoint, m *api.Message) {
		sent = sent || from == "n1:1" && proto.Size(m) > len(q.GetProduce().GetBatch())
	}
	c.post("n1:1", q)
	c.World.Run(c.World.Agenda.Now()+env.Second, func() bool { return sent })
	c.Hosts["n1:1"].Pause()
	c.Run(3 * env.Second)
	c.takeOver(nodes[2:]...)
	c.fill(1, nodes[2:]...)

	c.Hosts["n1:1"].Resume()
	c.waitFor("an answer", func() bool { return c.client.answers[q.Id] != nil })
	if r := c.client.answers[q.Id]; r.GetError().GetCode() != api.Code_LEADERSHIP_LOST {
		t.Errorf("the leader answers with %v", r)
	}
}

// No partition notices a failover of meta, wherever in a lease it falls.
func TestLeaseOutlastsAFailoverOfMeta(t *testing.T) {
	for before := env.Time(0); before < 3*env.Second; before += 400 * env.Millisecond {
		c, nodes := growing(t, uint64(before), 3, 5)
		c.elect(1, nodes...)
		c.electInMeta("n4:1")
		c.Run(before)
		c.Hosts["n4:1"].Pause()
		for range 120 {
			if r := c.ask("n1:1", c.record()); r == nil || r.GetError() != nil {
				t.Fatalf("a record gets %v", r)
			}
			c.Run(100 * env.Millisecond)
		}
		c.Hosts["n4:1"].Resume()
		c.expectFine()
	}
}

// Without a majority in meta, a partition serves for the rest of the lease, and again as soon as meta does.
func TestPartitionsFollowMetasMajority(t *testing.T) {
	c, nodes := growing(t, 1, 3, 5)
	c.elect(1, nodes...)
	for _, name := range nodes[2:] {
		c.Hosts[name].Kill()
	}
	c.Run(7 * env.Second)
	if r := c.ask("n1:1", c.record()); r.GetError() != nil {
		t.Errorf("after 7 s a record gets %v", r)
	}
	c.Run(3 * env.Second)
	for _, name := range nodes[:2] {
		if r := c.ask(name, c.record()); r.GetError().GetCode() != api.Code_NOT_LEADER || !c.selfReport(name).GetUnconfirmed() {
			t.Errorf("after 10 s, %s answers a record with %v", name, r)
		}
	}

	c.startAgain("n3:1")
	began := c.World.Agenda.Now()
	c.fill(1, nodes[:2]...)
	if took := c.World.Agenda.Now() - began; took > 2*env.Second {
		t.Errorf("the partition has served again only after %d ms", took/env.Millisecond)
	}
	c.expectFine()
}
