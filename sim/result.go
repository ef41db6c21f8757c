package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/clients"
	"github.com/reprise-mq/reprise/sim/internal/backups"
	"github.com/reprise-mq/reprise/sim/internal/quotas"
	"github.com/reprise-mq/reprise/sim/nemesis"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// Result is the verdict on a run, with its reasons.
type Result struct {
	Seed    uint64          `json:"seed"`
	Verdict checker.Verdict `json:"verdict"`
	// Violation is the oracle's finding, nil if there is none.
	Violation *oracle.Violation `json:"violation,omitempty"`
	// Reasons explain an inconclusive verdict (checker.Weak or checker.Unknown).
	Reasons []string `json:"reasons,omitempty"`
	// Missed has the indexes in Plan.Faults of the faults that did not fire, if the plan is Strict.
	Missed []int `json:"missed,omitempty"`
	// Trace is the digest of everything that happened.
	Trace string `json:"trace"`
	// Received is a digest of only the messages and answers that nodes and clients received, with
	// their times; "" unless requested. A fault that does not change this digest had no effect.
	Received      string         `json:"received,omitempty"`
	VirtualMillis int64          `json:"virtual_ms"`
	Counts        testbed.Counts `json:"counts"`
	Report        checker.Report `json:"report"`
	// Concerned is the record that the violation is about, nil if there is none.
	Concerned *Concerned `json:"concerned,omitempty"`

	History *histories.History `json:"-"`
	Events  []testbed.Event    `json:"-"`
	// LeaderChanges are the notes in History at which another node than before became a partition's leader.
	LeaderChanges []histories.Index `json:"-"`
	// Recording is nil unless requested.
	Recording *recording.Recording `json:"-"`
	// Nodes says what each node was doing at the end. It is set only with Options.Until.
	Nodes []NodeState `json:"-"`
}

// conclude derives the verdict from the findings of oracles and checker.
func (r *run) conclude() *Result {
	r.Counts.Events = r.World.Agenda.Taken()
	r.Counts.Checked = r.Oracle.Stats()
	r.Counts.LettersUntested = r.Counts.DeadLetters == 0 && r.Plan.DeadLetterTopics() != nil
	r.Counts.ReadyMillis = int64(r.ReadyAt() / env.Millisecond)
	result := &Result{
		Seed: r.Plan.Seed, Trace: r.World.Digest.String(), Counts: r.Counts,
		VirtualMillis: int64(r.World.Agenda.Now() / env.Millisecond),
		History:       &r.Recorded, Events: r.Events(), Received: r.Received(),
		Recording:     r.Recording.End(r.ReadyAt(), r.GroupNames()),
		LeaderChanges: r.leaderChanges,
	}
	r.countAdminOperations()
	logs := r.logs()
	result.Violation = r.Violation()
	result.Concerned = r.recordOf(result.Violation)
	result.Report = checker.Check(&r.Recorded, logs, r.options())
	result.Verdict, result.Reasons = result.Report.Verdict, result.Report.Reasons
	if missed := r.missedFaults(); len(missed) > 0 && result.Verdict == checker.Pass {
		result.Verdict, result.Reasons = checker.Weak, missed
	}
	r.reportMissed(result)
	switch {
	case result.Violation != nil:
		result.Verdict, result.Reasons = checker.Fail, nil
	case r.Stopped():
		result.Verdict, result.Reasons = checker.Unknown, []string{"the run was stopped before its end"}
	}
	return result
}

// topicName implements recording.TopicNames.
func (r *run) topicName(id api.TopicID) string {
	for _, t := range r.Oracle.Topics() {
		if t.ID == id {
			return r.RecordedTopic(t.Name, t.Nth)
		}
	}
	return ""
}

// reportMissed adds the faults of a strict plan that did not fire to a result, which is then no pass.
func (r *run) reportMissed(result *Result) {
	if !r.Plan.Strict {
		return
	}
	for i, f := range r.Plan.Faults {
		if why := r.nemesis.WhyMissed(i); why != "" {
			result.Missed = append(result.Missed, i)
			result.Reasons = append(result.Reasons, fmt.Sprintf("faults[%d], %s at %d ms, did not fire: %s", i, f.Kind, f.At, why))
		}
	}
	if len(result.Missed) > 0 && result.Verdict == checker.Pass {
		result.Verdict = checker.Weak
	}
}

// InvalidPlan: Run was given a plan that plan.Plan.Check refuses, and ran nothing.
const InvalidPlan oracle.Name = "invalid-plan"

// PropertyBroken: a property of a user's test does not hold; see package proptest. Run never reports it.
const PropertyBroken oracle.Name = "property"

// refusal is the result of an invalid plan.
func refusal(seed uint64, why error) *Result {
	return &Result{
		Seed: seed, Verdict: checker.Fail, Violation: &oracle.Violation{Name: InvalidPlan, Message: why.Error()},
		History: &histories.History{}, Recording: &recording.Recording{},
	}
}

// missedFaults names the faults of the plan's scenario that never fired.
func (r *run) missedFaults() (missed []string) {
	s := r.Plan.Scenario
	if s == nil {
		return nil
	}
	for _, kind := range s.Kinds {
		if r.Counts.Faults[string(kind)] == 0 {
			missed = append(missed, fmt.Sprintf("scenario %s: no fault %s fired", s.Name, kind))
		}
	}
	return missed
}

// Concerned is the record that a violation is about, as clients see it.
type Concerned struct {
	Key checker.Key `json:"partition"`
	histories.Record
}

// recordOf returns the record that a violation is about, or nil if there is none.
func (r *run) recordOf(v *oracle.Violation) *Concerned {
	if v == nil || v.Record == nil || r.program != nil {
		return nil
	}
	for _, t := range r.Oracle.Topics() {
		if i := slices.Index(t.Groups, v.Record.Group); i >= 0 {
			first := readBatch(v.Record.Offset, v.Record.Batch)[0]
			return &Concerned{checker.Key{Topic: r.RecordedTopic(t.Name, t.Nth), Partition: api.Partition(i)}, first}
		}
	}
	return nil
}

// countAdminOperations adds the clients' successful administrative operations to the fault counts,
// so that summaries and "reprise-sim audit" show how often they happened.
func (r *run) countAdminOperations() {
	names := map[histories.Op]string{
		histories.CreateTopic: "create-topic", histories.DeleteTopic: "delete-topic", histories.DeleteRecords: "delete-records",
	}
	for i := range r.Recorded.Events {
		e := &r.Recorded.Events[i]
		if name := names[e.Op]; name != "" && e.Kind == histories.Ok {
			r.Counts.Faults[name]++
		}
	}
}

// options returns the checker's options. To pass, a run normally needs a minimum number of
// operations, faults and leader changes. Plans marked Small are exempt, and so are those
// whose faults may damage a majority of the nodes, and those that have lost their majority.
func (r *run) options() checker.Options {
	var o checker.Options
	// Retention and the deletions in a pipeline do not wait for readers, and an unrestricted run has
	// no logs that stand in for them.
	o.Thresholds.AllowUnjudged = r.Plan.Unrestricted && (len(r.Plan.RetainingTopics()) > 0 || r.Plan.Pipeline.Used())
	if r.Plan.Small || r.Plan.Unrestricted || r.Plan.LyingDisks || r.Former != nil {
		return o
	}
	o.Thresholds = checker.Standard()
	t, scale := &o.Thresholds, r.Plan.Scale
	t.Operations, t.Acknowledged, t.LeaderChanges = scale(t.Operations), scale(t.Acknowledged), scale(t.LeaderChanges)
	if r.Plan.DiskDelay() > 0 { // each operation waits for a sync or two
		t.Operations /= 4
		t.Acknowledged /= 4
	}
	if r.Plan.Pipeline.Used() { // a transaction takes many rounds, and waits for each fault of a participant
		t.Operations, t.Acknowledged = t.Operations/8, t.Acknowledged/8
		return o // the plan has too few faults to be sure of any kind
	}
	if r.Plan.Nodes == 1 {
		t.Cuts = scale(t.Cuts) // in a short plan, the only node may be down during each of the few cuts
	}
	if r.Plan.Scenario != nil {
		return o // missedFaults checks whether the scenario happened
	}
	o.Run = &checker.Run{
		ProcessFaults: r.Plan.Families.Process, NetworkFaults: r.Plan.Families.Network,
		LeaderChanges: r.Counts.Checked.Suffixes, LossyCrashes: r.Counts.LossyCrashes, Cuts: r.Counts.Cuts,
	}
	if r.Plan.Fragile() {
		o.Thresholds.LeaderChanges = 0 // with one or two voters, no leader is elected while the old one is away
	}
	return o
}

// logs returns the oracle's copy of every partition's records, for the checker to compare with the
// history. It returns nil if the run has failed already, is judged only by what clients saw, or may
// have damaged a majority of the nodes.
func (r *run) logs() *checker.Facts {
	if r.program != nil {
		return r.program.Logs()
	}
	if r.Violation() != nil || r.BlackBox || r.Plan.Unrestricted {
		return nil
	}
	f := &checker.Facts{Logs: r.former.logs}
	for _, t := range r.Oracle.Topics()[r.former.topics:] {
		if strings.HasPrefix(t.Name, backups.TopicPrefix) || strings.HasPrefix(t.Name, nemesis.DroppedPrefix) || t.Name == quotas.CrowdName && r.Plan.Crowd > 0 {
			continue
		}
		if t.Name == plan.SchemasTopic {
			continue // its records are in the history only as the registry's operations
		}
		if r.TakesLetters(t.Name) {
			continue // nodes have written its records, and package shares judges them
		}
		var logs [][]histories.Record
		for _, group := range t.Groups {
			var records []histories.Record
			add := func(base api.Offset, data []byte) { records = append(records, readBatch(base, data)...) }
			r.Oracle.Batches(group, add)
			r.Oracle.Unwritten(group, add)
			logs = append(logs, records)
		}
		if t.Name == clients.RoamingTopic {
			r.clients.JudgeRoaming(logs)
			continue
		}
		for i, records := range logs {
			f.Logs = append(f.Logs, checker.Log{Topic: r.RecordedTopic(t.Name, t.Nth), Partition: api.Partition(i), Records: records})
		}
	}
	return f
}

// readBatch returns the records of a batch in the form of the history.
func readBatch(base api.Offset, data []byte) []histories.Record {
	data = slices.Clone(data)
	batch.SetBaseOffset(data, base)
	var records []histories.Record
	err := batch.Visit(data, testbed.NewCodecs(), func(offset api.Offset, r batch.Record) {
		records = append(records, workloads.ParseRecord(offset, r))
	})
	if err != nil {
		return []histories.Record{{Offset: base, Value: histories.Unreadable, Corrupt: true}}
	}
	return records
}
