package checker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// undeleted is the evidence that records were still in a log. Each mark says that the log start was
// at most its offset until its event.
type undeleted []mark

// undeleted uses the reads of the log start, and the final read. Other fetches prove nothing, because a
// deposed leader still returns records that its successor has deleted.
func (p *partition) undeleted() undeleted {
	u := undeleted{{at: p.startKnownUntil(), offset: p.mayBeTrimmed()}}
	for _, o := range p.fetches {
		if records := fetchedRecords(o); o.Call.Final && len(records) > 0 {
			return append(u, mark{at: o.Invoked, offset: records[0].Offset})
		}
	}
	return u
}

// from returns the offset from which no record was deleted at an event, or noMost.
func (u undeleted) from(at histories.Index) api.Offset {
	offset := noMost
	for _, m := range u {
		if at <= m.at {
			offset = min(offset, m.offset)
		}
	}
	return offset
}

// passedAt returns the event by which the group had gone past an offset below its committed one.
func (p *progress) passedAt(offset api.Offset) histories.Index {
	passed := p.known.firstAbove(offset)
	if p.askedFor(passed.offset, passed.at) {
		return p.asked[passed.offset][0].earliest()
	}
	return passed.at
}

// consumer is a member of a group, or a process that commits without being one.
type consumer struct {
	member  uint64
	process histories.Process
}

func consumerOf(o *histories.Operation) consumer {
	if o.Call.Member != 0 {
		return consumer{member: o.Call.Member}
	}
	return consumer{process: o.Process}
}

// inputsOfSteps returns the offsets that the group's consumers have fetched. held are those that a
// transaction has committed past, although they came in one fetch with an input that it has processed.
// No deletion excuses these. The others may have been deleted after an abort, before the next attempt.
func (p *progress) inputsOfSteps(outputs map[histories.Value]origin) (fetched, held map[api.Offset]bool) {
	consumers, commits := make(map[consumer]bool), make(map[*transaction]commit)
	for _, c := range p.commits {
		if consumers[consumerOf(c.Operation)] = true; c.txn != nil && c.Outcome == histories.Ok && c.txn.committedBy() != nil {
			commits[c.txn] = c
		}
	}
	fetched, held = make(map[api.Offset]bool), make(map[api.Offset]bool)
	traced := make(map[api.Offset]bool)
	for _, o := range slices.Backward(p.of.fetches) { // an output comes from the latest fetch of its input
		if !consumers[consumerOf(o)] || o.Call.Group != "" && o.Call.Group != p.group {
			continue
		}
		committed := histories.NoOffset
		for _, r := range fetchedRecords(o) {
			out, tried := outputs[r.Value]
			if !tried || traced[r.Offset] || out.sendOfValue().Invoked < o.Completed {
				continue
			}
			if c, ok := commits[out.sendOfValue().txn]; ok && consumerOf(c.Operation) == consumerOf(o) {
				traced[r.Offset], committed = true, max(committed, c.offset)
			}
		}
		for _, r := range fetchedRecords(o) {
			fetched[r.Offset], held[r.Offset] = true, held[r.Offset] || r.Offset < committed
		}
	}
	return fetched, held
}
