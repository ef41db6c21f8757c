package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/netsim"
)

func recovering(plan *api.RecoveryPlan) func() *api.Request {
	return func() *api.Request {
		return api.NewRequest(&api.RecoverPartitionRequest{Topic: topic("t"), Plan: plan})
	}
}

func (c *cluster) planOfRecovery(nodes ...env.Endpoint) *api.RecoveryPlan {
	return c.ok(recovering(nil), nodes...).GetRecoverPartition().GetPlan()
}

// takeOver recovers t/0 on the given nodes.
func (c *cluster) takeOver(nodes ...env.Endpoint) {
	c.t.Helper()
	c.ok(recovering(c.planOfRecovery(nodes...)), nodes...)
}

func (c *cluster) selfReport(name env.Endpoint) *api.DescribeNodeResponse {
	return c.ok(func() *api.Request { return api.NewRequest(&api.DescribeNodeRequest{Group: 1}) }, name).GetDescribeNode()
}

// A plan does not count once a better log, or the majority, has returned.
func TestOutdatedPlanOfRecovery(t *testing.T) {
	c, nodes := growing(t, 1, 2, 5)
	c.Hosts["n1:1"].Kill()
	c.Hosts["n2:1"].Kill()
	for i, want := range []string{"ask for a new plan", "needs no recovery"} {
		plan := c.planOfRecovery(nodes[2:]...)
		c.Start(nodes[i], unchanged)
		c.Run(env.Second)
		if e := c.askUntilFinal(recovering(plan), nodes[2:]...).GetError(); !strings.Contains(e.GetMessage(), want) {
			t.Errorf("after the return of %s, the plan %v gets %v", nodes[i], plan, e)
		}
	}
}

// A plan gives up only the nodes that it names, although the loss of a further one leaves the same best log.
func TestPlanGivesUpNoFurtherNode(t *testing.T) {
	c, nodes := growing(t, 1, 4, 7)
	// Nodes 6 and 7 do not vote in meta, which therefore outlives three replicas.
	c.ok(moving(1, 6), nodes...)
	c.awaitHomes([]uint64{2, 3, 4, 6}, nodes...)
	c.ok(moving(2, 7), nodes...)
	c.awaitHomes([]uint64{3, 4, 6, 7}, nodes...)
	c.Hosts["n6:1"].Kill()
	c.Hosts["n7:1"].Kill()
	c.Run(5 * env.Second)
	plan := c.planOfRecovery(nodes[:2]...)
	further := nodes[3]
	if plan.GetNode() == 4 {
		further = nodes[2]
	}
	c.Hosts[further].Kill()
	c.Run(5 * env.Second)
	e := c.askUntilFinal(recovering(plan), nodes[:2]...).GetError()
	if !strings.Contains(e.GetMessage(), "ask for a new plan") {
		t.Errorf("after the loss of %s, the plan %v gets %v", further, plan, e)
	}
}

// The survivor loses power at every moment of a recovery. It keeps all records, although it may not know
// that the last one is committed.
func TestInterruptedTakeover(t *testing.T) {
	for wait := env.Time(0); wait < 800*env.Millisecond; wait += 23 * env.Millisecond {
		c, _ := growing(t, uint64(wait), 2, 3)
		c.fill(3, three...)
		c.Hosts["n1:1"].Kill()
		c.loseUnsynced("n2:1")
		c.takeOver(three[1:]...)
		c.Run(wait)
		c.loseUnsynced("n2:1")
		c.awaitHomes([]uint64{2, 3}, three[1:]...)
		if end := c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, three[1:]...).GetFetch().GetHighWatermark(); end != 4 {
			t.Errorf("interrupted after %d ms, the log ends at %d", wait/env.Millisecond, end)
		}
		c.expectFine()
	}
}

// The survivor has entries that it does not know to be committed: records, a duplicate that takes no offsets, and a
// deletion. The plan names the offsets that the recovery then keeps.
func TestPlanNamesTheKeptOffsets(t *testing.T) {
	c, _ := growing(t, 1, 2, 3)
	survivors := three[1:]
	c.elect(2, three...)
	c.Run(env.Second)
	c.Hosts["n1:1"].Kill()
	twice := records(t, batch.Producer{ID: 1}, "a", "b")
	c.post("n2:1", produce("t", 0, twice))
	c.post("n2:1", produce("t", 0, twice))
	c.post("n2:1", trim("t", 1))
	c.Run(5 * env.Second)
	c.loseUnsynced("n2:1")

	plan := c.planOfRecovery(survivors...)
	status := c.selfReport("n2:1").GetGroups()[0]
	if unapplied := status.GetLastIndex() - status.GetApplied(); unapplied < 3 {
		t.Fatalf("only %d entries are not applied, so the test shows nothing", unapplied)
	}
	if plan.GetKept().GetStart() != 1 || plan.GetKept().GetEnd() != 3 || plan.GetLogEnd() > 1 {
		t.Errorf("the plan is %v; it should keep the offsets 1 and 2, and call neither committed", plan)
	}

	c.ok(recovering(plan), survivors...)
	c.awaitHomes([]uint64{2, 3}, survivors...)
	status = c.selfReport("n2:1").GetGroups()[0]
	if status.GetLogStart() != 1 || status.GetLogEnd() != 3 {
		t.Errorf("the recovered log reaches from %d to %d, want 1 to 3", status.GetLogStart(), status.GetLogEnd())
	}
	c.expectFine()
}

// Two of three replicas return after a recovery. Their nodes reach each other and the client. They cannot reach
// the other nodes, so they do not hear of the recovery.
func TestReturnedReplicasServeNoClient(t *testing.T) {
	c, nodes := growing(t, 1, 3, 5)
	lost, others := nodes[:2], nodes[2:]
	for _, name := range lost {
		c.Hosts[name].Kill()
	}
	c.Run(5 * env.Second)
	c.takeOver(others...)
	c.fill(1, others...)

	c.World.StartFault(0, netsim.Fault{Sides: [][]string{{"n1:1", "n2:1"}, {"n3:1", "n4:1", "n5:1"}}, Cut: true})
	for _, name := range lost {
		c.Start(name, unchanged)
	}
	c.Run(5 * env.Second)
	leads := false
	for _, name := range lost {
		leads = leads || slices.ContainsFunc(c.selfReport(name).GetGroups(), func(g *api.GroupStatus) bool { return g.Role == "leader" })
		if r := c.ask(name, fetching(fetch("t", 0))); !r.GetError().GetCode().Retriable() {
			t.Errorf("%s answers a fetch with %v", name, r)
		}
	}
	if leads {
		t.Error("the old replicas have elected a leader, although most of meta's voters have not compared their counters")
	}
	c.World.HealFault(0)
	c.fill(1, nodes...)
	c.expectFine()
}

// The preferred leader of a partition restarts far behind in meta, and so can serve no client. The partition
// has another replica that can, whichever of the two wins the election, and even if that replica would rather not lead.
func TestPartitionKeepsServingBesideAnUnconfirmedNode(t *testing.T) {
	const restarted, other = "n1:1", "n2:1"
	for name, prepare := range map[string]func(*cluster){
		"an ordinary node": func(*cluster) {},
		"a demoted node": func(c *cluster) {
			c.ok(func() *api.Request { return api.NewRequest(&api.DemoteNodeRequest{Node: 2}) }, three...)
		},
		"a full node": func(c *cluster) { c.fillDisk(other, broker.DefaultConfig().ReserveBytes*3/4) },
	} {
		for _, outage := range []env.Time{0, 3 * env.Second} {
			t.Run(fmt.Sprintf("%s after %d s", name, outage/env.Second), func(t *testing.T) {
				c, nodes := growing(t, 1, 3, 5)
				c.ok(func() *api.Request { return api.NewRequest(&api.ElectLeaderRequest{Topic: topic("t"), Node: 1}) }, nodes...)
				prepare(c)
				c.Run(10 * env.Second)
				c.Hosts["n3:1"].Kill()
				c.Hosts[restarted].Kill()
				for i := range 600 {
					c.ok(func() *api.Request { return alter("t", "retention.bytes", fmt.Sprint(1<<30+i)) }, other, "n4:1", "n5:1")
				}
				c.Run(outage)
				c.Start(restarted, func(cfg *broker.Config) { cfg.CopyBytes, cfg.CopyRate = 64, 64 })
				c.Run(5 * env.Second)

				term := c.selfReport(other).GetGroups()[0].GetTerm()
				for range 20 {
					if r := c.ask(other, fetching(fetch("t", 0))); r.GetError() != nil {
						t.Fatalf("%s answers a fetch with %v", other, r)
					}
					c.Run(env.Second)
				}
				if now := c.selfReport(other).GetGroups()[0].GetTerm(); now != term {
					t.Errorf("the leader has changed, from term %d to %d", term, now)
				}
				if !c.selfReport(restarted).GetUnconfirmed() || c.selfReport(other).GetUnconfirmed() {
					t.Errorf("only %s should report that its metadata is unconfirmed", restarted)
				}
			})
		}
	}
}

// The restarted node hears the leader of meta, but needs long to copy its log. It can serve no client meanwhile, so it
// must not lead: neither as the preferred leader, nor as the successor of a leader whose replica is removed.
func TestPartitionKeepsServingWhileANodeCopiesMeta(t *testing.T) {
	const restarted = "n1:1"
	c, nodes := growing(t, 1, 3, 4)
	others := nodes[1:]
	c.elect(1, nodes...)
	c.Hosts[restarted].Kill()
	for i := range 600 {
		c.ok(func() *api.Request { return alter("t", "retention.bytes", fmt.Sprint(1<<30+i)) }, others...)
	}
	c.Run(5 * env.Second)
	c.Start(restarted, func(cfg *broker.Config) { cfg.CopyBytes, cfg.CopyRate = 64, 64 })
	c.Run(3 * env.Second)

	c.Traced = func(node env.Endpoint, e trace.Event) {
		if node == restarted && e.Name == "became leader" {
			t.Errorf("%s becomes a leader", node)
		}
	}
	for range 20 {
		leader := nodes[c.partition(others...).GetLeader()-1]
		if r := c.ask(leader, fetching(fetch("t", 0))); r.GetError() != nil {
			t.Fatalf("%s answers a fetch with %v", leader, r)
		}
		c.Run(env.Second)
	}
	c.move(c.partition(others...).GetLeader(), 4, others...)
	if !c.selfReport(restarted).GetUnconfirmed() {
		t.Fatal("the copy has ended too early for this test")
	}
}

// A node reports damage that no replica can repair, for as long as it has the damaged log.
func TestLastingDamageIsReported(t *testing.T) {
	c, _ := growing(t, 1, 1, 1)
	c.fill(100, lone)
	c.Hosts[lone].Disk.Flip(c.syncedSegments(lone, "1")[1], 2000, 1)
	damagedBelow := func() int64 { return c.selfReport(lone).GetGroups()[0].GetDamagedBelow() }
	c.waitFor("report of the damage", func() bool { return damagedBelow() > 0 })
	end := damagedBelow()
	c.ok(func() *api.Request { return trim("t", end) }, lone)
	c.waitFor("end of the report", func() bool { return damagedBelow() == 0 })
	c.ok(func() *api.Request { return fetching(fetch("t", end)) }, lone)

	c.Hosts[lone].Kill()
	c.Hosts[lone].Disk.Flip(newest(c.syncedSegments(lone, "1")), 20, 1)
	c.Start(lone, unchanged)
	c.waitFor("report of the log that cannot open", func() bool { return len(c.selfReport(lone).GetUnopened()) == 1 })
	c.takeOver(lone)
	c.fill(1, lone)
	c.expectFine()
}

// The survivor has the records of two transactions, and no marker. The coordinator has committed one.
func TestTakeoverWritesTheMissingMarkers(t *testing.T) {
	for seed := range uint64(6) {
		c, _ := growing(t, seed, 2, 3)
		c.elect(1, three...)
		decided, open := c.newTxWriter("a", three...), c.newTxWriter("b", three...)
		open.write("aborted")
		decided.write("committed")
		c.Hosts["n1:1"].Kill()
		c.Run(5 * env.Second)
		for _, name := range three[1:] {
			c.post(name, decided.ending(true))
		}
		c.Run(env.Second)
		c.takeOver(three[1:]...)
		c.awaitHomes([]uint64{2, 3}, three[1:]...)
		if got := c.valuesByOffset(1); len(got) != 1 || got[2] != "committed" {
			t.Errorf("seed %d: the log has %v", seed, got)
		}
		c.expectFine()
	}
}

// Each request to a shard takes a read of meta, and the nodes admit fewer reads than they lead shards.
func TestTakeoverOnBusyNodes(t *testing.T) {
	c, _ := growing(t, 1, 2, 3)
	c.newTxWriter("a", three...).write("open")
	for _, name := range three {
		c.Hosts[name].Kill()
	}
	c.Limits = limits.DefaultNode()
	c.Limits.Reads = 1
	for _, name := range three[1:] {
		c.Start(name, unchanged)
	}
	c.Run(5 * env.Second)
	c.takeOver(three[1:]...)
	c.fill(1, three[1:]...)
	c.expectFine()
}

// While a slow meta group ends the recovery, the survivor starts no further round with the shards. Such a
// round could arrive late, and abort transactions that have begun since.
func TestSettledTakeoverAsksNoShardAgain(t *testing.T) {
	repeated := false
	for seed := range uint64(6) {
		c, _ := growing(t, seed, 2, 3)
		c.newTxWriter("a", three...).write("open")
		// Node 2 misses an entry of meta, so node 3 will lead that group.
		c.Hosts["n2:1"].Kill()
		c.ok(func() *api.Request { return api.NewRequest(&api.InitProducerRequest{}) }, "n1:1", "n3:1")
		c.Hosts["n1:1"].Kill()
		c.Start("n2:1", unchanged)
		c.Run(5 * env.Second)
		ends := 0
		c.sent = func(_, to env.Endpoint, m *api.Message) {
			if q := m.GetRequest(); q.GetEndRecovery() != nil {
				if ends++; ends == 1 {
					c.Hosts[to].Disk.Stall(c.World.Agenda.Now() + env.Second)
				}
			} else if ends > 0 && q.GetResolve().GetRecoveryTerm() != 0 {
				t.Errorf("seed %d: after its request to end the recovery, the survivor sends %v", seed, q)
			}
		}
		c.takeOver(three[1:]...)
		c.awaitHomes([]uint64{2, 3}, three[1:]...)
		c.fill(1, three[1:]...)
		c.expectFine()
		repeated = repeated || ends > 1
	}
	if !repeated {
		t.Error("no survivor had to wait for meta")
	}
}

// A node that hears of recoveries deletes all its old replicas at once, although it limits other removals.
func TestOldReplicasGoAtOnce(t *testing.T) {
	const partitions = 12
	c, _ := growing(t, 1, 2, 2)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.AddPartitionsRequest{Topic: topic("t"), Partitions: partitions})
	}, three[:2]...)
	c.join("n3:1", unchanged)
	c.Run(5 * env.Second)
	c.Hosts["n1:1"].Kill()
	for p := range int32(partitions) {
		q := &api.RecoverPartitionRequest{Topic: topic("t"), Partition: p}
		request := func() *api.Request { return api.NewRequest(q) }
		q.Plan = c.ok(request, three[1:]...).GetRecoverPartition().GetPlan()
		c.ok(request, three[1:]...)
	}
	c.Run(5 * env.Second)
	c.Limits = limits.DefaultNode()
	c.Limits.Removals = 1
	c.Start("n1:1", unchanged)
	c.ok(func() *api.Request { return api.NewRequest(&api.MetadataRequest{Linearizable: true}) }, "n1:1")
	if left := c.Nodes["n1:1"].Partitions(); len(left) > 0 {
		t.Errorf("node 1 knows of the recoveries, and still runs %d old replicas", len(left))
	}
	c.expectFine()
}
