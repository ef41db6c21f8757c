package availability

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// A partition is on the first three of five nodes. The second restarts, and some time later the partition's leader and
// the last two nodes are down. The partition has a majority then, and the meta group has none.
func TestRestartedVoterNeedsWitnesses(t *testing.T) {
	excusetest.Bound(t, excuse.NoWitnesses, Leaderless, func(beyond bool) excusetest.Judged {
		c := testcluster.New(t, 1, world.Unwatched{})
		j := New(testbed.New(&plan.Plan{}, c.World, c.Oracle), nil, nil)
		names := []env.Endpoint{"n1:1", "n2:1", "n3:1", "n4:1", "n5:1"}
		for i, name := range names {
			c.Start(name, func(cfg *broker.Config) { cfg.Init, cfg.Join = i == 0, names[:min(i, 1)] })
			c.Run(2 * env.Second)
			j.health.nodes = append(j.health.nodes, machine{name: name, condition: healthy, good: 0b11111, open: 0b11111, heard: 0b11111})
		}
		c.StartClient(func(p world.Place) env.Process {
			return core.New(core.Config{Bootstrap: names}, p.Clock, p.Network, p.Random)
		}).Do(func(p env.Process) {
			q := &api.CreateTopicRequest{Name: "t", Partitions: 1, Assignments: []*api.Assignment{{Nodes: []uint64{1, 2, 3}}}}
			p.(*core.Client).CreateTopic(q, 0, func(core.Result) {})
		})
		c.Run(5 * env.Second)
		for _, name := range names {
			c.Oracle.CompareState(name, c.Nodes[name].Inspect())
		}
		look := func(span env.Time) {
			j.health.cliques = cliques(j.health.nodes)
			j.health.changed = j.now()
			for end := j.now() + span; j.now() < end; c.Run(lookEvery) {
				j.lookForWitnesses()
				j.judgeGroup(c.Oracle.Meta().TopicByName("t").Partitions[0].Group)
			}
		}

		look(2 * env.Second)
		j.health.nodes[1].life++
		look(witnessTime - lookEvery)
		if beyond {
			look(lookEvery)
		}
		for _, node := range []int{0, 3, 4} {
			j.health.nodes[node].condition = down
		}
		look(5 * env.Second)
		return j.run
	})
}
