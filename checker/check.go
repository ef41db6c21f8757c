// Package checker judges histories of what clients did and saw. A simulation can add facts that no
// client saw: the logs at the end of the run. The package neither imports the code of a node
// nor runs one.
//
// A partition is judged in this order. If a step finds a contradiction, later steps skip the
// contradictory part:
//
//  1. Contents. Every offset that a client saw holds one value, and every value has one offset.
//     So the offsets give the order of the values in the log.
//  2. Holes. A hole is an offset below the end of the log whose record no client saw. Every hole
//     must have come from a produce of unknown outcome; if there are too few of these, the history
//     is illegal. With a simulation's facts there are no holes.
//  3. The rank sweep. Every operation tells something about the end of the log at some moment while
//     the operation was under way: an append of the record at offset o moved the end from o to o+1,
//     and the answer to a read gives bounds of the end. Rank 2e means "the end is e", and rank 2o+1
//     means "the record at o is appended", so each operation has an interval of ranks. Two
//     operations contradict each other if the first returned before the second was invoked, but the
//     interval of the second lies wholly below that of the first. Two sorts and a running maximum
//     find such pairs. If there are none, the partition is linearizable.
//  4. porcupine searches for an order of the same operations. In a small partition, each operation
//     may take effect at any time from its invocation to its completion (its original interval). In
//     a large one, the ranks first tighten these intervals, and the search goes piece by piece;
//     some windows of the log are searched with the original intervals too. The sweep and porcupine
//     must agree.
//  5. The log start. Like the end of the log, it only grows, and a rank sweep judges it too.
//  6. Consumer groups. A partition has one owner at a time. The owner starts at the group's
//     committed offset and is handed the records that follow, without gaps. Only owners commit. A
//     committed offset only grows, and never exceeds what is processed. Every record below the
//     committed offset was handed to a member that processed the record.
//  7. Share groups. A record has one holder at a time, is not delivered after it is settled or out of
//     deliveries, and is one of the two in the end. Only the check of locks uses the times of events.
//
// A partition with transactions is sparse: markers and aborted batches leave gaps, so step 2 does not
// apply. The outcomes of transactions are settled first, and one of unknown outcome has committed if
// a part of it was read. Committed reads must return exactly the committed records, as soon as the
// transactions before them have ended. Each input of a pipeline must have one committed output.
//
// In a compacted partition a reader may pass a record once a later one with its key may be committed,
// and a tombstone once it may have expired. One backward pass finds that event for every record.
//
// After a recovery, a note says which offsets it has given up. Their records are taken out of the history before
// step 1, and the partition is sparse.
//
// The operations of a schema registry are judged on their own, by porcupine and a small model of a registry.
//
// The checker names anomalies as jepsen.tests.kafka does: duplicate, lost-write, unseen, G1a and so
// on (see the constants). With each anomaly, it reports the operations that prove it.
//
// Each anomaly breaks one of the Promises. The report counts the occasions on which each promise could have
// been broken, and calls a promise without any Untested.
//
// The checker takes the order of events from their indexes, never from clocks. The same history
// always gives the same report, byte for byte.
package checker

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Check judges a history. The facts are the actual logs at the end of a simulation, or nil if the
// history comes from elsewhere.
func Check(h *histories.History, facts *Facts, options Options) Report {
	report := Report{Partitions: []PartitionReport{}}
	run, err := prepare(h, facts, options)
	if err != nil {
		report.Verdict = Fail
		report.Anomalies = []Anomaly{{Name: MalformedHistory, Message: err.Error(), Offset: -1, Value: -1}}
		return report
	}
	report.Counts = run.counts(len(h.Events))
	report.Counts.Faults, report.Counts.IdleFaults = countFaults(h)
	open := options.OpenTransactions || leavesTransactionsOpen(h)
	report.Partitions = run.judgePartitions(options.Each, open)
	for _, p := range run.partitions {
		report.Shares = append(report.Shares, p.shareReports...)
	}
	run.checkPipelines()
	final := histories.Never
	if !open {
		final = run.finalBegan()
	}
	for _, p := range run.groups {
		p.judge()
		p.checkStaged(final)
		report.Groups = append(report.Groups, p.summary())
	}
	for i := range run.operations {
		run.checkError(&run.operations[i])
		run.checkFenced(&run.operations[i])
	}
	run.checkProducerIDs()
	run.checkTopics()
	run.checkCycles()
	run.registry = run.checkRegistry()
	unjudged := run.checkJepsen(&report)
	run.allowed.sort(run.findings.sorted(), run.findUnexcused(h), &report)
	if run.jepsen != nil {
		report.Anomalies = inJepsensOrder(report.Anomalies)
	}
	report.Promises = run.judgePromises(&report, run.countOccasions(h, &report))
	report.Verdict, report.Reasons = conclude(&report, options, unjudged)
	if run.registry != nil && run.registry.outOfBudget {
		report.giveUp("the schema registry: a judge ran out of its budget")
	}
	return report
}

// judgePartitions judges the partitions independently, possibly in parallel. To avoid shared
// mutable state, every partition collects its anomalies in its own list; the lists are merged at
// the end.
func (r *run) judgePartitions(each histories.Each, openTransactions bool) []PartitionReport {
	if each == nil {
		each = histories.InOrder
	}
	reports := make([]PartitionReport, len(r.partitions))
	each(len(r.partitions), func(i int) {
		p := r.partitions[i]
		p.findings, p.openTransactions = newFindings(), openTransactions
		p.occasions = make(occasions)
		p.judge()
		p.countOccasions()
		reports[i] = p.report
		if r.jepsen == nil && !p.grouped && !p.transactional { // no later check needs this memory
			p.contents, p.gaps, p.sends, p.compaction = contents{}, gaps{}, nil, nil
		}
	})
	for _, p := range r.partitions {
		for _, a := range p.findings.list {
			r.findings.add(p.key, a)
		}
		p.findings = r.findings
	}
	return reports
}

// conclude derives the verdict from the anomalies and the other results, and gives reasons for it.
func conclude(r *Report, options Options, unjudged []string) (Verdict, []string) {
	var unknown []string
	for _, p := range r.Partitions {
		if p.Sweep == OutOfBudget || p.Porcupine == OutOfBudget {
			unknown = append(unknown, fmt.Sprintf("%v: a judge ran out of its budget", Key{p.Topic, p.Partition}))
		}
	}
	weak := append(unjudged, options.Thresholds.shortfalls(r, options.Run)...)
	tested := slices.ContainsFunc(r.Promises, func(p PromiseReport) bool { return p.Occasions > 0 })
	if options.Thresholds.Tested && !tested && len(weak) == 0 {
		weak = append(weak, "no promise had an occasion to break")
	}
	if len(unknown)+len(weak) > 0 {
		r.doubtPromises()
	}
	switch {
	case len(r.Anomalies) > 0:
		return Fail, nil
	case len(unknown) > 0:
		return Unknown, append(unknown, weak...)
	case len(weak) > 0:
		return Weak, weak
	}
	return Pass, nil
}

// giveUp makes the verdict Unknown, unless there is an anomaly.
func (r *Report) giveUp(reason string) {
	r.doubtPromises()
	if r.Verdict != Fail {
		r.Verdict = Unknown
		r.Reasons = slices.Insert(r.Reasons, 0, reason)
	}
}

// run is a history in the form that the checks need, with its operations sorted by partition.
type run struct {
	operations []histories.Operation
	partitions []*partition
	groups     []*progress
	findings   *findings
	allowed    allowances
	losses     map[Key]losses
	// jepsen is nil unless the history is Jepsen's.
	jepsen *histories.Note
	// transactions are in the order of their first operations.
	transactions []*transaction
	byTxn        map[histories.Txn]*transaction
	// registry is nil unless the history has a schema registry.
	registry *registry
}

// origin is the produce that sent a value.
type origin struct {
	partition *partition
	// send is the index of the produce in partition.sends.
	// position is the index of the value in that produce.
	// Both are int32 to save memory, because a long history has many origins.
	send, position int32
}

// sendOfValue returns the produce that sent the value.
func (o origin) sendOfValue() *send { return &o.partition.sends[o.send] }

// record returns the value with its offset. The base of its produce must be known.
func (o origin) record() histories.Record {
	s := o.sendOfValue()
	return histories.Record{Offset: s.base + api.Offset(o.position), Value: s.Call.Values[o.position]}
}

// prepare pairs each invocation with its completion, and sorts the operations by partition.
func prepare(h *histories.History, facts *Facts, options Options) (*run, error) {
	operations, err := h.Operations()
	if err != nil {
		return nil, err
	}
	r := &run{operations: operations, findings: newFindings(), allowed: allowancesOf(h), byTxn: make(map[histories.Txn]*transaction), jepsen: jepsenNote(h)}
	r.losses = lossesOf(h)
	origins := make(map[histories.Value]origin, countValues(operations))
	byKey := make(map[Key]*partition)
	retained, compacted := retainedTopics(h), compactedTopics(h)
	at := func(key Key) *partition {
		if byKey[key] == nil {
			if r.jepsen != nil {
				origins = make(map[histories.Value]origin) // each key has its own values
			}
			byKey[key] = &partition{
				key: key, origins: origins, findings: r.findings, jepsen: r.jepsen, sparse: r.jepsen != nil || r.allowed.makeSparse(key.Topic) || r.losses[key] != nil,
				mayLag:     r.allowed.has(StaleRead, key.Topic),
				retention:  options.Retention || retained[""] || retained[key.Topic],
				compaction: compacted.newCompaction(key.Topic, h),
				report:     PartitionReport{Topic: key.Topic, Partition: key.Partition},
			}
			r.partitions = append(r.partitions, byKey[key])
		}
		return byKey[key]
	}
	if err := r.checkIncarnations(); err != nil {
		return nil, err
	}
	for i := range operations {
		o := &operations[i]
		if o.Call.Op == histories.Produce && o.Call.Acks == api.Acks_NONE && o.Outcome == histories.Ok {
			o.Outcome, o.Answer = histories.Info, nil // with acks=none no broker acknowledged it
		}
		r.forgetLosses(o)
		txn := r.transactionOf(o)
		switch o.Call.Op {
		case histories.Produce, histories.Fetch, histories.ListOffsets, histories.DeleteRecords:
			p := at(Key{o.Call.Topic, o.Call.Partition})
			if err := p.take(o, txn); err != nil {
				return nil, err
			}
		}
	}
	if facts != nil {
		for i := range facts.Logs {
			key := Key{facts.Logs[i].Topic, facts.Logs[i].Partition}
			at(key).log = r.losses[key].withoutLost(&facts.Logs[i])
		}
	}
	r.gatherGroups(h, at)
	r.gatherShares(h, at)
	r.markDeleted()
	for _, p := range r.partitions {
		p.gatherAsked()
		p.eachTransactionalRead(func(r sighting, s *send) { s.txn.see(r.by) })
	}
	slices.SortFunc(r.partitions, func(a, b *partition) int { return a.key.compare(b.key) })
	return r, nil
}

// countValues returns how many values the operations have sent.
func countValues(operations []histories.Operation) (n int) {
	for i := range operations {
		n += len(operations[i].Call.Values)
	}
	return n
}

// checkIncarnations returns an error if a topic was deleted and created again under the same name,
// because the checker would take the two topics for one.
func (r *run) checkIncarnations() error {
	deleted := make(map[string]*histories.Operation)
	for i := range r.operations {
		o := &r.operations[i]
		if o.Outcome != histories.Ok {
			continue
		}
		before := deleted[o.Call.Topic]
		switch {
		case o.Call.Op == histories.DeleteTopic && before == nil:
			deleted[o.Call.Topic] = o
		case o.Call.Op == histories.CreateTopic && before != nil && before.Completed < o.Invoked:
			return fmt.Errorf("topic %q is created again by %s after %s: a name stands for one incarnation, so the second must be recorded under another name",
				o.Call.Topic, describe(o), describe(before))
		}
	}
	return nil
}

// retainedTopics returns the topics whose old records the broker may delete by itself. Notes in the
// history name these topics; an empty name stands for all topics.
func retainedTopics(h *histories.History) map[string]bool {
	topics := make(map[string]bool)
	for _, e := range h.Notes() {
		if e.Op == histories.Retention {
			topics[e.Note.Topic] = true
		}
	}
	return topics
}

func leavesTransactionsOpen(h *histories.History) bool {
	return slices.ContainsFunc(h.Notes(), func(e histories.Event) bool { return e.Op == histories.OpenTransactions })
}

// markDeleted marks the partitions whose topic may have been deleted by the end of the run.
func (r *run) markDeleted() {
	deleted := make(map[string]bool)
	for i := range r.operations {
		o := &r.operations[i]
		if o.Call.Op == histories.DeleteTopic && o.Outcome != histories.Fail {
			deleted[o.Call.Topic] = true
		}
	}
	for _, p := range r.partitions {
		p.deleted = deleted[p.key.Topic]
	}
}

// counts returns how many events, operations and records the history has.
func (r *run) counts(events int) Counts {
	c := Counts{Events: events, Operations: len(r.operations), Transactions: len(r.transactions)}
	for _, t := range r.transactions {
		if t.committedBy() != nil {
			c.Committed++
		}
	}
	for i := range r.operations {
		o := &r.operations[i]
		switch o.Outcome {
		case histories.Ok:
			c.Acknowledged++
			if o.Call.Op == histories.Produce {
				c.Produced += len(o.Call.Values)
			}
		case histories.Fail:
			c.Failed++
		default:
			c.Unknown++
		}
		if o.Answer != nil {
			c.ReadRecords += len(o.Answer.Records)
		}
	}
	return c
}

// checkError reports an operation that was recorded as failed, although its error code leaves open
// whether the operation happened. Operations that only read do not matter here.
func (r *run) checkError(o *histories.Operation) {
	if o.Outcome != histories.Fail || o.Code.Definite() {
		return
	}
	switch o.Call.Op {
	case histories.Fetch, histories.ListOffsets, histories.FetchOffset:
		return
	case histories.Registry:
		if !o.Call.Registry.Request.Writes() {
			return
		}
	}
	r.findings.add(Key{o.Call.Topic, o.Call.Partition}, Anomaly{
		Name: DefiniteError, Offset: -1, Value: -1, Witness: witness(o),
		Message: fmt.Sprintf("%s ended as failed, but %v does not say that it did not happen", describe(o), o.Code),
	})
}

// checkProducerIDs reports two producers that got the same producer id and the same epoch. The
// broker would take records of one producer for retries of the other.
func (r *run) checkProducerIDs() {
	type identity struct {
		producer api.ProducerID
		epoch    api.Epoch
	}
	owners := make(map[identity]*histories.Operation)
	for i := range r.operations {
		o := &r.operations[i]
		if o.Call.Op != histories.InitProducer || o.Outcome != histories.Ok {
			continue
		}
		id := identity{o.Answer.Producer, o.Answer.Epoch}
		if first := owners[id]; first != nil {
			r.findings.add(Key{}, Anomaly{
				Name: DuplicateProducer, Offset: -1, Value: -1, Witness: witness(first, o),
				Message: fmt.Sprintf("%s and %s were given one producer id in one epoch", describe(first), describe(o)),
			})
			continue
		}
		owners[id] = o
	}
}

// checkTopics reports lost topics. A topic is lost if an operation found a partition of it, a later
// operation was told that this partition is unknown, and no client can have deleted the topic. This
// is an error even if the node lags, because a node asks a quorum before it answers "unknown".
func (r *run) checkTopics() {
	// seen[k] is the first operation that found partition k; deleted[t] is the earliest event at
	// which topic t may have been deleted.
	seen := make(map[Key]*histories.Operation)
	deleted := make(map[string]histories.Index)
	for i := range r.operations {
		o := &r.operations[i]
		key := Key{o.Call.Topic, o.Call.Partition}
		switch o.Call.Op {
		case histories.DeleteTopic:
			if _, before := deleted[key.Topic]; !before && o.Outcome != histories.Fail {
				deleted[key.Topic] = o.Invoked
			}
		case histories.Produce, histories.Fetch, histories.ListOffsets, histories.DeleteRecords:
			if first := seen[key]; o.Outcome == histories.Ok && (first == nil || o.Completed < first.Completed) {
				seen[key] = o
			}
		}
	}
	for i := range r.operations {
		o := &r.operations[i]
		key := Key{o.Call.Topic, o.Call.Partition}
		first, at := seen[key], histories.Never
		if i, ok := deleted[key.Topic]; ok {
			at = i
		}
		if o.Outcome != histories.Fail || o.Code != api.Code_UNKNOWN_TOPIC_OR_PARTITION || first == nil || first.Completed > o.Invoked || at < o.Completed {
			continue
		}
		r.findings.add(key, Anomaly{
			Name: LostTopic, Offset: -1, Value: -1, Witness: witness(first, o),
			Message: fmt.Sprintf("%s, though %s had found the partition and nobody had deleted its topic", describe(o), describe(first)),
		})
	}
}

// witness builds Anomaly.Witness, the evidence for an anomaly: the index of the invocation of each
// operation. Operations that are nil are left out.
func witness(operations ...*histories.Operation) []histories.Index {
	list := []histories.Index{}
	for _, o := range operations {
		if o != nil {
			list = append(list, o.Invoked)
		}
	}
	return list
}
