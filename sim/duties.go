package sim

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/duties"
)

// watchDuties gives each broker its judge. That relies on the oracle's logs, which need not be those of the
// nodes once majorities are lost at will.
func (r *run) watchDuties() {
	if r.Plan.Unrestricted || r.BlackBox {
		return
	}
	j := duties.New(r.Run, func(since env.Time) bool { return r.availability.CalmSince(since) && !r.Plan.Overload.Used() })
	r.duties = j
	r.cluster.Watch, r.RackRead, r.MetaApplied = j.Watch, j.RackRead, j.MetaApplied
}
