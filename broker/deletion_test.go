package broker_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

// A deleted topic leaves no file. A new topic of the same name has none of the old records, even
// after all nodes have lost power.
func TestTopicDeletedAndMadeAgain(t *testing.T) {
	c := newCluster(t, 12, three...)
	c.prepareTopic(three...)
	c.fill(20, three...)
	first := c.metadata(three...).GetTopics()[0].GetId()
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")})
	}, three...)
	for _, name := range three {
		c.waitFor("end of the files", func() bool { return len(c.segments(name, 1)) == 0 })
		c.waitFor("end of the folder", func() bool { return !slices.Contains(c.Hosts[name].Disk.Folders(), "groups/1/") })
	}
	c.ok(func() *api.Request { return createTopic("t", 1) }, three...)
	c.fill(1, three...)
	for _, name := range three {
		c.Hosts[name].Crash(disk.Crash{Lose: 100})
	}
	for _, name := range three {
		c.Start(name, func(*broker.Config) {})
	}
	again := c.metadata(three...).GetTopics()
	if len(again) != 1 || again[0].GetId() == first {
		t.Fatalf("after the power failure there is %v; the first had id %d", again, first)
	}
	r := c.ok(func() *api.Request { return fetching(fetch("t", 0)) }, three...)
	if r.GetFetch().GetHighWatermark() != 1 {
		t.Errorf("the new topic ends at %d, want 1", r.GetFetch().GetHighWatermark())
	}
	old := fetch("t", 0)
	old.Topic = &api.TopicRef{Id: first}
	if r := c.askUntilFinal(func() *api.Request { return fetching(old) }, three...); r.GetError().GetCode() != api.Code_UNKNOWN_TOPIC_OR_PARTITION {
		t.Errorf("the old topic's id is answered %v", r)
	}
	c.expectFine()
}

// The journal keeps a mark for each deleted raft group, so that a restart does not recreate the
// group. These marks must not pile up: after 100 topics are created and deleted, each node has
// fewer than 100.
func TestMarksAreForgotten(t *testing.T) {
	c := newCluster(t, 16, three...)
	c.prepareTopic(three...)
	const topics = 100 // more than Limits.Tombstones
	for range topics {
		c.ok(func() *api.Request { return createTopic("u", 1) }, three...)
		c.ok(func() *api.Request {
			return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("u")})
		}, three...)
	}
	c.Run(5 * env.Second)
	for _, name := range three {
		if marks := len(c.Nodes[name].Groups()) - 2; marks >= topics {
			t.Errorf("%s still has the marks of %d groups", name, marks)
		}
	}
	c.expectFine()
}

// Deleting a topic with many partitions does not block a node, because the node removes only a few
// replicas per tick. No removal syncs the folder of all groups, which takes time for each group.
func TestLargeTopicEndsBitByBit(t *testing.T) {
	partitions := 4*broker.MaxRemovals + 1
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request { return createTopic("t", int32(partitions)) }, lone)
	c.Run(env.Second)
	n := c.Nodes[lone]
	last, most, syncs := n.Open(), 0, 0
	c.called = func(op disk.Operation) {
		if op.Kind == disk.Sync && op.Name == "groups/" {
			syncs++
		}
	}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")})
	}, lone)
	most = last - n.Open()
	for range 2 * partitions / broker.MaxRemovals {
		last = n.Open()
		c.Run(broker.DefaultConfig().Tick)
		most = max(most, last-n.Open())
	}
	c.Run(env.Second)
	left := 0
	for group := range uint64(partitions) {
		left += len(c.segments(lone, group+1))
	}
	if n.Open() != 1 || left != 0 || most > broker.MaxRemovals {
		t.Errorf("%d groups and %d files are left, and %d ended in a tick", n.Open(), left, most)
	}
	if folders := c.Hosts[lone].Disk.Folders(); syncs > 0 || slices.Contains(folders, "groups/1/") {
		t.Errorf("groups/ was synced %d times, and the folders are %v", syncs, folders)
	}
	c.expectFine()
}
