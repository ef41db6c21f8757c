package nodetest

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Eager nodes form a cluster, elect the leaders of a new topic, and do that again after a restart, all without a tick.
func TestEagerNodesNeedNoTicks(t *testing.T) {
	const partitions = 6
	names := []env.Endpoint{"n1:1", "n2:1", "n3:1"}
	for seed := range uint64(20) {
		c := newCluster(t, seed)
		start := func(name env.Endpoint) {
			c.Start(name, func(cfg *broker.Config) {
				cfg.Eager = true
				cfg.Tick = 600 * env.Second
				cfg.CopyRate = 0
				cfg.Init = name == names[0]
				if !cfg.Init {
					cfg.Join = names[:1]
				}
			})
		}
		// expectLed waits for leaders of groups with so many voters.
		expectLed := func(groups, voters int) {
			t.Helper()
			led := func() (n int) {
				for _, node := range c.Nodes {
					n += len(slices.DeleteFunc(node.Inspect(), func(g broker.GroupView) bool {
						settled := len(g.Conf.GetVoters()) == voters && len(g.Conf.GetVotersOutgoing()) == 0
						return !g.Leads || !settled
					}))
				}
				return n
			}
			c.Run(3 * env.Second)
			if got := led(); got != groups {
				t.Fatalf("seed %d: %d groups with %d voters have a leader, want %d", seed, got, voters, groups)
			}
		}

		start(names[0])
		expectLed(1, 1)
		start(names[1])
		start(names[2])
		expectLed(1, 3)

		if r := c.ask(names[0], createTopic("t", partitions)); r == nil || r.GetError() != nil {
			t.Fatalf("seed %d: the topic is answered with %v", seed, r)
		}
		expectLed(1+partitions, 3)

		for _, name := range names {
			c.Hosts[name].Kill()
		}
		for _, name := range names {
			start(name)
		}
		expectLed(1+partitions, 3)
		c.expectFine()
	}
}

// Two consumers that start together share their first generation, which begins long before production's would.
func TestEagerGroupGathersBriefly(t *testing.T) {
	const name = "n1:1"
	c := newCluster(t, 1)
	c.Start(name, func(cfg *broker.Config) {
		cfg.Eager = true
		cfg.Init = true
	})
	c.ok(func() *api.Request {
		return api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}})
	}, name)
	c.Run(env.Second)

	var joins []*api.Request
	for _, id := range []string{"first", "second"} {
		q := api.NewRequest(&api.ClassicJoinRequest{
			Shard:        topic(api.GroupsTopic),
			Group:        "g",
			Member:       &api.KafkaMember{Id: id},
			Admission:    api.ClassicJoinRequest_NEW,
			SessionMs:    45_000,
			RebalanceMs:  45_000,
			ProtocolType: "consumer",
			Protocols:    []*api.NamedBytes{{Name: "range"}},
		})
		c.post(name, q)
		joins = append(joins, q)
		c.Run(10 * env.Millisecond)
	}
	c.Run(100 * env.Millisecond)
	for _, q := range joins {
		if r := c.client.answers[q.Id]; r.GetClassicJoin().GetGeneration() != 1 {
			t.Errorf("the join of %s is answered with %v", q.GetClassicJoin().GetMember().GetId(), r)
		}
	}
	c.expectFine()
}
