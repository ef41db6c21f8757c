package nodetest

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

const (
	// quickElection is less than a tick, so no election that waits for a timeout is as quick.
	quickElection = 30 * env.Millisecond
	// campaignRound is enough for a repeated election, but less than an election timeout.
	campaignRound = 300 * env.Millisecond
)

// failover is a cluster with one partition that has a replica on every node.
type failover struct {
	*cluster
	leader env.Endpoint
	// followers are sorted by their replica ids.
	followers []env.Endpoint
}

func newFailover(t *testing.T, seed uint64, replicas int) *failover {
	var nodes []env.Endpoint
	for i := range replicas {
		nodes = append(nodes, env.Endpoint(fmt.Sprintf("n%d:1", i+1)))
	}
	f := &failover{cluster: newCluster(t, seed, nodes...)}
	f.Run(3 * env.Second)
	f.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: int32(replicas)})
	}, nodes...)
	f.Run(2 * env.Second)
	f.leader = f.leaderAmong(nodes)
	f.followers = slices.DeleteFunc(nodes, func(n env.Endpoint) bool { return n == f.leader })
	slices.SortFunc(f.followers, func(a, b env.Endpoint) int {
		return cmp.Compare(f.Nodes[a].Inspect()[1].Replica, f.Nodes[b].Inspect()[1].Replica)
	})
	return f
}

// leaderAmong returns the node that leads the partition, or "".
func (f *failover) leaderAmong(nodes []env.Endpoint) env.Endpoint {
	for _, n := range nodes {
		if len(f.terms(n)) > 0 {
			return n
		}
	}
	return ""
}

// fallBehind has each follower miss the given number of records.
func (f *failover) fallBehind(missing []int) {
	for left := slices.Max(missing); left > 0; left-- {
		for i, follower := range f.followers {
			if missing[i] == left {
				f.World.StartFault(i, isolation(follower, f.leader))
			}
		}
		f.produceWithoutWaiting()
	}
	for i := range f.followers {
		f.World.HealFault(i)
	}
}

// produceWithoutWaiting gives the leader a record, and time to replicate it.
func (f *failover) produceWithoutWaiting() {
	q := produce("t", 0, records(f.t, batch.NoProducer, "last"))
	f.client.last++
	q.Id = f.client.last
	f.client.network.Send(f.leader, &api.Message{Body: &api.Message_Request{Request: q}})
	f.Run(3 * env.Millisecond)
}

// A leader is killed. Whichever followers are behind, one election gives the partition a new leader
// within a few round trips.
func TestQuickElection(t *testing.T) {
	for _, missing := range [][]int{
		{0, 0}, {1, 0}, {0, 1},
		{0, 0, 0, 0}, {1, 0, 0, 0}, {1, 1, 0, 0}, {1, 1, 1, 0}, {1, 0, 1, 0}, {2, 1, 0, 0}, {3, 2, 1, 0},
	} {
		t.Run(fmt.Sprint(missing), func(t *testing.T) {
			var times []env.Time
			for seed := range uint64(5) {
				f := newFailover(t, seed, len(missing)+1)
				f.fallBehind(missing)
				times = append(times, f.killLeader())
			}
			t.Logf("%d to %d µs", slices.Min(times)/env.Microsecond, slices.Max(times)/env.Microsecond)
		})
	}
}

// One of five replicas is down when the leader is killed, for some time or only just.
func TestQuickElectionWithADeadFollower(t *testing.T) {
	for dead := range 4 {
		without := func() *failover {
			f := newFailover(t, 1, 5)
			f.Hosts[f.followers[dead]].Kill()
			f.followers = slices.Delete(f.followers, dead, dead+1)
			return f
		}
		f := without()
		f.Run(3 * env.Second)
		f.killLeader()

		f = without()
		f.Hosts[f.leader].Kill()
		if f.Run(3 * quickElection); f.leaderAmong(f.followers) == "" {
			t.Errorf("no leader after follower %d has died with the old one", dead)
		}
	}
}

// The other follower learns of the leader's end only after it has ignored the first pre-vote.
func TestQuickElectionWithLateNews(t *testing.T) {
	f := newFailover(t, 1, 3)
	late := f.followers[1]
	f.World.StartFault(0, isolation(late, f.leader))
	f.World.Agenda.After(2*env.Millisecond, func() { f.Hosts[late].Do(func(p env.Process) { p.Lost(f.leader) }) })
	t.Logf("%d µs", f.killLeader()/env.Microsecond)
}

// All nodes lose power, and the leader had not synced its last entry. After the restart it calls an
// election, which it cannot win. The group must not wait for an election timeout.
func TestQuickElectionAfterRestart(t *testing.T) {
	for seed := range uint64(5) {
		f := newFailover(t, seed, 3)
		f.Hosts[f.leader].Disk.Stall(f.World.Agenda.Now() + 10*env.Millisecond)
		f.produceWithoutWaiting()
		for _, n := range three {
			f.Hosts[n].Crash(disk.Crash{Lose: 100})
		}
		f.Run(10 * env.Millisecond)
		for _, n := range three {
			f.Start(n, func(*broker.Config) {})
		}
		f.Run(campaignRound)
		if f.leaderAmong(f.followers) == "" {
			t.Errorf("seed %d: no follower has become the leader", seed)
		}
	}
}

// killLeader returns the time until the partition has a new leader.
func (f *failover) killLeader() env.Time {
	f.t.Helper()
	term, killed := f.terms(f.leader)[1], f.World.Agenda.Now()
	f.Hosts[f.leader].Kill()
	f.World.Run(killed+5*env.Second, func() bool { return f.leaderAmong(f.followers) != "" })
	took := f.World.Agenda.Now() - killed
	f.Run(env.Second)
	if now := f.terms(f.followers...)[1]; took > quickElection || now != term+1 {
		f.t.Errorf("a new leader after %d ms; the term was %d and is %d", took/env.Millisecond, term, now)
	}
	return took
}

// join starts a node, and waits until it is a member. It returns the node's id.
func (c *cluster) join(name env.Endpoint, change func(*broker.Config)) uint64 {
	c.t.Helper()
	c.Start(name, func(cfg *broker.Config) {
		cfg.Join = []env.Endpoint{"n1:1"}
		change(cfg)
	})
	c.waitFor("new node", c.Nodes[name].Serves)
	c.Run(env.Second)
	return c.nodeAt(name, "n1:1")
}

func unchanged(*broker.Config) {}

// growing returns a cluster whose node i has the id i. Topic "t" has one partition, with a replica on
// each of the first nodes. The other nodes join afterwards.
func growing(t *testing.T, seed uint64, replicas, nodes int) (*cluster, []env.Endpoint) {
	c := newCluster(t, seed, "n1:1")
	names := []env.Endpoint{"n1:1"}
	for i := 1; i <= nodes; i++ {
		if i > 1 {
			names = append(names, env.Endpoint(fmt.Sprintf("n%d:1", i)))
			c.join(names[i-1], unchanged)
		}
		if i == replicas {
			c.ok(func() *api.Request {
				return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: int32(replicas)})
			}, names...)
		}
	}
	c.fill(1, names...)
	return c, names
}

func moving(from, to uint64) func() *api.Request {
	return func() *api.Request {
		return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: from, To: to})
	}
}

func removing(node uint64) func() *api.Request {
	return func() *api.Request { return api.NewRequest(&api.RemoveNodeRequest{Node: node}) }
}

// homes returns the nodes of a partition's replicas, or nil while they change.
func homes(p *api.PartitionInfo) (nodes []uint64) {
	for _, r := range p.GetReplicas() {
		if r.GetAdding() || r.GetRemoving() {
			return nil
		}
		nodes = append(nodes, r.GetNode())
	}
	slices.Sort(nodes)
	return nodes
}

func (c *cluster) awaitHomes(want []uint64, nodes ...env.Endpoint) {
	c.t.Helper()
	c.waitFor(fmt.Sprint("replicas on ", want), func() bool { return slices.Equal(homes(c.partition(nodes...)), want) })
}

// loseUnsynced cuts a node's power, and starts it again.
func (c *cluster) loseUnsynced(name env.Endpoint) {
	c.Hosts[name].Crash(disk.Crash{Lose: 100})
	c.Start(name, unchanged)
}

// After a power failure, the only voter of a group has forgotten how far its log was committed. Until
// it knows again, it answers no read: neither its own, nor that of a learner.
func TestSoleVoterReadsNothingStale(t *testing.T) {
	c, nodes := growing(t, 1, 1, 2)
	for round := range int64(4) {
		c.fill(1, "n1:1")
		name := fmt.Sprint("made-", round)
		c.ok(func() *api.Request { return createTopic(name, 1) }, "n1:1")
		c.Hosts["n1:1"].Disk.Slow(20)
		c.loseUnsynced("n1:1")
		first := c.client.last + 1
		for range 1000 {
			c.post("n1:1", api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t")}))
			c.post(nodes[round%2], api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(name)}, Linearizable: true}))
			c.Run(2 * env.Millisecond)
		}
		for id := first; id <= c.client.last; id++ {
			r := c.client.answers[id]
			if end := r.GetListOffsets(); end != nil && end.GetOffset() != round+2 || r.GetError() != nil && !r.GetError().GetCode().Retriable() {
				t.Fatalf("round %d: a read is answered with %v", round, r)
			}
		}
		c.Hosts["n1:1"].Disk.Slow(1)
	}
}

// A node that has only just stopped still looks healthy. It must not count for a command all the same.
func TestCommandsRightAfterAFailure(t *testing.T) {
	for name, request := range map[string]func() *api.Request{"drop": moving(2, 0), "renew": moving(2, 2)} {
		t.Run(name, func(t *testing.T) {
			c, nodes := growing(t, 2, 3, 3)
			c.Hosts["n3:1"].Pause()
			if e := c.askUntilFinal(request, nodes[:2]...).GetError(); e.GetCode() != api.Code_NO_LIVE_MAJORITY {
				t.Errorf("the answer is %v", e)
			}
			c.fill(1, nodes[:2]...)
			c.move(3, 0, nodes[:2]...)
			c.fill(1, nodes[:2]...)
		})
	}
}

// A node fails after meta has accepted a removal. The partition's leader waits for the node, and the
// removal can be cancelled meanwhile.
func TestRemovalWaitsForTheMajority(t *testing.T) {
	c, nodes := growing(t, 3, 3, 3)
	c.ok(moving(2, 0), nodes...)
	c.Hosts["n3:1"].Pause()
	c.Run(5 * env.Second)
	c.fill(1, nodes[:2]...)
	c.ok(moving(0, 2), nodes[:2]...)
	c.awaitHomes([]uint64{1, 2, 3}, nodes[:2]...)
	c.expectFine()
}

func TestMetaKeepsLiveVoters(t *testing.T) {
	c, nodes := growing(t, 4, 1, 5)
	c.ok(func() *api.Request { return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}) }, nodes...)
	c.Hosts["n1:1"].Kill()
	c.Hosts["n2:1"].Kill()
	c.ok(removing(5), nodes[2:]...)
	c.waitFor("four nodes", func() bool { return len(c.metadata(nodes[2:4]...).GetNodes()) == 4 })
	if e := c.askUntilFinal(removing(4), nodes[2:4]...).GetError(); e.GetCode() != api.Code_NO_LIVE_MAJORITY {
		t.Errorf("removing one of the two live voters: %v", e)
	}
	c.ok(removing(1), nodes[2:4]...)
	c.ok(removing(2), nodes[2:4]...)
	c.waitFor("two nodes", func() bool { return len(c.metadata(nodes[2:4]...).GetNodes()) == 2 })
}

func TestMoveToADeadNodeIsCancelled(t *testing.T) {
	for _, replicas := range []int{1, 3} {
		for _, back := range []uint64{0, 1} {
			c, nodes := growing(t, 5, replicas, 3)
			before := homes(c.partition(nodes...))
			c.fill(50, nodes...)
			target := c.join("n4:1", func(cfg *broker.Config) { cfg.CopyRate = 1000 })
			c.ok(moving(1, target), nodes...)
			c.Run(env.Second)
			c.Hosts["n4:1"].Kill()
			c.ok(moving(target, back), nodes...)
			c.awaitHomes(before, nodes...)
			c.ok(removing(target), nodes...)
			c.waitFor("three nodes", func() bool { return len(c.metadata(nodes...).GetNodes()) == 3 })
			c.fill(1, nodes...)
			c.expectFine()
		}
	}
}

// The old replica of a move is deleted only when the new one no longer needs its vote, even after a
// power failure.
func TestPowerFailsRightAfterAMove(t *testing.T) {
	c, nodes := growing(t, 6, 1, 2)
	c.ok(moving(1, 2), nodes...)
	c.World.Run(c.World.Agenda.Now()+10*env.Second, func() bool { return len(c.Nodes["n1:1"].Replicas()) == 1 })
	c.loseUnsynced("n2:1")
	c.awaitHomes([]uint64{2}, nodes...)
	c.fill(1, nodes...)
}

func TestReplicationFactorChanges(t *testing.T) {
	c, nodes := growing(t, 7, 1, 3)
	set := func(factor string) func() *api.Request {
		return func() *api.Request {
			return api.NewRequest(&api.AlterTopicRequest{Topic: topic("t"), Set: []*api.TopicConfig{{Name: "replication.factor", Value: factor}}})
		}
	}
	c.ok(set("3"), nodes...)
	c.awaitHomes([]uint64{1, 2, 3}, nodes...)
	// The preferred leader would stay, but it has just died.
	c.Hosts["n1:1"].Pause()
	c.Run(2 * env.Second)
	c.ok(set("2"), nodes[1:]...)
	c.awaitHomes([]uint64{2, 3}, nodes[1:]...)
	if r := c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, nodes[1:]...); r.GetFetch().GetHighWatermark() != 1 {
		t.Errorf("the partition ends at %d, want 1", r.GetFetch().GetHighWatermark())
	}
}

func TestGroupsTopicGrowsWithTheCluster(t *testing.T) {
	c, _ := growing(t, 8, 1, 1)
	shards := func() []*api.PartitionInfo {
		return c.ok(func() *api.Request {
			return api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}})
		}, "n1:1").GetMetadata().GetTopics()[0].GetPartitions()
	}
	all := func(want ...uint64) func() bool {
		return func() bool {
			return !slices.ContainsFunc(shards(), func(p *api.PartitionInfo) bool { return !slices.Equal(homes(p), want) })
		}
	}
	c.waitFor("one replica of each shard", all(1))
	c.join("n2:1", unchanged)
	if c.Run(3 * env.Second); !all(1)() {
		t.Errorf("on two nodes the shards are %v", shards())
	}
	c.join("n3:1", unchanged)
	c.waitFor("three replicas of each shard", all(1, 2, 3))
}

func (c *cluster) demote(node uint64, undo bool) {
	c.ok(func() *api.Request { return api.NewRequest(&api.DemoteNodeRequest{Node: node, Undo: undo}) }, three...)
}

func (c *cluster) awaitLeads(first, second, third int) {
	c.waitFor("the expected leaders", func() bool { n := c.leads(); return n[1] == first && n[2] == second && n[3] == third })
}

func TestDemotedNodeLeadsOnlyIfItMust(t *testing.T) {
	c := newSpreadingCluster(t, 1, 20)
	c.awaitLeads(2, 2, 2)
	c.demote(1, false)
	c.awaitLeads(0, 3, 3)
	c.waitFor("another leader of the meta group", func() bool { return c.metadata(three...).GetMetaLeader() > 1 })
	c.demote(2, false)
	c.awaitLeads(0, 0, 6)
	c.Hosts["n3:1"].Kill()
	c.waitFor("demoted leaders", func() bool { n := c.leads(); return n[1]+n[2] == 6 })
	c.Start("n3:1", func(*broker.Config) {})
	c.awaitLeads(0, 0, 6)
	c.demote(1, true)
	c.demote(2, true)
	c.awaitLeads(2, 2, 2)
	c.expectFine()
}

// A node fails whenever it leads again. Its wait doubles up to the limit, and a long calm clears its record.
func TestFlappingNodeWaits(t *testing.T) {
	for _, outage := range []env.Time{env.Second, 6 * env.Second} {
		c := newSpreadingCluster(t, 2, 20)
		c.awaitLeads(2, 2, 2)
		expectWait := func(want int) {
			c.Run(2 * env.Second)
			c.Hosts["n3:1"].Kill()
			c.Run(outage)
			c.Start("n3:1", func(*broker.Config) {})
			c.Run(env.Time(max(want-2, 0)) * env.Second)
			if want > 0 && c.leads()[3] > 0 {
				t.Fatalf("the node leads before %d s are over", want)
			}
			if c.Run(6 * env.Second); c.leads()[3] != 2 {
				t.Fatalf("the node does not lead after its wait of %d s", want)
			}
		}
		for _, seconds := range []int{0, 10, 20, 40, 80, 160, 300} {
			expectWait(seconds)
		}
		c.Run(300 * env.Second)
		expectWait(0)
		c.expectFine()
	}
}

// A leader whose own replica moves away must hand over first.
func TestLeavingLeaderAvoidsDemotedNode(t *testing.T) {
	for _, demoted := range []uint64{2, 3} {
		c, _ := growing(t, 1, 3, 4)
		c.elect(1, three...)
		c.demote(demoted, false)
		c.Run(2 * env.Second)
		c.ok(moving(1, 4), three...)
		for range 5000 {
			if c.Run(env.Millisecond); c.Nodes[three[demoted-1]].Inspect()[1].Leads {
				t.Fatalf("node %d leads, although it is demoted", demoted)
			}
		}
		if c.partition(three...).GetLeader() == 1 {
			t.Fatal("the leader has not changed")
		}
		c.expectFine()
	}
}
