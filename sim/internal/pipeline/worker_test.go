package pipeline

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

func TestRecoveryFencesOnlyTheSessionsThatItMeets(t *testing.T) {
	excusetest.Bound(t, excuse.Recovered, FalseFence, func(beyond bool) excusetest.Judged {
		c := testcluster.New(t, 1, world.Unwatched{})
		c.Start("n1:1", func(cfg *broker.Config) { cfg.Init = true })
		c.Run(3 * env.Second)
		run := testbed.New(&plan.Plan{}, c.World, c.Oracle)
		w := &worker{process: process{Pipeline: &Pipeline{run: run, opens: map[string]int{"": 1}}}}
		if excusetest.RecoverPartition(t, c, "n1:1"); beyond {
			w.openedAt = c.World.Agenda.Now()
		}
		w.failed(Outcome{Code: api.Code_PRODUCER_FENCED, Fatal: true})
		return run
	})
}
