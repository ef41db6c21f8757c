package broker_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// shareAdmin has the share group g, which starts at 0 in more partitions than a coordinator asks at once.
type shareAdmin struct {
	*cluster
	partitions []*api.GroupPartition
}

func newShareAdmin(t *testing.T) *shareAdmin {
	a := &shareAdmin{cluster: newGroupCluster(t, 1, 40)}
	id := a.id("t")
	for n := range int32(40) {
		a.partitions = append(a.partitions, &api.GroupPartition{TopicId: id, Partition: n})
	}
	a.ok(a.resetting, three...)
	return a
}

func (a *shareAdmin) resetting() *api.Request {
	q := &api.ResetOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "g", Share: true}
	for _, p := range a.partitions {
		q.Offsets = append(q.Offsets, &api.GroupOffset{Partition: p})
	}
	return api.NewRequest(q)
}

func (a *shareAdmin) joining() *api.Request {
	return api.NewRequest(&api.ConsumerBeatRequest{
		Shard: topic(api.GroupsTopic), Group: "g", Share: true, Member: &api.KafkaMember{Id: "m"},
		Names: &api.ConsumerBeatRequest_Names{Topics: []string{"t"}},
	})
}

func (a *shareAdmin) deleting() *api.Request {
	return api.NewRequest(&api.DeleteGroupRequest{Shard: topic(api.GroupsTopic), Group: "g"})
}

// count returns how many partitions have a share, or do not answer.
func (a *shareAdmin) count() int {
	offsets := a.ok(func() *api.Request {
		return api.NewRequest(&api.FetchOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "g", Share: true, Partitions: a.partitions})
	}, three...).GetFetchOffsets().GetOffsets()
	return len(slices.DeleteFunc(offsets, func(o *api.GroupOffset) bool { return o.Offset < 0 && !o.Unavailable }))
}

// expect sends a request to all nodes, and returns the one that answers with a code.
func (a *shareAdmin) expect(code api.Code, q func() *api.Request) env.Endpoint {
	a.t.Helper()
	i := slices.IndexFunc(three, func(node env.Endpoint) bool { return a.ask(node, q()).GetError().GetCode() == code })
	if i < 0 {
		a.t.Fatalf("no node answers %v", code)
	}
	return three[i]
}

// drop loses the answers of a kind between nodes.
func (a *shareAdmin) drop(lost func(*api.Response) bool) {
	a.Intercept = func(answer *testcluster.Answer) {
		if lost(answer.Response) {
			answer.Response = nil
		}
	}
}

func TestNextCoordinatorFinishesTheDeletionOfShares(t *testing.T) {
	a := newShareAdmin(t)
	var late *api.AlterShareRequest
	a.sent = func(_, _ env.Endpoint, m *api.Message) {
		if q := m.GetRequest().GetAlterShare(); q.GetDelete() {
			late = q
		}
	}
	a.drop(func(r *api.Response) bool { return r.GetAlterShare() != nil })
	coordinator := a.expect(api.Code_TIMED_OUT, a.deleting)
	a.expect(api.Code_COORDINATOR_UNAVAILABLE, a.joining)
	a.Host(coordinator).Kill()
	a.Intercept = nil
	a.Start(coordinator, func(*broker.Config) {})
	a.waitFor("the end of the group", func() bool {
		return a.askUntilFinal(describing, three...).GetError().GetCode() == api.Code_UNKNOWN_GROUP
	})
	if n := a.count(); n != 0 {
		t.Fatalf("%d shares are left", n)
	}

	a.ok(a.resetting, three...)
	a.ok(func() *api.Request { return api.NewRequest(late) }, three...)
	if n := a.count(); n != len(a.partitions) {
		t.Errorf("after a late deletion, the new group has %d shares", n)
	}
}

func TestSilentPartitionLeavesTheShareGroupUsable(t *testing.T) {
	a := newShareAdmin(t)
	a.drop(func(r *api.Response) bool { return r.GetDescribeShares() != nil })
	a.expect(api.Code_COORDINATOR_UNAVAILABLE, a.deleting)
	if told := a.ok(a.joining, three...).GetConsumerBeat(); len(told.GetKeeps()) != len(a.partitions) {
		t.Fatalf("the member is told %v", told)
	}
	a.Intercept = nil
	a.expect(api.Code_GROUP_NOT_EMPTY, a.deleting)
	a.Run(50 * env.Second) // its session ends
	a.ok(a.deleting, three...)
}

func TestDeletedTopicEndsAResetOfShares(t *testing.T) {
	a := newShareAdmin(t)
	a.drop(func(r *api.Response) bool { return r.GetAlterShare() != nil })
	a.expect(api.Code_TIMED_OUT, a.resetting)
	a.ok(func() *api.Request { return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}) }, three...)
	a.ok(a.deleting, three...)
}

// A recovery of the shard leaves such shares.
func TestUnlistedShareKeepsItsProgress(t *testing.T) {
	a := newShareAdmin(t)
	a.fill(1, three...)
	a.ok(a.deleting, three...)
	a.ok(func() *api.Request {
		return api.NewRequest(&api.AlterShareRequest{Topic: topic("t"), Group: "g", Next: 1})
	}, three...)
	all := a.partitions
	a.partitions = all[1:2]
	a.ok(a.resetting, three...)
	a.partitions = all
	a.waitFor("all partitions", func() bool { return len(a.ok(a.joining, three...).GetConsumerBeat().GetKeeps()) == len(all) })
	first := a.ok(func() *api.Request { return api.NewRequest(&api.DescribeSharesRequest{Topic: topic("t")}) }, three...)
	if n := a.count(); n != len(all) || first.GetDescribeShares().GetShares()[0].GetStart() != 1 {
		t.Errorf("there are %d shares, and the first is %v", n, first)
	}
}

// newBlockedQueue adds the partition t/1, which has a record, and no room for a share of the group.
func newBlockedQueue(t *testing.T) (c workQueue, deleteGroup func()) {
	c = newWorkQueue(t, lone)
	c.configure("share.auto.offset.reset", "latest")
	c.Run(50 * env.Second) // the member's session ends
	c.must(&api.AddPartitionsRequest{Topic: topic("t"), Partitions: 2})
	c.must(&api.ProduceRequest{Topic: topic("t"), Partition: 1, Batch: records(t, batch.NoProducer, "first")})
	for i := range share.MaxGroups {
		c.must(&api.AlterShareRequest{Topic: topic("t"), Partition: 1, Group: fmt.Sprint(i)})
	}
	return c, c.join("a")
}

func TestAddedPartitionWaitsAtTheLimitOfShares(t *testing.T) {
	c, _ := newBlockedQueue(t)
	if !c.hasWarned(lone, `group "q" waits to begin an added partition`) {
		t.Error("the operator is not warned")
	}
	c.expect(acquireFor("a", 9), "")
	c.expectRefusal(&api.ResetOffsetsRequest{Shard: topic(api.GroupsTopic), Group: "q", Share: true}, api.Code_GROUPS_FULL)
	c.expectRefusal(&api.DeleteGroupRequest{Shard: topic(api.GroupsTopic), Group: "q"}, api.Code_GROUP_NOT_EMPTY)
	c.must(&api.AlterShareRequest{Topic: topic("t"), Partition: 1, Group: "0", Delete: true})
	added := acquireFor("a", 9)
	added.Sources[0].Partition = 1
	c.expect(added, "0-0:1")
}

func TestGroupAtTheLimitOfSharesCanBeDeleted(t *testing.T) {
	c, deleteGroup := newBlockedQueue(t)
	deleteGroup()
	c.must(&api.AlterShareRequest{Topic: topic("t"), Partition: 1, Group: "0", Delete: true})
	c.Run(10 * env.Second)
	if left := c.must(&api.DescribeSharesRequest{Topic: topic("t"), Partition: 1, Group: "q"}).GetDescribeShares().Shares; len(left) > 0 {
		t.Errorf("the deleted group has %v", left)
	}
}
