package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Verdict is the result of judging a run.
type Verdict string

// Verdicts, from the best to the worst.
const (
	// Pass: everything was judged, the run met its Thresholds, and there is no anomaly.
	Pass Verdict = "pass"
	// Weak: there is no anomaly, but the run missed its Thresholds, so it proves little.
	Weak Verdict = "weak"
	// Unknown: a linearizability check reached its search limit before it had a result.
	Unknown Verdict = "unknown"
	// Fail: there is at least one anomaly.
	Fail Verdict = "fail"
)

// Name is the name of an anomaly.
type Name string

// Anomalies. An anomaly that jepsen.tests.kafka reports too has the same name here.
const (
	// InconsistentOffsets: two values were seen at one offset.
	InconsistentOffsets Name = "inconsistent-offsets"
	// Duplicate: the log holds the same value at two offsets, or an input has two committed outputs.
	Duplicate Name = "duplicate"
	// Swapped: two values were seen at each other's offset.
	Swapped Name = "swapped"
	// Moved: a value was seen at two offsets, and another value stands at one of them.
	Moved Name = "moved"
	// LostWrite: an acknowledged value is not in the log, or another value stands at its offset, or
	// nobody read the value although later records were read.
	LostWrite Name = "lost-write"
	// Unseen: an acknowledged value is missing from the final read.
	Unseen Name = "unseen"
	// G1a: a fetch returned a value whose produce had failed, or a committed read returned a value or
	// an offset of an aborted transaction.
	G1a Name = "G1a"
	// G0: the writes of transactions interleave in a cycle. It appears only in Report.Allowed.
	G0 Name = "G0"
	// G1c: transactions read each other's records, in a cycle.
	G1c Name = "G1c"
	// PrecommittedRead: a committed read returned a part of a transaction before its writer asked to commit.
	PrecommittedRead Name = "precommitted-read"
	// TornTransaction: one part of a transaction was read, and readers got past another.
	TornTransaction Name = "torn-transaction"
	// Stuck: in the final read, the stable offset is still below the end of the log.
	Stuck Name = "stuck"
	// DefiniteError: a produce that failed is in the log all the same, or an operation was recorded
	// as failed although its error code leaves the outcome open.
	DefiniteError Name = "definite-error-violation"
	// Phantom: the log has a value that no client sent to this partition.
	Phantom Name = "phantom"
	// Corrupted: a record's payload failed its checksum.
	Corrupted Name = "corrupted-payload"
	// IntPollSkip: a fetch skipped offsets between two of its records.
	IntPollSkip Name = "int-poll-skip"
	// IntNonmonotonicPoll: a fetch's records are not in order.
	IntNonmonotonicPoll Name = "int-nonmonotonic-poll"
	// PollSkip: a fetch began beyond the requested offset, or beyond the position of its process or
	// group member.
	PollSkip Name = "poll-skip"
	// NonmonotonicPoll: a fetch began below the requested offset, or below the position of its
	// process or group member.
	NonmonotonicPoll Name = "nonmonotonic-poll"
	// IntSendSkip: the values of one batch do not stand at consecutive offsets.
	IntSendSkip Name = "int-send-skip"
	// IntNonmonotonicSend: the values of one batch are not in order.
	IntNonmonotonicSend Name = "int-nonmonotonic-send"
	// NonmonotonicSend: a later batch of a process or producer is in the log before an earlier
	// batch.
	NonmonotonicSend Name = "nonmonotonic-send"
	// Unfenced: a batch of an old epoch is in the log after a batch of the same producer that has a
	// newer epoch, or a write or commit of a transaction was acknowledged after its abort.
	Unfenced Name = "unfenced-producer"
	// BrokenSequence: in one epoch of a producer, two batches have the same sequence number, or a
	// number was skipped.
	BrokenSequence Name = "broken-sequence"
	// DuplicateProducer: two clients were given the same producer id with the same epoch.
	DuplicateProducer Name = "duplicate-producer"
	// EndOffsetRegress: ListOffsets returned a lower end of the log than was known before.
	EndOffsetRegress Name = "end-offset-regress"
	// LogStartRegress: an answer has a lower log start than was known before.
	LogStartRegress Name = "log-start-regress"
	// UnexplainedLogStart: an answer has a log start that neither a DeleteRecords nor retention can
	// have caused.
	UnexplainedLogStart Name = "unexplained-log-start"
	// LostDelete: a DeleteRecords was acknowledged, but the log starts below the requested offset.
	LostDelete Name = "lost-delete"
	// LostTopic: the broker no longer knows a partition, although no client deleted its topic.
	LostTopic Name = "lost-topic"
	// UncommittedRead: a fetch returned records at or above the high watermark in the same answer.
	UncommittedRead Name = "uncommitted-read"
	// StaleRead: a fetch returned no records, although the record at the requested offset was in
	// the log before the fetch began.
	StaleRead Name = "stale-read"
	// WrongTimeOffset: a search for a time stamp did not return the first record that has this time
	// stamp or a later one.
	WrongTimeOffset Name = "wrong-time-offset"
	// TwoOwners: a member of a consumer group started to read a partition while another member,
	// which had not lost the partition, still read it.
	TwoOwners Name = "two-owners"
	// NotOwner: a member was handed records of a partition that it did not own.
	NotOwner Name = "not-owner"
	// ZombieCommit: a member's commit succeeded after another member had started to read the
	// partition.
	ZombieCommit Name = "zombie-commit"
	// CommitAhead: a member committed an offset beyond the records that the group had processed.
	CommitAhead Name = "commit-ahead"
	// CommitRegress: a group's committed offset is lower than it was before.
	CommitRegress Name = "commit-regress"
	// CommitPhantom: a group's committed offset is one that no member committed.
	CommitPhantom Name = "commit-phantom"
	// StartBehind: a member started below the committed offset.
	StartBehind Name = "start-behind-commit"
	// StartAhead: a member started beyond the committed offset, and skipped records.
	StartAhead Name = "start-ahead-of-commit"
	// Unprocessed: no member processed a record that is below the committed offset.
	Unprocessed Name = "unprocessed"
	// Redelivered: a share group got a record again after an accept or a reject was confirmed.
	Redelivered Name = "redelivered"
	// StaleDelivery: a former leader delivered a record that was finished at its successor.
	StaleDelivery Name = "stale-delivery"
	// TwoHolders: a record was delivered while its lock, its holder's session and the leader's term lasted.
	TwoHolders Name = "two-holders"
	// OverDelivered: a record was delivered more often than its share group's limit allows.
	OverDelivered Name = "over-delivered"
	// Unsettled: a drained share group has a record that is not accepted, rejected or out of deliveries.
	Unsettled Name = "unsettled"
	// SchemaIDReused: a schema registry gave one id to different schemas.
	SchemaIDReused Name = "schema-id-reused"
	// LostSchema: a registry did not find the schema of an acknowledged id, although nobody had deleted it for good.
	LostSchema Name = "lost-schema"
	// WrongRegistryAnswer: no order of a registry's operations explains their answers.
	WrongRegistryAnswer Name = "wrong-registry-answer"
	// FutureRead: a fetch returned a value before a client sent it.
	FutureRead Name = "future-read"
	// FutureEnd: an answer shows a higher end of the log than the log can have had by then.
	FutureEnd Name = "future-end"
	// MisorderedSend: a batch was sent after another one had been acknowledged, but comes before it
	// in the log.
	MisorderedSend Name = "misordered-send"
	// OffsetGap: an offset was skipped. No batch can have taken it, although the log has records
	// after it.
	OffsetGap Name = "offset-gap"
	// EndInsideBatch: an answer says that the log ends in the middle of a batch.
	EndInsideBatch Name = "end-inside-batch"
	// Nonlinearizable: no order of the operations explains their results, and no other name fits.
	Nonlinearizable Name = "nonlinearizable"
	// JudgesDisagree: this package's own linearizability check and the porcupine library had
	// different results, so the checker itself is wrong.
	JudgesDisagree Name = "judges-disagree"
	// MalformedHistory: the history breaks the rules of the format, or a workload sent one value
	// twice.
	MalformedHistory Name = "malformed-history"
)

// Anomaly is one violation in a history.
type Anomaly struct {
	Name      Name          `json:"name"`
	Topic     string        `json:"topic,omitempty"`
	Partition api.Partition `json:"partition"`
	// Message says in plain words what the clients saw and why that is wrong. Its wording may change.
	Message string `json:"message"`
	// Offset and Value are those of the record concerned, or -1 if there is none.
	Offset api.Offset      `json:"offset"`
	Value  histories.Value `json:"value"`
	// Witness has the operations that prove the anomaly: the indexes of their invocations,
	// ascending.
	Witness []histories.Index `json:"witness"`
	// Notes has the indexes of the notes that are part of the proof, such as the one at which a
	// member began to read the partition.
	Notes []histories.Index `json:"notes,omitempty"`
	// Culprit is the event of the proof that is wrong: the completion of an operation, or a note. It
	// is 0 if the events only contradict each other, or if the last one is wrong. See WrongEvent.
	Culprit histories.Index `json:"culprit,omitempty"`
	// Group is the consumer group that the anomaly is about, or "". Members are the members involved.
	Group   string   `json:"group,omitempty"`
	Members []uint64 `json:"members,omitempty"`
	// Txn is the transaction that the anomaly is about, or 0.
	Txn histories.Txn `json:"txn,omitempty"`
	// Compacted: the record is missing from a compacted topic, although compaction had to keep it.
	Compacted bool `json:"compacted,omitempty"`
	// More is the number of further anomalies of this name in the partition, which the report does
	// not list.
	More int `json:"more,omitempty"`
	// MoreLost has the values of those further anomalies, if the name is LostWrite or Unseen.
	MoreLost []histories.Value `json:"-"`
}

// Counts say how much a history contains.
type Counts struct {
	Events     int `json:"events"`
	Operations int `json:"operations"`
	// Acknowledged, Failed and Unknown are the numbers of operations by outcome. Unknown includes
	// the operations that never completed.
	Acknowledged int `json:"acknowledged"`
	Failed       int `json:"failed"`
	Unknown      int `json:"unknown"`
	// Produced is the number of acknowledged values. ReadRecords is the number of records that
	// fetches returned.
	Produced    int `json:"produced"`
	ReadRecords int `json:"read_records"`
	// Transactions counts all transactions, and Committed those that are known to have committed.
	Transactions int `json:"transactions,omitempty"`
	Committed    int `json:"committed,omitempty"`
	// Faults counts the faults during which an operation was under way, after the first write had begun and apart
	// from the final read. IdleFaults counts the other faults, which have tested nothing.
	Faults     int `json:"faults,omitempty"`
	IdleFaults int `json:"idle_faults,omitempty"`
}

// Judgement is the result of one linearizability check of a partition. There are two such checks:
// this package's own ("rank sweep" in the package doc) and the porcupine library's.
type Judgement string

// Results of a linearizability check.
const (
	Linearizable Judgement = "linearizable"
	Illegal      Judgement = "illegal"
	// OutOfBudget: the check reached its search limit before it had a result.
	OutOfBudget Judgement = "unknown"
	// NotJudged: some offsets and values contradict each other, so there is no result for the whole
	// partition. This package's own linearizability check still covered the operations that the
	// contradiction does not involve.
	NotJudged Judgement = "not judged"
)

// PartitionReport has the counts of one partition, and the results of its two linearizability
// checks: this package's own ("rank sweep" in the package doc) and the porcupine library's.
type PartitionReport struct {
	Topic     string        `json:"topic"`
	Partition api.Partition `json:"partition"`
	// Appends and Reads are the numbers of operations that were checked for linearizability.
	Appends int `json:"appends"`
	Reads   int `json:"reads"`
	// Pairs is the number of pairs of operations whose order this package's own linearizability
	// check has verified.
	Pairs int64 `json:"pairs"`
	// End is the highest log end offset that any operation has observed.
	End api.Offset `json:"end"`
	// Filled is the number of offsets whose records no client saw. The checker assumes that
	// produces of unknown outcome wrote these records.
	Filled int `json:"filled"`
	// StartReads is the number of operations whose results say something about the log start.
	StartReads int `json:"start_reads"`
	// Unjudged is the number of acknowledged values that were trimmed before a client read them. It
	// is 0 if the checker has the simulation's final log (Facts), which includes trimmed records.
	Unjudged int `json:"unjudged"`
	// Unread is the number of acknowledged values that no client read.
	Unread int `json:"unread"`
	// HeldBack is the number of committed values that the final read could not get, because the stable offset is
	// Stuck below them. They are not known to be lost.
	HeldBack int `json:"held_back,omitempty"`
	// The field late counts the acknowledged values that no client read, because they came into the
	// log after the final read.
	late int
	// Ambiguous is the number of OUT_OF_RANGE answers that do not show whether the requested offset
	// was too low or too high.
	Ambiguous int `json:"ambiguous"`
	// FinalRead: the final read covered the log from its start to its end.
	FinalRead bool      `json:"final_read"`
	Sweep     Judgement `json:"sweep"`
	Porcupine Judgement `json:"porcupine"`
	// Raw is true if porcupine checked the operations with their original start and end times. It
	// is false for a large partition, where that would be too slow: there the checker first narrows
	// the operations' time intervals (see tighten).
	Raw bool `json:"raw"`
	// Windows is the number of short offset ranges of a large partition that porcupine searched
	// with the operations' original start and end times, as a spot check. It is 0 if Raw is set.
	Windows int `json:"windows"`
	// Steps is the number of steps in porcupine's searches.
	Steps int `json:"steps"`
}

// GroupReport shows how much of a consumer group's work in one partition was judged.
type GroupReport struct {
	Group     string        `json:"group"`
	Topic     string        `json:"topic"`
	Partition api.Partition `json:"partition"`
	Commits   int           `json:"commits"`
	Reads     int           `json:"reads"`
	// Spells is the number of times that a member started to read the partition. Handed is the
	// number of records that members were handed.
	Spells int `json:"spells"`
	Handed int `json:"handed"`
	// Unjudged is the number of records below the committed offset that no member processed, or that have
	// no committed output. They are not reported as an anomaly, because retention or a DeleteRecords may
	// have deleted them first.
	Unjudged int `json:"unjudged,omitempty"`
}

// ShareReport shows how much of a share group's work in one partition was judged.
type ShareReport struct {
	Group      string        `json:"group,omitempty"`
	Topic      string        `json:"topic,omitempty"`
	Partition  api.Partition `json:"partition"`
	Deliveries int           `json:"deliveries"`
	// UnjudgedLocks counts the records that came again although their locks may have lasted. The history does
	// not show whether the holder's session or the leader's term had ended.
	UnjudgedLocks int `json:"unjudged_locks"`
	// The other counts are of the records below a Drained note. Settled ones were accepted or rejected, and
	// Exhausted ones ran out of deliveries.
	Settled   int `json:"settled"`
	Exhausted int `json:"exhausted"`
	// Unjudged ones may have been ended by an operation of unknown outcome, a deletion or a reset.
	// Undelivered are those of them that no member got.
	Unjudged    int `json:"unjudged"`
	Undelivered int `json:"undelivered"`
	// Suspect are the other unjudged ones that lost answers explain only if they had most of the record's deliveries.
	Suspect int `json:"suspect"`
}

// String returns the counts.
func (s ShareReport) String() string {
	return fmt.Sprintf("deliveries %d; records settled %d, out of deliveries %d, not judged %d; locks not judged %d",
		s.Deliveries, s.Settled, s.Exhausted, s.Unjudged, s.UnjudgedLocks)
}

// ShareTotals adds up the counts of all share groups and partitions.
func (r *Report) ShareTotals() (all ShareReport) {
	for _, s := range r.Shares {
		all.Deliveries += s.Deliveries
		all.UnjudgedLocks += s.UnjudgedLocks
		all.Settled += s.Settled
		all.Exhausted += s.Exhausted
		all.Unjudged += s.Unjudged
		all.Undelivered += s.Undelivered
		all.Suspect += s.Suspect
	}
	return all
}

// Report is the verdict on a history, with its reasons.
type Report struct {
	Verdict Verdict `json:"verdict"`
	// Reasons say why a run without anomalies is weak or unknown.
	Reasons    []string          `json:"reasons,omitempty"`
	Anomalies  []Anomaly         `json:"anomalies,omitempty"`
	Counts     Counts            `json:"counts"`
	Partitions []PartitionReport `json:"partitions"`
	Groups     []GroupReport     `json:"groups,omitempty"`
	Shares     []ShareReport     `json:"shares,omitempty"`
	// Allowed has what Jepsen would name in one of its histories, but Kafka allows, and what a
	// histories.Allowed note covers. It does not change the verdict.
	Allowed []Anomaly `json:"allowed,omitempty"`
	// Promises has the result of each of the Promises, unless the history is malformed. A history with
	// a schema registry also has PromiseRegistered.
	Promises []PromiseReport `json:"promises,omitempty"`
}

// mostOfAName is how many anomalies of the same name a report lists for each partition. The report
// only counts the others.
const mostOfAName = 3

// findings collects anomalies.
type findings struct {
	list []Anomaly
	// last is the index in list of the latest anomaly of each name and partition.
	last map[findingKey]int
	// count is how many anomalies of each name and partition were found, including those left out
	// of list.
	count map[findingKey]int
}

type findingKey struct {
	name Name
	key  Key
}

// String returns the name, and the partition if there is one.
func (k findingKey) String() string {
	if k.key.Topic == "" {
		return string(k.name)
	}
	return fmt.Sprintf("%s in %v", k.name, k.key)
}

func (k findingKey) compare(l findingKey) int {
	return cmp.Or(cmp.Compare(k.name.weight(), l.name.weight()), cmp.Compare(k.name, l.name), k.key.compare(l.key))
}

func (a *Anomaly) finding() findingKey { return findingKey{a.Name, Key{a.Topic, a.Partition}} }

// telling lists the anomalies that a report shows first, the most important first. Other anomalies
// in the same history are often consequences of these.
var telling = []Name{
	MalformedHistory, JudgesDisagree, Corrupted, PrecommittedRead, TornTransaction, LostWrite, Stuck, Unseen, Swapped, Duplicate, Moved, FutureRead,
	InconsistentOffsets, Phantom, G1a, DefiniteError,
}

// weight returns the position of an anomaly's name in the order of importance, 0 being the most
// important. Unlisted names sort last.
func (n Name) weight() int {
	if i := slices.Index(telling, n); i >= 0 {
		return i
	}
	return len(telling)
}

func newFindings() *findings {
	return &findings{last: make(map[findingKey]int), count: make(map[findingKey]int)}
}

// add puts an anomaly of a partition into the list. If the list has enough anomalies of this name
// and partition, add only counts it.
func (f *findings) add(key Key, a Anomaly) {
	k := findingKey{a.Name, key}
	f.count[k]++
	if f.count[k] > mostOfAName {
		last := &f.list[f.last[k]]
		if last.More++; a.Name == LostWrite || a.Name == Unseen {
			last.MoreLost = append(last.MoreLost, a.Value)
		}
		return
	}
	a.Topic, a.Partition = key.Topic, key.Partition
	slices.Sort(a.Witness)
	a.Witness = slices.Compact(a.Witness)
	f.last[k] = len(f.list)
	f.list = append(f.list, a)
}

// sorted returns the anomalies, the most important first.
func (f *findings) sorted() []Anomaly {
	slices.SortStableFunc(f.list, func(a, b Anomaly) int {
		return cmp.Or(
			a.finding().compare(b.finding()), slices.Compare(a.Witness, b.Witness),
			cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.Message, b.Message))
	})
	return f.list
}

// Key names a partition.
type Key struct {
	Topic     string
	Partition api.Partition
}

// String returns the topic and the partition, with a slash between them.
func (k Key) String() string { return fmt.Sprintf("%s/%d", k.Topic, k.Partition) }

func (k Key) compare(l Key) int {
	return cmp.Or(cmp.Compare(k.Topic, l.Topic), cmp.Compare(k.Partition, l.Partition))
}
