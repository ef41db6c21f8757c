package duties

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// Twenty members are silent, and the queue takes one removal at each check. The wrong coordinator skips two checks of three.
func TestLastOfManySilentMembers(t *testing.T) {
	excusetest.Bound(t, excuse.ShortQueue, TimeoutIgnored, func(beyond bool) excusetest.Judged {
		c := testcluster.New(t, 1, world.Unwatched{})
		c.Start("n1:1", func(config *broker.Config) { config.Init = true })
		c.Run(3 * env.Second)
		run := testbed.New(&plan.Plan{Thresholds: plan.Thresholds{"node.Proposals": 1}}, c.World, c.Oracle)
		p := New(run, func(env.Time) bool { return true }).Watch(&cluster.Node{Host: c.Hosts["n1:1"]}, broker.DefaultConfig()).(*process)
		p.broker = c.Nodes["n1:1"]
		r, pace := p.readReplicas()[0], sessionTicks
		if beyond {
			pace *= 3
		}
		for now := ticks(0); now < 20*pace; now += lookEvery {
			p.turn()
			p.holds(r.reign())
			p.holds(r.stays())
			p.noteTimed(r, int(20-now/pace))
			p.expectEnd(r, fact{what: "silent member"}, 1_000, 2*sessionTicks)
		}
		return run
	})
}

// One silent member is never removed. Meanwhile transactions begin and end, so the count keeps falling.
func TestSilentMemberBesideOthersThatComeAndGo(t *testing.T) {
	s := newScene(t)
	s.run.Plan.Thresholds = plan.Thresholds{"node.Proposals": 1}
	r := s.readReplicas()[0]
	s.look(150, func() {
		s.holds(r.reign())
		s.holds(r.stays())
		s.noteTimed(r, 1+int(s.now/lookEvery%2))
		s.expectEnd(r, fact{what: "silent member"}, 1_000, 2*sessionTicks)
	})
	excusetest.Repeated(t, excuse.ShortQueue, TimeoutIgnored, s.run)
}
