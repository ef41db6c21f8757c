package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// stallMetaLeader stalls a sync of the meta group's leader, and lets the given number of ticks pass.
// The stall ends then.
func (c *cluster) stallMetaLeader(name env.Endpoint, ticks int) {
	length := env.Time(ticks) * broker.DefaultConfig().Tick
	c.Hosts[name].Disk.Stall(c.World.Agenda.Now() + length)
	c.post(name, api.NewRequest(&api.InitProducerRequest{}))
	c.Run(length)
}

// After each check of its quorum, raft takes all followers for inactive until the next heartbeat. The
// two timers repeat together every 30 ticks, and a stall begins at each of these ticks.
func TestStalledLeaderHandsOver(t *testing.T) {
	cfg := broker.DefaultConfig()
	for tick := range env.Time(30) {
		c := newCluster(t, 1, three...)
		c.prepareTopic(three...)
		c.electInMeta("n1:1")
		c.Run(tick * cfg.Tick)
		c.stallMetaLeader("n1:1", cfg.StallTicks*3/2)
		if !c.leadsMeta("n2:1") && !c.leadsMeta("n3:1") {
			t.Errorf("a stall from tick %d on: no other node has taken over", tick)
		}
	}
}

// A long stall makes a coordinator step down. A sole voter keeps its term, so no election follows.
func TestSoleCoordinatorLeadsAgainAfterAStall(t *testing.T) {
	c := newCluster(t, 1, lone)
	c.prepareTopic(lone)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}})
	}, lone)
	c.askUntilFinal(describing, lone) // waits until the coordinator leads
	c.stallMetaLeader(lone, 3*broker.DefaultConfig().StallTicks)
	if len(c.says(lone, "journal sync stalled, group frozen", 0)) == 0 {
		t.Fatal("no group was frozen: the test shows nothing")
	}
	c.Run(env.Second)
	member := c.ok(joining("a"), lone).GetMembership()
	c.waitFor("assigned partition", func() bool {
		member = c.ok(beating(member), lone).GetMembership()
		return len(member.GetKeeps()) == 1
	})
	c.expectFine()
}
