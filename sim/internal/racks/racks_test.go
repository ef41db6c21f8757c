package racks

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// The meta group is silent after the loss of a rack. A crash explains that, and a new setting does not.
func TestSecondFault(t *testing.T) {
	excusetest.Bound(t, excuse.SecondFault, Stopped, func(beyond bool) excusetest.Judged {
		c := testcluster.New(t, 1, world.Unwatched{})
		c.Start("n1:1", func(config *broker.Config) { config.Init = true })
		c.Run(env.Second)
		j, second := New(testbed.New(&plan.Plan{}, c.World, c.Oracle), &cluster.Cluster{}, nil), plan.Crash
		if beyond {
			second = plan.ClusterConfig
		}
		j.Fired(&plan.Fault{Kind: plan.RackLoss})
		j.Fired(&plan.Fault{Kind: second})
		j.checkAnswers([]api.GroupID{api.MetaGroup}, nil, 1)
		return j.run
	})
}
