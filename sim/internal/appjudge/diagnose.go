package appjudge

import (
	"cmp"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// workTime is how long a process is taken to hold unfinished work. It affects causes, never verdicts.
const workTime = 10 * env.Second

// finalCodes are the errors of a produce after which no client library sends its records again.
var finalCodes = []api.Code{api.Code_TOPIC_AUTHORIZATION_FAILED, api.Code_INVALID_RECORD, api.Code_INVALID_TIMESTAMP}

// blame is a cause with its evidence. The instance and the culprit may be nil.
type blame struct {
	cause
	instance *applog.Instance
	culprit  *event
}

func blameWrite(c cause, r *record) blame { return blame{c, writer(r), r.Batch.Sent} }

func blameCommit(c cause, commit *event) blame { return blame{c, commit.By, commit} }

func crashed(in *applog.Instance) bool {
	return in.End != nil && (in.End.Kind == applog.Killed || in.Failed)
}

func (m *matching) whyEarly(input, result *record, commit *event) blame {
	switch refused := m.refusedBefore(input, commit); {
	case refused != nil && writer(result) != commit.By:
		return whyUnstored(refused)
	case commit.Transaction != nil:
		return blameCommit(resultOutsideTransaction, commit)
	case result.Batch.Transaction != nil:
		return blameCommit(commitOutsideTransaction, commit)
	case writer(result).NoAcks:
		return blameCommit(noAcks, commit)
	case commit.By.Stopping.Before(commit.Request):
		return blameCommit(noFlush, commit)
	case !cmp.Or(result.RetryOf, result).Batch.Sent.Before(m.overtaking(input, commit)):
		return blameCommit(commitPastUnfinished, commit)
	}
	return blameCommit(commitFirst, commit)
}

// failsForGood reports whether an attempt outside a transaction gets a final error.
func failsForGood(attempt *record) bool {
	b := attempt.Batch
	return b.Transaction == nil && b.Refused != nil && slices.Contains(finalCodes, b.Refused.Code)
}

// refusedBefore looks for the reason why a committed input has no result. It returns a write of the committer that
// got a final error before the commit, or nil if there is none.
func (m *matching) refusedBefore(input *record, commit *event) *record {
	s := m.subjectOf[input]
	if len(s.inputs) > 1 {
		return nil // an attempt may be that of another input
	}
	for _, r := range slices.Backward(s.attempts) {
		if writer(r) != commit.By {
			continue
		}
		if failsForGood(r) && r.Batch.Refused.Before(decided(commit)) {
			return r
		}
		return nil
	}

	// When a topic is denied, librdkafka also fails the records that it has queued for that topic. No node sees those.
	denials := m.ignoredDenials[commit.By]
	earlier := sort.Search(len(denials), func(i int) bool { return !denials[i].Batch.Refused.Before(decided(commit)) })
	denial := last(denials[:earlier])
	if denial != nil && last(received(input, commit)).Before(denial.Batch.Refused) {
		return denial
	}
	return nil
}

// findIgnoredDenials fills matching.ignoredDenials.
func (m *matching) findIgnoredDenials() {
	var ignored []*record
	for _, s := range m.subjects {
		if len(s.attempts) == 0 {
			continue
		}
		lastWrites := map[*applog.Instance]*record{}
		for _, r := range sortedBy(slices.Concat(s.attempts, s.results), func(r *record) *event { return r.Batch.Sent }) {
			lastWrites[writer(r)] = r
		}
		for _, r := range s.attempts {
			denied := failsForGood(r) && r.Batch.Refused.Code == api.Code_TOPIC_AUTHORIZATION_FAILED
			if denied && lastWrites[writer(r)] == r {
				ignored = append(ignored, r)
			}
		}
	}
	m.ignoredDenials = map[*applog.Instance][]*record{}
	for _, r := range sortedBy(ignored, func(r *record) *event { return r.Batch.Refused }) {
		m.ignoredDenials[writer(r)] = append(m.ignoredDenials[writer(r)], r)
	}
}

// overtaking returns the Sent event of a later input's result for which a commit has waited, or nil.
func (m *matching) overtaking(input *record, commit *event) *event {
	inputs := m.inputs[input.Partition]
	newest := last(inputs[:len(inputs)-len(applog.From(inputs, commit.Offset))])
	if r := m.resultOf[newest]; newest != input && r != nil && secured(r).Before(decided(commit)) {
		return r.Batch.Sent
	}
	return nil
}

// whyMissing tells a lost input from one that is still to be processed. The attempt at its result may be
// nil. habit is the usual cause of the run's early commits, if it has any.
func (m *matching) whyMissing(input, attempt *record, habit cause) (name string, _ blame) {
	if name, why := m.whyGivenUp(input); name != "" {
		return name, why
	}
	commit, jump, delivery := m.commitOf(input), m.jumpOver(input), last(input.Deliveries)
	switch {
	case jump.Before(commit) && (delivery == nil || m.writers[jump.By.Process] && len(received(input, jump)) == 0):
		return LostResult, blame{startAtLatest, jump.By, jump}
	case commit != nil:
		return m.whyNotRelayed(input, attempt, commit, habit)
	case attempt != nil && attempt.Batch.Stored != nil && !attempt.Aborted():
		return NotProcessed, whyOpen(attempt.Batch.Sent)
	case delivery == nil || isShared(delivery) || m.resultOf[last(m.inputs[input.Partition])] == nil || crashed(delivery.By):
		return NotProcessed, m.whyStalled(m.workers(), input)
	case attempt != nil:
		return LostResult, whyUnstored(attempt)
	}
	return LostResult, blame{cause: dropped, instance: delivery.By}
}

func (m *matching) whyLost(input, attempt *record, commit *event, habit cause) blame {
	in := commit.By
	cutShort := in.End != nil && in.End.At-commit.At < workTime
	overtaken := m.overtaking(input, commit) != nil
	switch refused := m.refusedBefore(input, commit); {
	case len(input.Deliveries) == 0:
		return blameCommit(commitUnread, commit)
	case input.Value == nil && m.skipsTombstones:
		return blameCommit(skippedTombstone, commit)
	case in.NoAcks:
		return blameCommit(noAcks, commit)
	case m.ViaOutbox:
		return blameCommit(lostInOutbox, commit)
	case refused != nil:
		return whyUnstored(refused)
	case attempt != nil && attempt.Batch.Transaction != nil && commit.Transaction == nil:
		return blameCommit(commitOutsideTransaction, commit)
	case attempt != nil && writer(attempt) == in && failsForGood(attempt) && decided(commit).Before(attempt.Batch.Refused):
		return m.whyEarly(input, attempt, commit) // no handling of the error could have prevented the commit
	case attempt != nil && writer(attempt) == in && (attempt.Aborted() || m.wentOn(attempt) || habit == cause{} && commit.Before(in.Stopping)):
		return whyUnstored(attempt)
	case commit.Transaction != nil:
		return blameCommit(resultOutsideTransaction, commit)
	case in.Stopping.Before(commit.Request) && in.End != nil && (in.End.Kind == applog.Exited || habit == cause{}) && !overtaken:
		return blameCommit(noFlush, commit)
	case habit == commitFirst && cutShort && in.Stopping != nil && !crashed(in):
		return blameCommit(commitFirstNoFlush, commit)
	case habit != cause{} && (cutShort || crashed(in)):
		return blameCommit(habit, commit)
	case cutShort && crashed(in) && overtaken:
		return blameCommit(commitPastUnfinished, commit)
	case cutShort && crashed(in):
		return blameCommit(commitFirst, commit)
	}
	return blameCommit(dropped, commit)
}

func whyUnstored(attempt *record) blame {
	switch b := attempt.Batch; {
	case b.Transaction != nil:
		return blame{noRewind, writer(attempt), b.Transaction.End}
	case writer(attempt).NoAcks:
		return blameWrite(noAcks, attempt)
	default:
		return blame{ignoredError, writer(attempt), cmp.Or(b.Refused, b.Sent)}
	}
}

func (m *matching) whyDouble(input, earlier, later *record) blame {
	before, again := received(input, earlier.Batch.Sent), received(input, later.Batch.Sent)
	sameDelivery := last(before) == last(again)
	if later.RetryOf != nil && (sameDelivery || later.Timestamp == earlier.Timestamp) {
		return blameWrite(retry, later)
	}
	if d := last(again); isShared(d) && (!sameDelivery || len(again) > 1) && (len(before) == 0 || last(before).Group == d.Group) {
		return blame{sharedRedelivery, first(input.Deliveries).By, later.Batch.Sent}
	}
	for _, r := range []*record{later, earlier} {
		if why, found := m.afterLoss(input, r); found {
			return why
		}
	}
	switch in := writer(earlier); {
	case sameDelivery && m.revokedBetween(first(before), earlier.Batch.Sent):
		return blameWrite(staleState, earlier) // it has held both deliveries
	case sameDelivery && len(again) > 1 && m.keptBetween(again[len(again)-2], last(again)), !sameDelivery && m.keptBetween(last(before), last(again)):
		return blame{refetched, in, last(again)}
	case sameDelivery || len(again) == 0 || len(before) == 0:
		return whyRepeated(earlier, later)
	case last(before).Group != last(again).Group || last(again).Group == nil && in != writer(later) && !in.End.Before(last(again)):
		return blame{twoReaders, in, last(again)}
	case m.commitOf(input).Before(last(again)):
		return blame{rewound, writer(later), last(again)}
	case earlier.Batch.Transaction != nil:
		return blame{whyRedelivered(input, earlier.Batch.Transaction), in, last(again)}
	case in.End.Before(last(again)) && crashed(in):
		return blame{redeliveryAfterCrash, in, last(again)}
	case in.Stopping.Before(last(again)):
		return blame{redeliveryAfterStop, in, last(again)}
	default:
		return blame{redelivery, in, last(again)}
	}
}

// keptBetween reports whether two deliveries went to one instance, with no rebalance between them. Either may be nil.
func (v *evidence) keptBetween(a, b *event) bool {
	return a != nil && b != nil && a.By == b.By && !v.revokedBetween(a, b) && len(until(v.standing[a.By], a)) == len(until(v.standing[a.By], b))
}

// whyRedelivered explains why an input came again, although its result was in a transaction.
func whyRedelivered(input *record, t *applog.Transaction) cause {
	offsets := slices.DeleteFunc(slices.Clone(t.Offsets), func(e *event) bool { return e.Partition != input.Partition })
	switch {
	case len(t.Offsets) == 0:
		return noOffsets
	case len(offsets) == 0 || last(offsets).Offset <= input.Offset:
		return shortOffsets
	}
	return unstableOffsets
}

// afterLoss blames a result whose writer had lost the input's partition, and had not received the input anew.
func (m *matching) afterLoss(input, result *record) (_ blame, found bool) {
	sent, t := result.Batch.Sent, result.Batch.Transaction
	delivery := last(received(input, sent))
	expelled := func(e *event) bool { return m.expulsion(e) != nil && m.expulsion(e).Group == delivery.Group }
	lost := func(e *event) bool { return m.owners.unowned[delivery] || m.revokedBetween(delivery, e) }
	switch {
	case delivery == nil, isShared(delivery):
	case isFenceable(result) && len(t.Offsets) > 0 && !lost(last(t.Offsets)): // a successor has to wait for these offsets
	case expelled(sent):
		return blameWrite(whyUnfenced(result), result), true
	case t != nil && expelled(t.End):
		return blame{whyUnfenced(result), sent.By, t.End}, true
	case lost(sent), t != nil && lost(t.End):
		return blameWrite(staleState, result), true
	}
	return blame{}, false
}

func isFenceable(r *record) bool { return r.Batch.Transaction != nil && writer(r).Fenceable }

// whyUnfenced explains a visible record of an expelled writer. A fenceable writer can commit once it has
// joined again, even before it has any partition.
func whyUnfenced(r *record) cause {
	if isFenceable(r) {
		return staleState
	}
	return zombie
}

func whyRepeated(earlier, later *record) blame {
	switch {
	case later.RetryOf != nil:
		return blameWrite(retry, later)
	case writer(earlier).End.Before(later.Batch.Sent):
		return blameWrite(restarted, later)
	case writer(earlier) != writer(later):
		return blameWrite(twoWriters, later)
	case later.Batch.Idempotent:
		return blameWrite(cause{sentAgain.text, noResend}, later)
	}
	return blameWrite(sentAgain, later)
}

func (m *matching) whyReordered(late pair, ahead *record) blame {
	if late.input.IsRow() || late.result.IsRow() {
		return blame{}
	}
	if r := late.result; r.RetryOf != nil || !r.Batch.Idempotent && writer(r) == writer(ahead) && r.Batch.Sent.Before(ahead.Batch.Sent) {
		return blameWrite(overtakenRetry, r)
	}
	if why, found := m.afterLoss(late.input, late.result); found {
		return why
	}
	return blameWrite(concurrent, late.result)
}
