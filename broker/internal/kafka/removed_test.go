package kafka

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// Until a removed node learns of its removal, it must not vouch for its old metadata, although the leader of
// the meta group keeps their session alive.
func TestRemovedNodeCountsAsCutOff(t *testing.T) {
	c := &testCluster{Cluster: testcluster.New(t, 1, world.Unwatched{}), t: t}
	for node := range int32(4) {
		c.Start(addressOf(node+1), func(cfg *broker.Config) {
			if cfg.Init, cfg.QuiesceFrom = node == 0, 1; !cfg.Init {
				cfg.Join = []env.Endpoint{addressOf(1)}
			}
		})
		c.Run(2 * env.Second)
	}
	k := c.connect(1, Config{})
	k.createTopics(topicOn("orders", []int32{1, 2, 4}))
	c.Run(10 * env.Second)
	k.reassign(1, 2, 3)
	k.secondsToMove()
	wantText(t, "refused", k.askNode(&api.RemoveNodeRequest{Node: 4}).GetError() != nil, "false")
	c.Run(2 * env.Second)
	if c.Failed[addressOf(4)] == nil && !c.connect(4, Config{}).askNode(&api.MetadataRequest{}).GetMetadata().GetCutOff() {
		t.Error("node 4 has neither stopped nor noticed that it is cut off")
	}
}
