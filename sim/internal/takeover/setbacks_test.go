package takeover

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/disaster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

func TestPlanNamesTheNodesThatDidNotAnswer(t *testing.T) {
	const absent = 4
	c := testcluster.New(t, 1, world.Unwatched{})
	run := testbed.New(&plan.Plan{}, c.World, c.Oracle)
	checkCensus(run, nil, absent)
	checkCensus(run, &api.RecoveryPlan{Node: 3, Lost: []uint64{1, 2, absent}}, absent)
	if v := run.Violation(); v != nil {
		t.Fatalf("no plan, or one that gives the node up: %+v", v)
	}
	checkCensus(run, &api.RecoveryPlan{Node: 3, Lost: []uint64{1, 2}}, absent)
	if v := run.Violation(); v == nil || v.Name != disaster.FalsePreview {
		t.Errorf("a plan that passes over the node: %+v", v)
	}
}
