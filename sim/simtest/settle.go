package simtest

import (
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

const (
	// quietTime is longer than the default session, after which a killed member's partitions move.
	quietTime   = 15 * env.Second
	settleLimit = 2 * time.Minute
)

// Settle brings the run to rest, so that the body can check its results. It lets all faults run their
// course, and ends those without a length. Then it waits until the cluster has recovered, and no record
// has been produced, fetched or committed for 15 s. No fault can follow.
//
// If the program is still busy two minutes after the faults, Settle logs that and returns. For a program
// that never rests, or that pauses for longer than 15 s, use Stop, Wait or Await as well.
func (c *Cluster) Settle() {
	for !c.holds(func(r *run) bool { return r.World.Agenda.Now() > r.faults.until }) {
		c.Sleep(pollEvery)
	}
	c.do(func(r *run) {
		r.faults.heal()
		r.busyAt = r.World.Agenda.Now()
	})
	var terms api.Term
	rests := func(r *run) bool {
		// A new coordinator restarts the sessions of killed members.
		if now := r.coordinatorTerms(); now != terms {
			terms, r.busyAt = now, r.World.Agenda.Now()
		}
		return r.World.Agenda.Now()-r.busyAt >= quietTime && r.Recovered()
	}
	for end := time.Now().Add(settleLimit); !c.holds(rests); c.Sleep(pollEvery) {
		if time.Now().After(end) {
			c.Logf("Settle returns, although the run has not come to rest within %v", settleLimit)
			return
		}
	}
}

// coordinatorTerms returns a sum that rises whenever a consumer group gets a new coordinator.
func (r *run) coordinatorTerms() (sum api.Term) {
	if t := r.Oracle.Meta().TopicByName(api.GroupsTopic); t != nil {
		for _, p := range t.Partitions {
			_, term, _ := r.Oracle.Leader(p.Group)
			sum += term
		}
	}
	return sum
}
