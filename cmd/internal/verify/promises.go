package verify

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// The names of the promises. A demand for Linearizable is one for all.
const (
	Intact       = checker.PromiseIntact
	Durable      = checker.PromiseDurable
	Unique       = checker.PromiseUnique
	Ordered      = checker.PromiseOrdered
	Committed    = checker.PromiseCommitted
	Exclusive    = checker.PromiseExclusive
	Compacted    = checker.PromiseCompacted
	Searchable   = checker.PromiseSearchable
	Fenced       = checker.PromiseFenced
	Atomic       = checker.PromiseAtomic
	Queued       = checker.PromiseQueued
	Counted      = checker.PromiseCounted
	Linearizable = checker.PromiseLinearizable
)

// Promise is one of the checker's promises, with what verify knows about it.
type Promise struct {
	checker.Promise
	// Cause names the settings that usually break it.
	Cause string `json:"cause"`

	// needs has the workloads of which one must run to test the promise. It is empty if Log tests the promise.
	// The promise is the purpose of the first.
	needs []Workload
}

const unclean = "unclean.leader.election.enable"

// details has a row for each of checker.Promises.
var details = map[string]Promise{
	Intact: {Cause: "no setting; suspect the broker, its disk or a proxy"},
	Durable: {
		Cause: "acks=1, " + unclean + "=true, min.insync.replicas=1, a short retention, " +
			"or a power failure without log.flush.interval.messages=1",
	},
	Unique: {
		Cause: "enable.idempotence=false: a producer retries after a timeout or NOT_LEADER, which can follow an append",
	},
	Ordered: {Cause: "offsets that are used again after a loss, as with acks=1 or " + unclean + "=true"},
	Committed: {
		needs: []Workload{Groups, KIP848},
		Cause: "a low offsets.topic.replication.factor, or " + unclean + "=true",
	},
	Exclusive: {
		needs: []Workload{KIP848},
		Cause: "a coordinator that has lost its state, as with " + unclean + "=true; or else the broker or a proxy",
	},
	Compacted: {
		needs: []Workload{Compaction},
		Cause: "a delete.retention.ms below the time that a replica was away, a loss of records, or the log cleaner",
	},
	Searchable: {
		needs: []Workload{Times},
		Cause: "no setting; suspect the broker's time index, and how it searches inside a batch. " +
			"Before 3.8, Kafka may give a batch's last offset for the highest timestamp (KAFKA-16310)",
	},
	Fenced: {
		needs: []Workload{Groups, Transactions, KIP848},
		Cause: "a coordinator that has lost its state, as with " + unclean + "=true; or else the broker or a proxy",
	},
	Atomic: {
		needs: []Workload{Transactions},
		Cause: "a loss of records, as with " + unclean + "=true; transaction.version below 2; " +
			"or a low transaction.state.log.min.isr",
	},
	Queued: {
		needs: []Workload{Shares},
		Cause: "a low share.coordinator.state.topic.replication.factor, or " + unclean + "=true",
	},
	Counted: {
		needs: []Workload{Shares},
		Cause: "no setting: a leader in Kafka does not replicate a delivery before it answers",
	},
	Linearizable: {
		Cause: "a new or former leader, markers that follow their commit, or acks=1; otherwise the broker or a proxy",
	},
}

func detailed(p checker.Promise) Promise {
	known := details[p.Name]
	known.Promise = p
	return known
}

// PromiseNames lists the promises.
func PromiseNames() (names []string) {
	for _, p := range checker.Promises() {
		names = append(names, p.Name)
	}
	return names
}

// PromiseOf returns the promise that an anomaly breaks.
func PromiseOf(a *checker.Anomaly) Promise {
	p := detailed(checker.PromiseOf(a))
	if a.Name == checker.Stuck {
		p.Cause = "a hanging transaction, whose marker never came; kafka-transactions.sh can find it (find-hanging) " +
			"and abort it, and then consumers get the records behind it"
	}
	return p
}

// Occasion records that the cluster has answered a request with which it could have broken a promise. It is for
// what the operations of a history do not show. The report prints what after a count: "batches sent again".
func (r *Recording) Occasion(promise, what string) {
	r.Note(histories.Note{Op: histories.Occasion, Name: promise, Target: what})
}

// Judgement is what became of a promise.
type Judgement struct {
	Promise
	// Waived says why the settings do not make the promise, or is "".
	Waived string `json:"waived,omitempty"`
	checker.Standing

	// topic is the one for which the promise is waived, or "" for all.
	topic string
}

// includedIn has the promises that a demand for another one includes. Fenced and Exclusive were parts of Committed.
// A waiver of Durable would also allow the lost writes that break Compacted.
var includedIn = map[string]string{Fenced: Committed, Exclusive: Committed, Durable: Compacted}

func (r *Run) promises() (all []Judgement) {
	for _, p := range checker.Promises() {
		j, demanded := Judgement{Promise: detailed(p)}, slices.Contains(r.config.Demands, p.Name)
		included := slices.Contains(r.config.Demands, includedIn[p.Name])
		if !demanded && !included && !slices.Contains(r.config.Demands, Linearizable) {
			j.Waived, j.topic = r.waiver(p.Name)
		}
		if r.canTest(j.Promise) || demanded {
			all = append(all, j)
		}
	}
	return all
}

func (r *Run) canTest(p Promise) bool {
	return len(p.needs) == 0 || slices.ContainsFunc(p.needs, r.runs)
}

// waiver returns the setting by which Kafka does not make a promise. No setting loses records while all is well.
func (r *Run) waiver(promise string) (why, topic string) {
	troubled := r.disturbed.Load()
	switch {
	case promise == Intact:
	case promise == Linearizable && !(troubled && r.electsUncleanly()):
		return "Kafka may show an old end near an election, before a commit's markers, and with acks=1", ""
	case troubled && promise == Counted:
		return "Kafka does not promise it", ""
	case troubled && r.electsUncleanly():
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
		for _, name := range j.Anomalies {
			switch {
			case j.Waived == "":
			case name == checker.EndOffsetRegress:
				r.allowOldEnds()
			default:
				r.Note(histories.Note{Op: histories.Allowed, Name: string(name), Topic: j.topic})
			}
		}
	}
}

// allowOldEnds excuses an old end only where Kafka has one. Where it may have lost records, that is anywhere.
func (r *Run) allowOldEnds() {
	troubled := r.disturbed.Load()
	everywhere := histories.Note{Op: histories.Allowed, Name: string(checker.EndOffsetRegress)}
	inLog := everywhere
	inLog.Topic = r.log.name
	if !troubled || !r.electsUncleanly() {
		everywhere.Target = checker.Transient
	}
	r.Note(everywhere)
	if !r.log.leaderAck {
		return
	}
	if !troubled {
		inLog.Target = checker.Unreplicated
	}
	r.Note(inLog)
}

// judgePromises takes the results of the promises from the report, and weakens the verdict if a workload made no
// progress, or a demanded promise was not put to the test.
func (r *Run) judgePromises(result *Result) {
	report := &result.Report
	result.takeStandings()
	for i := range result.Promises {
		j := &result.Promises[i]
		first := slices.IndexFunc(report.Anomalies, func(a checker.Anomaly) bool { return PromiseOf(&a).Name == j.Name })
		if first >= 0 {
			j.Cause = PromiseOf(&report.Anomalies[first]).Cause
		}
		switch {
		case !r.canTest(j.Promise):
			result.lack(fmt.Sprintf("the promise %s is demanded, but the workload %s did not run", j.Name, j.needs[0]))
		case j.Occasions == 0 && slices.Contains(r.config.Demands, j.Name):
			result.lack(fmt.Sprintf("the promise %s is demanded, but had no occasion to break", j.Name))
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

// takeStandings copies the result of each promise from the report. A malformed history has none.
func (r *Result) takeStandings() {
	for i := range r.Promises {
		j := &r.Promises[i]
		j.Standing = checker.Standing{State: checker.Untested}
		for _, p := range r.Report.Promises {
			if p.Name == j.Name {
				j.Standing = p.Standing
			}
		}
		if j.Waived != "" && j.State != checker.Broken {
			j.State = checker.NotPromised
		}
	}
}

// RequireTested weakens the verdict if a workload that the user has named has tested none of its promises.
func (r *Result) RequireTested(w Workload) {
	var untested []string
	for _, j := range r.Promises {
		if len(j.needs) == 0 || j.needs[0] != w {
			continue
		}
		if j.Occasions > 0 {
			return
		}
		untested = append(untested, j.Name)
	}
	if len(untested) > 0 {
		names := strings.Join(untested, " or ")
		r.lack(fmt.Sprintf("the workload %s is asked for, but gave %s no occasion to break", w, names))
	}
}

// lack weakens the verdict for a test that did not happen. Unlike Weaken, it casts no doubt on the other promises.
func (r *Result) lack(reason string) {
	r.Report.Reasons = append(r.Report.Reasons, reason)
	if r.Report.Verdict == checker.Pass {
		r.Report.Verdict = checker.Weak
	}
}

// describeSettings returns the settings on which the promises depend, in Kafka's words.
func (r *Run) describeSettings() map[string]string {
	all := map[string]string{
		"acks":               "all",
		"enable.idempotence": fmt.Sprint(!r.log.plain),
		"partitions":         fmt.Sprint(len(r.log.partitions)),
		"replication.factor": fmt.Sprint(r.log.replicas.Load()),
		"rate":               fmt.Sprint(r.config.Rate),
		"record-bytes":       fmt.Sprint(r.config.RecordBytes),
	}
	if r.log.leaderAck {
		all["acks"] = "1"
	}
	maps.Copy(all, r.config.TopicConfigs)
	for _, name := range []string{"min.insync.replicas", unclean} {
		if value, known := r.settings[name]; known {
			all[name] = value
		}
	}
	workloads := []string{string(Log)}
	for _, w := range r.config.Workloads {
		if !slices.Contains(workloads, string(w)) {
			workloads = append(workloads, string(w))
		}
	}
	all["workloads"] = strings.Join(workloads, ",")
	return all
}
