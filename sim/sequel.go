package sim

import (
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// former is what a run keeps of the cluster that has lost its majority.
type former struct {
	// logs are its committed logs. The history up to the disaster must agree with them.
	logs []checker.Log
	// topics is how many of Oracle.Topics are its topics.
	topics int
}

// recoverCluster follows a plan.LostMajority. It makes a new cluster of the survivors, and judges what
// that has kept.
func (r *run) recoverCluster() {
	d := r.nemesis.Disaster
	if d == nil {
		return
	}
	struck := r.Now()
	r.nemesis.Devastate()
	r.endHistory()
	d.Recover(r.producers)
	if r.former.topics = len(r.Oracle.Topics()); r.Over() {
		return
	}
	r.inspectRegularly()
	if d.Reopen(); !r.Over() {
		r.playSequel(r.Plan.Sequel(struck, r.Now()))
	}
}

// endHistory is called when the world has halted. It keeps the logs that the history so far must agree with.
func (r *run) endHistory() {
	if r.StopAt > 0 {
		r.stopAt(r.ReadyAt() + r.asked.Until) // all scheduled events are gone
	}
	if facts := r.logs(); facts != nil {
		r.former.logs = facts.Logs
	}
}

// playSequel runs the rest of the phase with faults, with new clients. They start when enough nodes
// have joined for their topic.
func (r *run) playSequel(p *plan.Plan) {
	earlier, started := r.nemesis, false
	r.Former, r.Plan = r.Plan, p
	r.setUpClients(r.clients.Admin)
	r.clients.StartAdmin()
	r.clients.Add()
	r.nemesis.Resume(earlier)
	r.noteRetention()
	r.availability.Watch()
	r.clients.Admin.CreateTopic(func() {
		started = true
		r.World.Agenda.After(0, r.clients.Start)
	})
	r.Until(r.At(p.Safety)-r.World.Agenda.Now(), func() bool { return false })
	if started {
		return
	}
	r.EndFaults() // as in endFaults, but the clients must not start before their topic exists
	r.nemesis.Heal()
	r.cluster.Heal()
	r.LogEvent("", recording.Healed)
	if !r.Until(r.Liveness(), func() bool { return r.clients.All[0].Host.Up() }) {
		r.FailUnmet(testbed.Stuck, r.missing(), "the recovered cluster has not created a topic %d ms after the heal", p.Liveness)
	}
}

// readInherited judges the topics that a recovered cluster has from the former one, once more.
func (r *run) readInherited() {
	if d := r.nemesis.Disaster; d != nil {
		if !r.Counts.FinalRead { // the checker cannot ask for it, because the former cluster's topics have none
			r.Fail(testbed.Stuck, "the final reads have not reached the end of the recovered cluster's new topics")
		}
		d.CheckEnd()
	}
}
