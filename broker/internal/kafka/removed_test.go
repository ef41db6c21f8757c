package kafka

import (
	"errors"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// A removed node hears of no new leaders. So it must stop soon, although the leader of the meta group keeps
// their session alive.
func TestRemovedNodeStopsDespiteItsSession(t *testing.T) {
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
	if err := c.Failed[addressOf(4)]; !errors.Is(err, broker.ErrRemoved) {
		t.Errorf("node 4 has the error %v, want %v", err, broker.ErrRemoved)
	}
}
