package backups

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

func TestRestoreMeetsAnotherCluster(t *testing.T) {
	excusetest.Bound(t, excuse.OtherCluster, WrongRestore, func(beyond bool) excusetest.Judged {
		c := testcluster.New(t, 1, world.Unwatched{})
		c.Start("n1:1", func(config *broker.Config) { config.Init = true })
		c.Run(env.Second)
		r := &restore{run: testbed.New(&plan.Plan{}, c.World, c.Oracle)}
		r.run.MetOtherCluster[r.run.ClientHost(testbed.AdminHost).Name] = c.World.Agenda.Now()
		if c.Run(testbed.AdminTimeout + testbed.OtherClusterLingers); beyond {
			c.Run(env.Millisecond)
		}
		r.succeeded(core.Result{Err: api.Errorf(api.Code_WRONG_CLUSTER, "of another cluster")})
		return r.run
	})
}
