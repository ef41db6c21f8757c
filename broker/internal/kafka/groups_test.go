package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
)

// coordinator connects to the coordinator of the group "g", as a node names it.
func (c *testCluster) coordinator(ask int32) *testClient {
	c.t.Helper()
	r := roundTrip[*kmsg.FindCoordinatorResponse](c.connect(ask, Config{}), &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "g"})
	if r.ErrorCode != codeNone {
		c.t.Fatalf("no coordinator: %+v", r)
	}
	return c.connect(r.NodeID, Config{})
}

func joinAs(member string) *kmsg.JoinGroupRequest {
	metadata := kmsg.ConsumerMemberMetadata{Topics: []string{"orders"}}
	return &kmsg.JoinGroupRequest{
		Version: 9, Group: "g", MemberID: member, SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 30_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata.AppendTo(nil)}},
	}
}

// startJoin gets a member id, and joins with it. It does not wait for the answer.
func (k *testClient) startJoin() string {
	id := roundTrip[*kmsg.JoinGroupResponse](k, joinAs("")).MemberID
	k.send(joinAs(id))
	return id
}

func (k *testClient) wantGeneration(generation int32, members int) {
	k.cluster.t.Helper()
	if r := receive[*kmsg.JoinGroupResponse](k); r.Generation != generation || len(r.Members) != members {
		k.cluster.t.Fatalf("%+v, want generation %d and %d members", r, generation, members)
	}
}

func (k *testClient) beat(member string) int16 {
	return roundTrip[*kmsg.HeartbeatResponse](k, &kmsg.HeartbeatRequest{Group: "g", MemberID: member, Generation: 1}).ErrorCode
}

// stableGroup returns the only member of a classic group in its first generation.
func stableGroup(t *testing.T) (c *testCluster, k *testClient, member string) {
	c = newTestCluster(t)
	c.createTopic("orders", 2)
	k = c.coordinator(1)
	member = k.startJoin()
	k.wantGeneration(1, 1)
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "orders", Partitions: []int32{1, 7}}}}
	roundTrip[*kmsg.SyncGroupResponse](k, &kmsg.SyncGroupRequest{
		Group: "g", MemberID: member, Generation: 1,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member, MemberAssignment: assignment.AppendTo(nil)}},
	})
	return c, k, member
}

func TestMembersThatStartTogetherShareAGeneration(t *testing.T) {
	c := newTestCluster(t)
	a, b := c.coordinator(2), c.coordinator(3)
	a.startJoin()
	c.Run(300 * env.Millisecond)
	b.startJoin()
	a.wantGeneration(1, 2)
	b.wantGeneration(1, 0)
}

func TestRebalanceOutlivesItsCoordinator(t *testing.T) {
	c, a, first := stableGroup(t)
	b := c.coordinator(1)
	second := b.startJoin()
	c.Run(env.Second)
	old, other := c.Host(addressOf(a.node)), a.node%3+1
	old.Pause()
	c.Run(4 * env.Second)
	old.Resume()
	if r := receive[*kmsg.JoinGroupResponse](b); r.ErrorCode != codeNotCoordinator {
		t.Fatalf("the former coordinator answers %+v", r)
	}
	old.Kill()
	c.Run(3 * env.Second)
	a, b = c.coordinator(other), c.coordinator(other)
	if code := a.beat(first); code != codeRebalanceInProgress {
		t.Fatalf("the heartbeat gets error %d", code)
	}
	a.send(joinAs(first))
	a.wantGeneration(2, 2)
	b.send(joinAs(second))
	b.wantGeneration(2, 0)
}

// A join waits for a silent member's session timeout, and for a live member's rebalance timeout. Its
// own session does not run out meanwhile.
func TestJoinWaitsForTimeouts(t *testing.T) {
	for _, want := range []int{10, 30} {
		c, a, first := stableGroup(t)
		b, seconds := c.coordinator(1), 0
		for b.startJoin(); len(b.received) == 0 && seconds < 60; seconds++ {
			if c.Run(env.Second); want == 30 {
				a.beat(first)
			}
		}
		b.wantGeneration(2, 1)
		if code := a.beat(first); code != codeUnknownMemberID || seconds < want || seconds > want+2 {
			t.Errorf("error %d after %d s, want %d s", code, seconds, want)
		}
	}
}

func TestRepeatedJoinReplacesTheWaitingOne(t *testing.T) {
	c, a, first := stableGroup(t)
	b, again := c.coordinator(1), c.coordinator(1)
	second := b.startJoin()
	c.Run(env.Second)
	again.send(joinAs(second))
	b.wantGeneration(-1, 0)
	a.send(joinAs(first))
	again.wantGeneration(2, 0)
}

// Commits alone keep a member alive, and our own requests show what it owns and has committed.
func TestOwnClientsSeeAClassicGroup(t *testing.T) {
	c, k, member := stableGroup(t)
	for offset := range int64(4) {
		c.Run(5 * env.Second)
		roundTrip[*kmsg.OffsetCommitResponse](k, &kmsg.OffsetCommitRequest{
			Version: 9, Group: "g", MemberID: member, Generation: 1,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 1, Offset: offset}}}},
		})
	}
	d := k.askNode(&api.DescribeGroupRequest{Shard: groupsRef, Group: "g"}).GetDescribeGroup()
	if len(d.GetMembers()) != 1 || len(d.Members[0].Keeps) != 1 || d.Members[0].Keeps[0].Partition != 1 || d.Offsets[0].Offset != 3 {
		t.Error(d)
	}
}

// consume joins by KIP-848. The function that it returns sends heartbeats for some seconds, and counts
// the member's partitions.
func (k *testClient) consume(pattern string) func() int {
	q := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: "m", RebalanceTimeoutMillis: 30_000, SubscribedTopicRegex: &pattern,
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	owned := 0
	return func() int {
		for range 4 {
			r := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](k, q)
			if r.ErrorCode != codeNone {
				k.cluster.t.Fatalf("error %d: %s", r.ErrorCode, emptyIfNull(r.ErrorMessage))
			}
			q = &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: "m", MemberEpoch: r.MemberEpoch, RebalanceTimeoutMillis: -1}
			if k.cluster.Run(env.Second); r.Assignment == nil {
				continue
			}
			owned = 0
			for _, t := range r.Assignment.Topics {
				q.Topics, owned = append(q.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic(t)), owned+len(t.Partitions)
			}
		}
		return owned
	}
}

func TestPatternMatchesWholeNamesOfNewTopics(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 2)
	partitions := c.coordinator(1).consume("orders|orders-[0-9]")
	before := partitions()
	c.createTopic("orders-1", 3)
	c.createTopic("orders-old", 1)
	if after := partitions(); before != 2 || after != 5 {
		t.Errorf("%d partitions, then %d", before, after)
	}
}

// The client sees all topics in metadata, because it may alter the cluster.
func TestPatternFollowsPermissions(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 2)
	c.createTopic("offers", 3)
	k, denied := c.coordinator(1), "offers"
	k.filter = func(r *api.Response) *api.Response {
		return access.Filter(r, func(n access.Need) bool { return n.Name != denied })
	}
	partitions := k.consume("o.*")
	before := partitions()
	denied = "orders"
	c.Run(30 * env.Second)
	if after := partitions(); before != 2 || after != 3 {
		t.Errorf("%d partitions, then %d", before, after)
	}
}

func TestOwnMemberSharesAGroupWithKIP848(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 2)
	k := c.coordinator(1)
	partitions := k.consume("orders")
	partitions()
	k.askNode(&api.JoinGroupRequest{Shard: groupsRef, Group: "g", SessionMs: 30_000, RebalanceMs: 30_000, Topics: []string{"orders"}})
	left := partitions()
	g := roundTrip[*kmsg.ConsumerGroupDescribeResponse](k, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}).Groups[0]
	if left != 1 || g.State != "Stable" || len(g.Members) != 2 || len(g.Members[1].Assignment.TopicPartitions) != 1 {
		t.Errorf("%d partitions are left in %+v", left, g)
	}
}

func TestBadPatternsAreRefused(t *testing.T) {
	for _, pattern := range []string{"(", "a)|(b", strings.Repeat("a", consumergroup.MaxPattern+1), strings.Repeat(".{1000}", 9)} {
		if _, err := compilePattern(pattern); err == nil {
			t.Errorf("%.20q is accepted", pattern)
		}
	}
}
