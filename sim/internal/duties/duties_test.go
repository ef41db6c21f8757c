package duties

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// A pause begins and ends between two looks. The next look must know of it, and the one after that judges again.
func TestPauseBetweenLooksBreaksTheCalm(t *testing.T) {
	c := testcluster.New(t, 1, world.Unwatched{})
	c.Start("n1:1", func(config *broker.Config) { config.Init = true })
	const resumed = 2500 * env.Millisecond
	calmSince := func(at env.Time) bool { return c.World.Agenda.Now() < resumed || at >= resumed }
	p := New(testbed.New(&plan.Plan{}, c.World, c.Oracle), calmSince).Watch(&cluster.Node{Host: c.Hosts["n1:1"]}, broker.DefaultConfig()).(*process)
	var calm []bool
	for range 4 {
		c.Run(env.Second)
		p.broker, p.now = c.Nodes["n1:1"], p.now+lookEvery
		p.Flushed()
		calm = append(calm, p.calm())
	}
	if want := []bool{true, true, false, true}; !slices.Equal(calm, want) {
		t.Errorf("the looks find calm: %v, want %v", calm, want)
	}
}
