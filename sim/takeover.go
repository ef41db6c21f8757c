package sim

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/takeover"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// losePartitions is the last phase of a plan with LostPartitions. The workload's clients and their history
// end here, because a history cannot express the loss of a shard. The other judges go on.
func (r *run) losePartitions() {
	if !r.Plan.LostPartitions || r.BlackBox {
		return
	}
	nodes, level := r.cluster.Members(), api.IntegrityLevel
	if r.Plan.RecoveryShares {
		level = api.ShareLevel
	}
	if len(nodes) != plan.LostPartitionsNodes || r.Oracle.Level(api.MetaGroup) < level {
		r.Fail(InvalidPlan, "lost_partitions needs %d nodes at cluster level %d when the faults have ended", plan.LostPartitionsNodes, level)
		return
	}
	r.drill = takeover.New(r.Run, nodes)
	r.endHistory()
	r.inspectRegularly()
	r.availability.Watch()
	r.drill.Run()
	r.former.topics = len(r.Oracle.Topics())
	if r.Plan.Unrestricted || !r.awaitAgreement("the return of the lost nodes") {
		return
	}
	r.LogEvent("", recording.FinalCheck)
	r.cluster.Blackout()
	if r.awaitAgreement("the blackout") {
		r.Oracle.Ended()
		r.drill.CheckEnd()
	}
}

// recoverUnderLoad is the middle of the fault phase in a plan with RecoveryUnderLoad. The history goes on through it.
func (r *run) recoverUnderLoad() {
	if !r.Plan.RecoveryUnderLoad {
		return
	}
	r.Until(env.Time(plan.LossUnderLoadAt)*env.Millisecond, func() bool { return false })
	// Another fault may have a node down just now.
	if r.Until(r.Liveness(), func() bool { return len(r.cluster.Members()) >= plan.LostPartitionsNodes }); r.Over() {
		return
	}
	nodes := r.cluster.Members()
	if len(nodes) == plan.LostPartitionsNodes && r.Oracle.Level(api.MetaGroup) >= api.IntegrityLevel {
		r.drill = takeover.NewUnderLoad(r.Run, nodes)
	}
	if r.drill == nil {
		r.Fail(InvalidPlan, "recovery_under_load needs %d nodes at cluster level %d, and a topic with three replicas", plan.LostPartitionsNodes, api.IntegrityLevel)
		return
	}
	if !r.Plan.RecoveryBehindCut {
		r.drill.RunUnderLoad()
		return
	}
	var clients []string
	for _, c := range r.clients.All {
		clients = append(clients, string(c.Host.Name))
	}
	r.drill.RunBehindCut(clients)
}

// awaitAgreement waits until the cluster has converged, and compares the states and files of all replicas.
// It reports whether the run goes on.
func (r *run) awaitAgreement(from string) bool {
	if r.Await(r.convergence.Converged) {
		r.cluster.Inspect()
		r.convergence.CompareFiles()
	} else if !r.Over() {
		r.FailUnmet(testbed.Stuck, r.convergence.Explain(), "no progress for %d ms after %s", r.LivenessMillis(), from)
	}
	return !r.Over()
}
