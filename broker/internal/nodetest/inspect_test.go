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
	"github.com/reprise-mq/reprise/broker/trace"
)

// coordinated returns the view of the only group, from the node that coordinates it.
func (c *cluster) coordinated() broker.ConsumerGroupView {
	c.t.Helper()
	var all []broker.ConsumerGroupView
	for _, name := range three {
		all = append(all, c.Nodes[name].ConsumerGroups()...)
	}
	if len(all) != 1 {
		c.t.Fatalf("the nodes coordinate %+v, want one group", all)
	}
	return all[0]
}

// A group's coordinator reports the group's state and its lag, as far as the node knows it.
func TestConsumerGroups(t *testing.T) {
	c := newGroupCluster(t, 72, 4)
	want := func(what string, v broker.ConsumerGroupView) {
		t.Helper()
		got := c.coordinated()
		if got.Generation == 0 {
			t.Errorf("%s: it has no generation", what)
		}
		got.Generation = 0
		if v.Group = "g"; got != v {
			t.Errorf("%s: %+v, want %+v", what, got, v)
		}
	}
	a := c.ok(joining("a"), three...).GetMembership()
	c.waitFor("all partitions", func() bool {
		a = c.ok(beating(a), three...).GetMembership()
		return len(a.GetKeeps()) == 4
	})
	want("with one member", broker.ConsumerGroupView{State: broker.GroupStable, Members: 1})
	for range 5 {
		c.ok(func() *api.Request { return produce("t", 0, records(t, batch.NoProducer, "x")) }, three...)
	}
	c.ok(committing(a, 2, a.GetKeeps()[0]), three...)
	// The coordinator's node is a follower of partition t/0, and needs two ticks to learn the
	// partition's latest raft commit index.
	c.Run(2 * broker.DefaultConfig().Tick)
	want("behind", broker.ConsumerGroupView{State: broker.GroupStable, Members: 1, Lag: 3})
	b := c.ok(joining("b"), three...).GetMembership()
	want("with another member", broker.ConsumerGroupView{State: broker.GroupRebalancing, Members: 2, Lag: 3})
	for _, m := range []*api.MembershipResponse{a, b} {
		c.ok(func() *api.Request {
			return api.NewRequest(&api.LeaveGroupRequest{Shard: topic(api.GroupsTopic), Group: "g", Member: m.GetMember()})
		}, three...)
	}
	want("without members", broker.ConsumerGroupView{State: broker.GroupEmpty, Lag: 3})
	// Each partition of this topic has only one replica. The coordinator's node stores one of the
	// three partitions, so it does not know the lag of the other two.
	c.ok(func() *api.Request {
		q := createTopic("u", 3)
		q.GetCreateTopic().ReplicationFactor = 1
		return q
	}, three...)
	for p := range int32(3) {
		c.ok(committing(&api.MembershipResponse{}, 0, &api.GroupPartition{TopicId: c.id("u"), Partition: p}), three...)
	}
	want("of a topic that is elsewhere", broker.ConsumerGroupView{State: broker.GroupEmpty, Lag: 3, Unknown: 2})
	// The partitions of a deleted topic do not count as unknown.
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("u")})
	}, three...)
	c.waitFor("the topic's end", func() bool { return c.coordinated().Unknown == 0 })
	// Deleted records do not count as lag.
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteRecordsRequest{Topic: topic("t"), Before: 4})
	}, three...)
	c.waitFor("the records' end", func() bool { return c.coordinated().Lag != 3 })
	want("below the log start", broker.ConsumerGroupView{State: broker.GroupEmpty, Lag: 1})
	c.expectFine()
}

// The answer to a metadata request has each topic once, even if the request names it several times.
// If the answer would be too large, the client gets an error.
func TestMetadataIsBounded(t *testing.T) {
	const node = "n1:1"
	c := newCluster(t, 73)
	c.Start(node, func(cfg *broker.Config) { cfg.Init, cfg.MaxBatchBytes = true, 64 })
	c.askUntilFinal(func() *api.Request { return createTopic("small", 1) }, node)
	c.askUntilFinal(func() *api.Request { return createTopic("large", 200) }, node)
	ask := func(linearizable bool, topics ...*api.TopicRef) *api.Response {
		t.Helper()
		return c.ask(node, api.NewRequest(&api.MetadataRequest{Topics: topics, Linearizable: linearizable}))
	}
	id := ask(false, topic("small")).GetMetadata().GetTopics()[0].GetId()
	for _, linearizable := range []bool{false, true} {
		r := ask(linearizable, topic("small"), &api.TopicRef{Id: id}, &api.TopicRef{Name: "small", Id: id})
		if got := r.GetMetadata().GetTopics(); len(got) != 1 || got[0].GetName() != "small" {
			t.Errorf("a topic that is named three times is answered %v", r)
		}
		if r := ask(linearizable); r.GetError().GetCode() != api.Code_INVALID_REQUEST || !strings.Contains(r.GetError().GetMessage(), "name some") {
			t.Errorf("too much at once is answered %v", r.GetError())
		}
	}
	c.expectFine()
}

// expectHealth checks for 6 seconds that each of the nodes sees so many leaderless partitions, and
// that together they see so many under-replicated ones.
func (c *cluster) expectHealth(leaderless, underReplicated int, nodes ...env.Endpoint) {
	c.t.Helper()
	for range 120 {
		sum := 0
		for _, name := range nodes {
			v := c.Nodes[name].Cluster()
			if sum += v.UnderReplicated; v.Leaderless != leaderless {
				c.t.Fatalf("%s sees %+v, want %d leaderless", name, v, leaderless)
			}
		}
		if sum != underReplicated {
			c.t.Fatalf("%d partitions are under-replicated, want %d", sum, underReplicated)
		}
		c.Run(50 * env.Millisecond)
	}
}

func (c *cluster) idOfNode(name env.Endpoint) uint64 {
	_, id := c.Nodes[name].Identity()
	return uint64(id)
}

func (c *cluster) createTopicOn(name string, nodes ...env.Endpoint) {
	on := &api.Assignment{}
	for _, node := range nodes {
		on.Nodes = append(on.Nodes, c.idOfNode(node))
	}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: name, Partitions: 1, Assignments: []*api.Assignment{on}})
	}, three...)
}

func TestHealthOfIdlePartitions(t *testing.T) {
	for name, lose := range map[string]func(*cluster){
		"killed":  func(c *cluster) { c.Hosts[three[2]].Kill() },
		"cut off": func(c *cluster) { c.cut(three[2], three[:2]...) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newIdleCluster(t, 1)
			replicated := c.Nodes[three[0]].Cluster().Partitions
			c.createTopicOn("single", three[2])
			c.createTopicOn("pair", three[1:]...)
			c.Run(20 * env.Second)
			c.expectHealth(0, 0, three...)

			lose(c)
			c.Run(20 * env.Second)
			c.expectHealth(2, replicated, three[:2]...)
			members := slices.Concat(c.Nodes[three[0]].Cluster().Members, c.Nodes[three[1]].Cluster().Members)
			isWrong := func(m broker.MemberView) bool { return m.Down != (uint64(m.Node) == c.idOfNode(three[2])) }
			if len(members) != 3 || slices.ContainsFunc(members, isWrong) {
				t.Errorf("the members are %v", members)
			}

			c.Hosts[three[1]].Kill()
			c.Run(20 * env.Second)
			c.expectHealth(replicated+2, 0, three[0])

			c.Start(three[1], func(*broker.Config) {})
			c.Run(30 * env.Second)
			c.expectHealth(2, replicated, three[:2]...)
		})
	}
}

func TestUnderReplicatedWhileAReplicaCopies(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.restartBehind(300, 32<<10)
	c.Run(5 * env.Second)
	c.expectHealth(0, 1, catchUpNodes...)
	c.Run(60 * env.Second)
	c.expectHealth(0, 0, catchUpNodes...)
}

func TestUnderReplicatedBelowTheFactor(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.setConfig("replication.factor", "3")
	c.mustSucceed(func() *api.Request { return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: 3}) })
	c.Run(10 * env.Second)
	c.expectHealth(0, 1, catchUpNodes...)
	c.setConfig("replication.factor", "3")
	c.Run(10 * env.Second)
	c.expectHealth(0, 0, catchUpNodes...)
}

func TestEveryNodeKnowsWhichReplicaIsBehind(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	expect := func(behind bool) {
		t.Helper()
		for _, node := range catchUpNodes {
			for _, r := range c.partition(node).GetReplicas() {
				if r.GetBehind() != (behind && r.GetNode() == c.idOfNode("n3:1")) {
					t.Errorf("%s says %v", node, r)
				}
			}
		}
	}
	expect(false)
	c.restartBehind(300, 32<<10)
	c.Run(6 * env.Second)
	expect(true)
	c.Run(60 * env.Second)
	expect(false)
}

// A topic's counters outlive its replica on a node, and end with the topic.
func TestTrafficOfATopic(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.Run(5 * env.Second)
	c.createTopicOn("t", three[0])
	node, data := c.Nodes[three[0]], records(t, batch.NoProducer, "value")
	c.ok(func() *api.Request { return produce("t", 0, slices.Clone(data)) }, three...)
	for range 2 {
		c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, three...)
	}
	if size := node.Topics()[0].DiskBytes; size < int64(len(data)) || size >= node.DiskBytes() {
		t.Errorf("a batch of %d bytes takes %d of the node's %d", len(data), size, node.DiskBytes())
	}

	c.ok(func() *api.Request { return api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: 1, To: 2}) }, three...)
	c.Run(10 * env.Second)
	want := []broker.TopicView{{Topic: "t", ProducedBytes: uint64(len(data)), FetchedBytes: 2 * uint64(len(data))}}
	if got := node.Topics(); !slices.Equal(got, want) {
		t.Errorf("after a move: %+v, want %+v", got, want)
	}

	c.ok(func() *api.Request { return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}) }, three...)
	c.Run(env.Second)
	if got := node.Topics(); len(got) > 0 {
		t.Errorf("after the deletion: %+v", got)
	}
}

// says returns the details of a node's trace events with the given name, oldest first. The since
// argument is the number of the node's earlier events to skip.
func (c *cluster) says(node env.Endpoint, name string, since int) (details []string) {
	for _, e := range c.Told[node][since:] {
		if e.Name == name {
			details = append(details, e.Detail)
		}
	}
	return details
}

// expectOneEvent checks that the node has reported exactly one event with the given name.
func (c *cluster) expectOneEvent(node env.Endpoint, name string, since int, want string) {
	c.t.Helper()
	if got := c.says(node, name, since); len(got) != 1 || !strings.Contains(got[0], want) {
		c.t.Errorf("%s says of %q: %q; want one with %q", node, name, got, want)
	}
}

// In an outage, a node reports once which nodes it has lost and that there is no majority. Later it
// reports once that the nodes are back.
func TestNoticesOfAnOutage(t *testing.T) {
	c := newCluster(t, 81, three...)
	c.waitFor("three voters", func() bool {
		voters := 0
		for _, n := range c.metadata(three...).GetNodes() {
			if n.GetMetaVoter() {
				voters++
			}
		}
		return voters == 3
	})
	c.ok(func() *api.Request { return createTopic("t", 12) }, three...)
	c.Run(30 * env.Second)
	quiet := len(c.Told[three[0]])
	c.Run(60 * env.Second)
	if more := c.Told[three[0]][quiet:]; len(more) > 0 {
		t.Errorf("while all is well it says %+v", more)
	}
	first := three[0]
	third := c.nodeAt(three[2], three...)
	c.Hosts[three[2]].Kill()
	c.Run(10 * env.Second)
	c.expectOneEvent(first, "node lost", quiet, fmt.Sprintf("node %d at %s", third, three[2]))
	if got := c.says(first, "the meta group has no majority", quiet); len(got) > 0 {
		t.Errorf("two of three nodes are no majority: %q", got)
	}
	second := len(c.Told[first])
	c.Hosts[three[1]].Kill()
	c.Run(60 * env.Second)
	c.expectOneEvent(first, "node lost", second, string(three[1]))
	c.expectOneEvent(first, "the meta group has no majority", second, "does not hear the nodes 2, 3")
	c.expectOneEvent(first, "partitions have no majority", second, "12 of the 12 with a replica here: t/0 t/1 t/2 t/3 t/4 and 7 more")
	back := len(c.Told[first])
	c.Start(three[1], func(*broker.Config) {})
	c.Start(three[2], func(*broker.Config) {})
	c.Run(30 * env.Second)
	if got := c.says(first, "node back", back); len(got) != 2 {
		t.Errorf("two nodes are back, and it says %q", got)
	}
	c.expectOneEvent(first, "the meta group has a majority again", back, "leads it")
	c.expectOneEvent(first, "all partitions have a majority again", back, "all 12")
	if got := c.says(first, "leadership of partitions changed", 0); len(got) == 0 || len(got) > 12 {
		t.Errorf("of leadership it says %q", got)
	}
	c.expectFine()
}

// A node is killed and restarted 40 times. Each other node may log at most 20 "node lost" and "node
// back" events. The test also checks that a "became leader" event names its partition.
func TestNoticesAreFew(t *testing.T) {
	c := newCluster(t, 82, three...)
	c.ok(func() *api.Request { return createTopic("t", 3) }, three...)
	c.Run(10 * env.Second)
	const times = 40
	for range times {
		c.Hosts[three[2]].Kill()
		c.Run(5 * env.Second)
		c.Start(three[2], func(*broker.Config) {})
		c.Run(5 * env.Second)
	}
	told := 0
	for _, node := range three[:2] {
		n := len(c.says(node, "node lost", 0)) + len(c.says(node, "node back", 0))
		if told += n; n > times/2 {
			t.Errorf("%s tells %d times of a node that went %d times", node, n, times)
		}
	}
	if told == 0 {
		t.Error("nobody tells of a node that comes and goes")
	}
	c.Run(120 * env.Second)
	for _, node := range three[:2] {
		lost, back := c.says(node, "node lost", 0), c.says(node, "node back", 0)
		if len(lost) != len(back) {
			t.Errorf("the node is back, and %s says %q and %q", node, lost, back)
		}
	}
	named := func(e trace.Event) bool { return e.Name == "became leader" && strings.HasPrefix(e.Partition, "t/") }
	found := false
	for _, node := range three {
		for _, e := range c.Told[node] {
			found = found || named(e)
		}
	}
	if !found {
		t.Error("no leader of a partition is told by name")
	}
	c.expectFine()
}
