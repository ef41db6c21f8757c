package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
)

// Every ten ticks raft forgets which followers are active, until they answer the next heartbeat.
func TestShutdownHandsOverAtAnyTick(t *testing.T) {
	for ticks := range env.Time(30) {
		c := newCluster(t, 13, three...)
		c.prepareTopic(three...)
		c.elect(1, three...)
		c.Run((5 + ticks) * broker.DefaultConfig().Tick)
		node := c.Nodes["n1:1"]
		c.Hosts["n1:1"].Do(func(env.Process) { node.Shutdown() })
		c.World.Run(c.World.Agenda.Now()+2*env.Second, node.Done)
		for _, view := range node.Inspect() {
			if view.Leads {
				t.Errorf("after %d ticks: the node exits as the leader of group %d", ticks, view.Group)
			}
		}
	}
}
