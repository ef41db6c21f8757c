package sim

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/takeover"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/world"
)

// losePartitions is the last phase of a plan with LostPartitions. The oracles stop here, because this
// phase has its own judge.
func (r *run) losePartitions() {
	if !r.Plan.LostPartitions || r.BlackBox {
		return
	}
	nodes := r.cluster.Members()
	if len(nodes) != plan.LostPartitionsNodes || r.Oracle.Level(api.MetaGroup) < api.IntegrityLevel {
		r.Fail(InvalidPlan, "lost_partitions needs %d nodes at cluster level %d when the faults have ended", plan.LostPartitionsNodes, api.IntegrityLevel)
		return
	}
	r.watching.Watcher = world.Unwatched{}
	takeover.Run(r.Run, nodes)
}
