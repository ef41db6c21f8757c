package broker_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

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
	swap := func() { c.Hosts["n1:1"].Disk.Swap(files[0], newest(files)) }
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

// No session ends when a renewal deletes a leader. Its quiescent followers must wake up all the same.
func TestRenewalOfAQuiescentLeader(t *testing.T) {
	c := newIdleCluster(t, 1)
	leader, term := c.partition(three...).GetLeader(), c.terms(three...)[1]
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

// Before 0.4, nodes do not tell their last entry. The renewal then waits until their logs are as long.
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
	if older {
		if isRenewed() {
			t.Error("node 1 has deleted entries that may be committed")
		}
		for range 20 {
			c.ok(func() *api.Request { return produce("t", 0, records(t, batch.NoProducer, "y")) }, nodes[1:]...)
		}
	}
	if !isRenewed() {
		t.Error("node 1 has no new replica after 2 s")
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
