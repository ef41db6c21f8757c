package sim

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/duties"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Failures that a run can have after all faults have ended, besides testbed.Stuck.
const (
	// DamageLeft: a file of a node was still damaged when the time for recovery was over.
	DamageLeft oracle.Name = "damage-left"
	// FalseAlarm: a node still reports a lost majority after the cluster has recovered.
	FalseAlarm oracle.Name = "false-alarm"
	// Unbalanced: some time after the recovery, a partition was not led by its preferred leader, or
	// some nodes were the preferred leader of more partitions than others.
	Unbalanced oracle.Name = "unbalanced"
	// Restless: a leader changed in a cluster that had recovered and was balanced, or a group did not come to rest.
	Restless oracle.Name = duties.Restless
)

// heal ends every fault and waits until the cluster has recovered.
func (r *run) heal() {
	r.endFaults()
	r.awaitRecovery("the heal")
	if !r.Over() && r.nemesis.FinishRebalance() && !r.Over() {
		r.awaitRecovery("the rebalance")
	}
}

func (r *run) endFaults() {
	if r.Healed() {
		return
	}
	r.EndFaults()
	r.nemesis.Heal()
	r.cluster.Heal()
	r.clients.Heal()
	r.LogEvent("", recording.Healed)
}

// measure returns the positions in the backlogs of nodes and clients.
func (r *run) measure() testbed.Positions {
	p := testbed.Positions{}
	r.convergence.Measure(p)
	r.clients.Measure(p)
	return p
}

// awaitRecovery waits until the cluster has recovered and all clients are done. If they stop making
// progress, the run fails.
func (r *run) awaitRecovery(from string) {
	began := r.World.Agenda.Now()
	recovered := r.Await(func() bool { return r.clients.Answered() && r.convergence.Converged() })
	switch {
	case r.Plan.Unrestricted:
		r.clients.GiveUp() // without a majority, the pending operations may never finish
	case !recovered:
		name := testbed.Stuck
		if r.convergence.Damage().Exists() {
			name = DamageLeft
		}
		r.FailUnmet(name, r.missing(), "no progress for %d ms after %s", r.LivenessMillis(), from)
	default:
		took := (r.World.Agenda.Now() - began) / env.Millisecond
		r.Counts.HealMillis = max(r.Counts.HealMillis, int64(took))
		r.LogEvent("", "all is well again %d ms after %s", took, from)
		for _, n := range r.cluster.Members() {
			n.Host.Disk.ForgetRepaired()
		}
	}
}

// awaitDemotions waits until the demoted nodes lead only what no other node can.
func (r *run) awaitDemotions() {
	done := func() bool { return !r.convergence.LedByDemoted().Exists() }
	if !r.Plan.Unrestricted && r.Counts.Faults[string(plan.Demote)] > 0 && !r.Until(r.Liveness(), done) && !r.Over() {
		why := r.convergence.LedByDemoted()
		r.FailAbout(Unbalanced, why.About, "%d ms after all was well: %s", r.LivenessMillis(), why.Text)
	}
}

// quietTime is the time for which a recovered cluster must not change leaders.
const quietTime = 8 * env.Second

// awaitBalance waits until leadership is balanced, and then checks that no leader changes for a
// while. It runs only in workloads in which nodes join and leave, and replicas move. If disks differ for good,
// leaders follow the disks and not the balance, which package availability judges.
func (r *run) awaitBalance() {
	if !r.Plan.Workload.Moves() || r.Plan.Unrestricted || r.cluster.DisksDiffer() {
		return
	}
	r.Until(testbed.AdminTimeout, func() bool { return !r.nemesis.Commanding() })
	probation := env.Time(plan.ProbationTicks*r.Plan.Config.TickMillis) * env.Millisecond
	for restless := true; restless && !r.Over(); {
		if !r.Until(probation+r.Liveness(), func() bool { return r.convergence.Converged() && !r.convergence.Unbalanced().Exists() }) {
			r.failUnbalanced()
			return
		}
		r.LogEvent("", "leaders are balanced")
		elections, failures := r.Counts.Marks[testbed.BecameLeader], r.Counts.Marks[testbed.NodeStopped]
		restless = r.Until(quietTime, func() bool { return r.Counts.Marks[testbed.BecameLeader] != elections })
		// A write that failed while faults were active can still stop a node now, because the next
		// sync of the file reports the error. An election after such a stop is expected, so the
		// loop starts over.
		if restless && r.Counts.Marks[testbed.NodeStopped] == failures {
			r.FailAbout(Restless, oracle.About(oracle.Votes).On(r.elected).In(r.election.Group),
				"%s leads group %d after an election in term %d, although all faults had ended and the leaders were balanced. %s",
				r.elected, r.election.Group, r.election.Term, r.convergence.Leaders())
		}
	}
}

// failUnbalanced fails the run because leadership is not balanced in time. If it is balanced, the
// cluster has fallen back into a state from which it does not recover.
func (r *run) failUnbalanced() {
	if why := r.convergence.Unbalanced(); why.Exists() {
		r.FailAbout(Unbalanced, why.About, "%d ms after all was well: %s. %s", r.LivenessMillis(), why.Text, r.convergence.Leaders())
	} else {
		r.FailUnmet(testbed.Stuck, r.missing(), "%d ms after all was well", r.LivenessMillis())
	}
}

// alarmLimit is how long after the recovery a node's "no majority" alarm may stay raised. It is
// generous because nodes rate-limit their notices, which can delay the one that clears the alarm.
const alarmLimit = 60 * env.Second

// awaitAlarmsEnd waits until no node reports a lost majority.
func (r *run) awaitAlarmsEnd() {
	if r.Plan.Unrestricted || r.BlackBox {
		return
	}
	if !r.Until(alarmLimit, func() bool { return r.alarmedNode() == nil }) && !r.Over() {
		n := r.alarmedNode()
		r.FailAbout(FalseAlarm, oracle.About().On(n.Host.Name),
			"all has been well for %d s, and %s still says: %q", alarmLimit/env.Second, n.Host.Name, n.Alarms())
	}
	r.awaitRest()
}

// alarmedNode returns a node that reports a lost majority, nil if there is none.
func (r *run) alarmedNode() *cluster.Node {
	for _, n := range r.cluster.Members() {
		if len(n.Alarms()) > 0 {
			return n
		}
	}
	return nil
}

// blackout cuts the power of all nodes at the same time. All unsynced writes are lost, but
// acknowledged records must survive.
func (r *run) blackout() {
	if !r.Plan.Blackout {
		return
	}
	r.LogEvent("", recording.FinalCheck)
	r.cluster.Blackout()
	r.awaitRecovery("the blackout")
}

// endRetention ends all retention, so that no record is deleted during the final reads.
func (r *run) endRetention() {
	if len(r.Plan.RetainingTopics()) == 0 || r.Plan.Unrestricted {
		return
	}
	done := false
	r.clients.Admin.EndRetention(func() { done = true })
	if !r.Await(func() bool { return done && r.convergence.Converged() }) {
		r.FailUnmet(testbed.Stuck, r.missing(), "no progress for %d ms after the request to turn retention off", r.LivenessMillis())
	}
}

// readAll reads every partition from its log start to its end. At the same time, every client looks
// for the leader of each partition again.
func (r *run) readAll() {
	if r.Plan.Unrestricted && r.clients.Pipeline.Missing().Exists() {
		r.Recorder.Note(r.Now(), histories.Note{Op: histories.OpenTransactions})
	}
	reads := r.clients.StartFinalReads()
	switch done := r.Until(r.Liveness(), reads.Done); {
	case done:
		r.Counts.FinalRead = reads.Complete
	case r.Plan.Unrestricted:
	case reads.Missing().Exists():
		r.FailUnmet(testbed.Stuck, r.convergence.Cause().WithSymptom(reads.Missing()), "%d ms after the heal", r.LivenessMillis())
	default:
		r.FailUnmet(testbed.Stuck, r.missing(), "the final reads are not done %d ms after the heal", r.LivenessMillis())
	}
}

// shareQuota is the phase of a plan with a Crowd.
func (r *run) shareQuota() {
	if r.Plan.Crowd > 0 && !r.BlackBox && !r.Plan.Unrestricted {
		r.nemesis.RunCrowd()
	}
}

// lastRestart restarts every node at the end of the run, to check what is on disk. All replicas of
// a raft group must have equal files, and the state that each node loads must match the oracle's
// own copy of the committed logs.
func (r *run) lastRestart() {
	if r.BlackBox || r.Plan.Unrestricted {
		return
	}
	r.LogEvent("", recording.FinalCheck)
	r.cluster.Restart()
	r.awaitRecovery("the last restart")
	r.Oracle.Ended()
	r.nemesis.CheckPermissions()
	r.cluster.Inspect()
	r.convergence.CompareFiles()
}
