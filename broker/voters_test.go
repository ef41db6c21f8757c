package broker_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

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
