package sim

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/promises"
)

// awaitRest waits until the budgets and queues of all nodes and clients are back at zero. It comes
// before the blackout and the last restart, because a restart clears what has leaked.
func (r *run) awaitRest() {
	if r.BlackBox || r.Plan.Unrestricted || r.Over() {
		return
	}
	r.clients.AwaitRest(func() map[env.Endpoint]promises.Holder {
		nodes := make(map[env.Endpoint]promises.Holder)
		for _, n := range r.cluster.Members() {
			nodes[n.Host.Name] = n.Broker()
		}
		return nodes
	})
	if r.duties == nil {
		return // a run of a user's program does not judge the nodes' duties
	}
	answered := r.duties.AllAnswered()
	if !r.Over() && !answered() {
		r.Until(r.Liveness(), answered) // the judge fails the run when a request's own time is up
	}
}
