package verify

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// The names of the promises. A demand for Linearizable is one for all.
const (
	Intact       = "intact"
	Durable      = "durable"
	Unique       = "unique"
	Ordered      = "ordered"
	Committed    = "committed"
	Atomic       = "atomic"
	Queued       = "queued"
	Counted      = "counted"
	Linearizable = "linearizable"
)

// Promise is a property of a cluster.
type Promise struct {
	Name string `json:"name"`
	Says string `json:"says"`
	// Cause names the settings that usually break it.
	Cause string `json:"cause"`

	needs     Workload
	anomalies []checker.Name
}

// The first promise also has the anomalies that no other lists.
var promises = []Promise{{
	Name: Intact, Says: "readers get only records that were written, unchanged",
	Cause: "no setting; suspect the broker, its disk or a proxy",
}, {
	Name: Durable, Says: "an acknowledged record stays, at its offset",
	Cause: "acks=1, unclean.leader.election.enable=true, min.insync.replicas=1, a short retention, or a power failure without log.flush.interval.messages=1",
	anomalies: []checker.Name{
		checker.LostWrite, checker.Unseen, checker.InconsistentOffsets, checker.Moved, checker.PollSkip, checker.IntPollSkip,
		checker.UnexplainedLogStart,
	},
}, {
	Name: Unique, Says: "a record is stored once",
	Cause:     "enable.idempotence=false: a producer retries after a timeout or NOT_LEADER, which can follow an append",
	anomalies: []checker.Name{checker.Duplicate},
}, {
	Name: Ordered, Says: "a record follows those that were acknowledged before it was sent",
	Cause: "offsets that are used again after a loss, as with acks=1 or unclean.leader.election.enable=true",
	anomalies: []checker.Name{
		checker.Swapped, checker.MisorderedSend, checker.NonmonotonicSend, checker.FutureEnd, checker.NonmonotonicPoll, checker.IntNonmonotonicPoll,
	},
}, {
	Name: Committed, Says: "a group keeps its offsets, skips nothing, and fences former owners", needs: Groups,
	Cause: "a low offsets.topic.replication.factor, or unclean.leader.election.enable=true",
	anomalies: []checker.Name{
		checker.ZombieCommit, checker.CommitAhead, checker.CommitRegress, checker.CommitPhantom, checker.StartBehind, checker.StartAhead,
		checker.Unprocessed, checker.NotOwner, checker.TwoOwners,
	},
}, {
	Name: Atomic, Says: "a transaction ends, and is read whole or not at all", needs: Transactions,
	Cause:     "a loss of records, as with unclean.leader.election.enable=true; transaction.version below 2; or a low transaction.state.log.min.isr",
	anomalies: []checker.Name{checker.G1a, checker.G1c, checker.PrecommittedRead, checker.TornTransaction, checker.Stuck},
}, {
	Name: Queued, Says: "a share group delivers each record to one consumer at a time, until it is settled", needs: Shares,
	Cause:     "a low share.coordinator.state.topic.replication.factor, or unclean.leader.election.enable=true",
	anomalies: []checker.Name{checker.Redelivered, checker.TwoHolders, checker.Unsettled},
}, {
	Name: Counted, Says: "deliveries stay within their limit, and come from the current leader", needs: Shares,
	Cause:     "no setting: a leader in Kafka does not replicate a delivery before it answers",
	anomalies: []checker.Name{checker.OverDelivered, checker.StaleDelivery},
}, {
	Name: Linearizable, Says: "the end of a log includes all that was acknowledged before",
	Cause: "no setting: in Kafka a new or former leader may show an old end, and markers follow their commit",
	anomalies: []checker.Name{
		checker.StaleRead, checker.EndOffsetRegress, checker.LogStartRegress, checker.OffsetGap, checker.Nonlinearizable,
		checker.UncommittedRead, // Kafka takes the high watermark of an answer before it reads the records
	},
}}

// PromiseNames lists the promises.
func PromiseNames() (names []string) {
	for _, p := range promises {
		names = append(names, p.Name)
	}
	return names
}

// PromiseOf returns the promise that an anomaly breaks.
func PromiseOf(a *checker.Anomaly) Promise {
	name := a.Name
	if name == checker.Duplicate && a.Txn != 0 { // two outputs for one input
		name = checker.TornTransaction
	}
	return promises[max(slices.IndexFunc(promises, func(p Promise) bool { return slices.Contains(p.anomalies, name) }), 0)]
}

// Judgement is what became of a promise.
type Judgement struct {
	Promise
	// Waived says why the settings do not make the promise, or is "".
	Waived string `json:"waived,omitempty"`
	// Broken counts the anomalies that fail the run, and Allowed those that were waived.
	Broken  int `json:"broken"`
	Allowed int `json:"allowed"`

	// topic is the one for which the promise is waived, or "" for all.
	topic string
}

func (r *Run) promises() (all []Judgement) {
	for _, p := range promises {
		j, demanded := Judgement{Promise: p}, slices.Contains(r.config.Demands, p.Name)
		if !demanded && !slices.Contains(r.config.Demands, Linearizable) {
			j.Waived, j.topic = r.waiver(p.Name)
		}
		if p.needs == "" || r.runs(p.needs) || demanded {
			all = append(all, j)
		}
	}
	return all
}

// waiver returns the setting by which Kafka does not make a promise. No setting loses records while all is well.
func (r *Run) waiver(promise string) (why, topic string) {
	const unclean = "unclean.leader.election.enable"
	troubled := r.disturbed.Load()
	switch {
	case promise == Intact:
	case promise == Linearizable, troubled && promise == Counted:
		return "Kafka does not promise it", ""
	case troubled && r.settings[unclean] == "true":
		return unclean + "=true", ""
	case troubled && r.log.leaderAck && (promise == Durable || promise == Ordered):
		return "acks=1", r.log.name
	case promise == Unique && (r.queue != nil && r.queue.plain || r.jobs != nil && r.jobs.plain):
		return "enable.idempotence=false", ""
	case promise == Unique && r.log.plain:
		return "enable.idempotence=false", r.log.name
	}
	return "", ""
}

// allowUnpromised puts the waivers into the history, so that a later check has the same verdict.
func (r *Run) allowUnpromised(all []Judgement) {
	// In Kafka's protocol any replica may answer a fetch, so no cluster promises that an empty answer is current.
	r.Note(histories.Note{Op: histories.Allowed, Name: string(checker.StaleRead)})
	for _, j := range all {
		for _, name := range j.anomalies {
			if j.Waived != "" {
				r.Note(histories.Note{Op: histories.Allowed, Name: string(name), Topic: j.topic})
			}
		}
	}
}

// judgePromises counts the anomalies of each promise, and weakens the verdict if one was not put to the test.
func (r *Run) judgePromises(result *Result) {
	report := &result.Report
	for i := range result.Promises {
		j := &result.Promises[i]
		j.Broken, j.Allowed = j.count(report.Anomalies), j.count(report.Allowed)
		if j.needs != "" && !r.runs(j.needs) {
			result.Weaken(fmt.Sprintf("the promise %s is demanded, but the workload %s did not run", j.Name, j.needs))
		}
	}
	if !slices.ContainsFunc(r.log.partitions, func(p *partition) bool { return p.acknowledged.Load() > 0 }) {
		result.Weaken("no record of the load was acknowledged")
	}
	for _, group := range r.groups {
		if !hasCommitted(result.History, group) {
			result.Weaken(fmt.Sprintf("the group %s committed no offset", group))
		}
	}
	if r.runs(Transactions) && report.Counts.Committed == 0 {
		result.Weaken("no transaction committed")
	}
}

// hasCommitted reports whether a commit of a group was acknowledged. The report also counts those in doubt.
func hasCommitted(h *histories.History, group string) bool {
	asked := make(map[histories.Process]bool)
	return slices.ContainsFunc(h.Events, func(e histories.Event) bool {
		if e.Kind == histories.Invoke {
			asked[e.Process] = e.Op == histories.Commit && e.Call.Group == group
		}
		return e.Kind == histories.Ok && asked[e.Process]
	})
}

func (p *Promise) count(anomalies []checker.Anomaly) (n int) {
	for i := range anomalies {
		if PromiseOf(&anomalies[i]).Name == p.Name {
			n += 1 + anomalies[i].More
		}
	}
	return n
}
