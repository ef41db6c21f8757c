package appjudge

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

const (
	saveThenCommit = "save the row, then commit the offset; turn auto-commit off (enable.auto.commit=false)"
	useUniqueKey   = "make the write idempotent: a unique key from the record, and ON CONFLICT DO NOTHING or an upsert"
)

// Causes in rules with a table.
var (
	commitBeforeRow = cause{
		"commit before the work: {} committed the offset, and ended before the row was saved",
		saveThenCommit,
	}
	commitAfterFailedCall = cause{
		"commit after a failed call: {} lost its connection to a service, and committed the offset anyway",
		"after an error, reconnect and retry, or exit without a commit; with auto-commit on, closing commits too",
	}
	rowsNotFlushed = cause{
		"no flush at shutdown: {} was told to stop, and committed without saving the row",
		"on SIGTERM, save the buffered rows before the consumer commits or closes",
	}
	commitWithoutRow = cause{
		"commit without a row: {} committed the offset, but the row is not there",
		"commit only up to the oldest unsaved record; look for a swallowed exception; a filter needs 'at most once'",
	}
	neverSent = cause{
		"accepted but not sent: the row is there, but no record for it reached a node",
		"wait for the acknowledgement before you confirm; or save an outbox entry with the row, and delete it only then",
	}
	neverAcknowledged = cause{
		"accepted but not acknowledged: the row is there, but {} ended before its record was stored",
		neverSent.fix,
	}
	haltedAtError = cause{
		"halt at an error: {} ran on after an error, but wrote nothing more",
		"retry, or exit with an error; if a supervisor restarts the program or its task, give a liveness URL",
	}
	retriedCall = cause{
		"retry of a call that had succeeded: {} got no answer from a service, and went on to save the row again",
		useUniqueKey,
	}
	redeliveredRow = cause{
		"redelivery: {} received the record again, and its write is not idempotent",
		useUniqueKey,
	}
	repeatedRow = cause{
		"repeated write: the record was delivered once, and no call has failed",
		useUniqueKey,
	}
)

// sink finds causes in a rule with a table. The writes of rows are hidden, so its evidence is what
// happened to the processes that had the input.
type sink struct {
	*matching
	// calls has the CallFailed, AnswerLost and Reconnected events of each instance.
	calls map[*applog.Instance][]*event
	// lastCommits has the latest Committed events.
	lastCommits map[instancePartition]*event
	// direct: one group reads the input, and passes it on through no topic. So its members write the rows.
	direct bool
	// halt is the error after which the writer of the outputs ran on, but nobody wrote any more. It may be nil.
	halt *event
	// lastWrite is the Sent event of the latest batch that was stored in an output, and not aborted.
	lastWrite *event
}

func (m *matching) newSink() *sink {
	d := &sink{matching: m, calls: map[*applog.Instance][]*event{}, lastCommits: map[instancePartition]*event{}}
	groups, readers, relayed := map[*applog.Group]bool{}, map[string]bool{}, false
	for _, e := range m.Events {
		switch {
		case e.Service != "":
			d.calls[e.By] = append(d.calls[e.By], e)
		case e.Kind == applog.Committed:
			d.lastCommits[instancePartition{e.By, e.Partition}] = e
		case e.Kind != applog.Delivered:
		case slices.Contains(m.Inputs, e.Partition.Topic):
			groups[e.Group], readers[e.By.Process] = true, true
		case readers[writer(e.Records[0]).Process]:
			relayed = true
		}
	}
	d.direct = len(groups) <= 1 && !relayed
	d.halt = d.findHalt()
	return d
}

// findHalt recognizes a program like Kafka Connect, in which a task that has failed waits for its restart. The rows
// that it has not sent are not lost, as far as anyone can tell.
func (d *sink) findHalt() (halt *event) {
	for _, e := range d.Events {
		isOutput := slices.Contains(d.Outputs, e.Partition.Topic)
		switch {
		case e.Kind == applog.Stored && isOutput && !e.Records[0].Aborted():
			halt, d.lastWrite = nil, e.Request
		case halt != nil && halt.By == e.By, !d.writers[e.By.Process], e.By.Stopping.Before(e):
		case e.Kind == applog.Refused && isOutput, e.Kind == applog.CallFailed, e.Kind == applog.AnswerLost:
			halt = e
		case e.Kind == applog.Ended && !e.Transaction.Committed:
			halt = e
		}
	}
	if halt == nil || halt.By.Stopping == nil || halt.By.Stopping.At-halt.At < workTime/2 {
		return nil
	}
	return halt
}

// wasPassedOver reports whether the writer of a failed attempt, which may be nil, has stored later results for good.
func (d *sink) wasPassedOver(attempt *record) bool {
	return attempt != nil && d.lastWrite != nil && attempt.Batch.Sent.Before(d.lastWrite) && d.wentOn(attempt)
}

func (d *sink) whyMissing(input *record) (name string, _ blame) {
	if name, why := d.whyGivenUp(input); name != "" {
		return name, why
	}
	s, commit, delivery := d.subjectOf[input], d.commitOf(input), last(input.Deliveries)
	switch jump := d.jumpOver(input); {
	case input.IsRow() && d.halt != nil && !d.wasPassedOver(last(s.attempts)):
		return NotProcessed, blame{haltedAtError, d.halt.By, d.halt}
	case input.IsRow():
		return LostResult, d.whyUnsent(s)
	case !d.fetched && len(d.Groups) == 0 && !writer(input).Harness:
		return LostResult, blame{} // a producer has to save what it sends
	case delivery == nil && jump.Before(commit):
		return LostResult, blame{cause: startAtLatest, instance: jump.By, culprit: jump}
	case delivery == nil && commit != nil:
		return LostResult, blameCommit(commitUnread, commit)
	case delivery == nil, commit == nil && isShared(delivery), commit == nil && d.resultOf[last(d.inputs[input.Partition])] == nil:
		return NotProcessed, d.whyStalled(d.workers(), input)
	case commit == nil, !d.direct, len(s.inputs) > 1, len(s.attempts) > 0, d.ViaOutbox:
		return LostResult, blame{}
	}
	return LostResult, blameCommit(d.whyLost(input, commit), commit)
}

// whyUnsent explains a row that is an input, and has no result.
func (d *sink) whyUnsent(s *subject) blame {
	switch attempt := last(s.attempts); {
	case attempt == nil && len(d.tables(d.Outputs)) == 0:
		return blame{cause: neverSent}
	case attempt == nil, len(s.results) > 0, attempt.Batch.Transaction != nil:
		return blame{}
	case writer(attempt).End != nil && !writer(attempt).NoAcks && !d.wentOn(attempt):
		return blameWrite(neverAcknowledged, attempt)
	default:
		return whyUnstored(attempt)
	}
}

func (d *sink) whyLost(input *record, commit *event) cause {
	in := commit.By
	switch cutOff := d.wasCutOff(first(received(input, commit)), commit.Request); {
	case cutOff && last(d.calls[in]).Kind == applog.Reconnected && crashed(in) && d.isUnsavedTail(input, in):
		// It may have retried the call, and lost the row in its crash.
	case cutOff:
		return commitAfterFailedCall
	case in.End == nil || !d.isUnsavedTail(input, in):
	case in.Stopping.Before(commit.Request) && !crashed(in):
		return rowsNotFlushed
	case crashed(in) || in.End.At-commit.At < workTime:
		return commitBeforeRow
	}
	return commitWithoutRow
}

// wasCutOff reports whether the receiver of a delivery lacked a connection to a service at some time from
// then until another event.
func (d *sink) wasCutOff(delivery, e *event) bool {
	if delivery == nil {
		return false
	}
	latest := last(until(d.calls[delivery.By], e))
	return latest != nil && (latest.Kind != applog.Reconnected || delivery.Before(latest))
}

// isUnsavedTail reports whether results are missing from an input on, up to the last commit of an instance.
func (d *sink) isUnsavedTail(input *record, in *applog.Instance) bool {
	const maxLookAhead = 1_000
	end, rest := d.lastCommits[instancePartition{in, input.Partition}].Offset, applog.From(d.inputs[input.Partition], input.Offset)
	return !slices.ContainsFunc(rest[:min(len(rest), maxLookAhead)], func(r *record) bool { return r.Offset < end && d.resultOf[r] != nil })
}

func (d *sink) whyDouble(s *subject) blame {
	input, earlier, later := first(s.inputs), s.results[0], last(s.results)
	switch {
	case input != nil && input.IsRow() && !later.IsRow():
		return whyRepeated(earlier, later)
	case len(s.inputs) != 1 || len(input.Deliveries) == 0 || !earlier.IsRow() || !d.direct:
		return blame{}
	}
	before, again := input.Deliveries[0], last(input.Deliveries)
	// A client may fetch a record twice, and hand it to the program once.
	redelivered := before.By != again.By || d.revokedBetween(before, again) || before != again && isShared(again)
	switch failed := d.survivedCall(input); {
	case failed == nil && redelivered:
		return blame{cause: redeliveredRow, instance: again.By, culprit: again}
	case before != again:
	case failed == nil:
		return blame{cause: repeatedRow}
	case failed.Kind == applog.AnswerLost:
		return blame{cause: retriedCall, instance: failed.By, culprit: failed}
	}
	return blame{}
}

// survivedCall returns a failed call after which a process reconnected while it had an input in hand, or nil.
func (d *sink) survivedCall(input *record) *event {
	for _, delivery := range input.Deliveries[max(len(input.Deliveries)-maxRedeliveries, 0):] {
		calls := until(d.calls[delivery.By], d.commitOf(input))
		calls = calls[len(until(calls, delivery)):]
		isBack := func(e *event) bool { return e.Kind == applog.Reconnected }
		for i, e := range calls {
			if !isBack(e) && slices.ContainsFunc(calls[i:], isBack) {
				return e
			}
		}
	}
	return nil
}
