package broker_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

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
