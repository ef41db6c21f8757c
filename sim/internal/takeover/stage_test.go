package takeover

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// A setback after 20 s gives a recovery its 30 s again, and no more.
func TestSetbackRenewsThePatienceOnce(t *testing.T) {
	for takes, late := range map[env.Time]bool{49 * env.Second: false, 51 * env.Second: true} {
		c := testcluster.New(t, 1, world.Unwatched{})
		s := &stage{run: testbed.New(&plan.Plan{Liveness: 30_000}, c.World, c.Oracle), client: &client{}, stepped: func() {}}
		c.World.Agenda.After(20*env.Second, func() { s.struckAt = c.World.Agenda.Now() })
		s.await("end", func() bool { return c.World.Agenda.Now() >= takes })
		if v := s.run.Violation(); (v != nil) != late {
			t.Errorf("after %d s, the violation is %+v", takes/env.Second, v)
		}
	}
}
