package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// transaction is what a history tells about the outcome of one transaction. Each operation may be nil.
type transaction struct {
	id histories.Txn
	// group is the consumer group for which it staged offsets, or "".
	group string
	// asked is the first commit that did not fail.
	asked *histories.Operation
	// ended is the first commit or abort that was acknowledged.
	ended *histories.Operation
	// refused is the first abort, or commit that failed.
	refused *histories.Operation
	// seen is the earliest committed read that returned one of its records or offsets.
	seen *histories.Operation
}

// isAborted reports whether the transaction can never commit.
func (t *transaction) isAborted() bool {
	return t.asked == nil || t.ended != nil && !t.ended.Call.Commit
}

// committedBy returns the operation that shows that the transaction committed, or nil.
func (t *transaction) committedBy() *histories.Operation {
	if t.isAborted() {
		return nil
	}
	return cmp.Or(t.ended, t.seen)
}

// endedAt returns the event by which all markers were applied, or Never.
func (t *transaction) endedAt() histories.Index {
	if t.ended == nil {
		return histories.Never
	}
	return t.ended.Completed
}

func (t *transaction) see(read *histories.Operation) { t.seen = earlier(t.seen, read) }

// earlier returns the operation that completed first. Either may be nil.
func earlier(a, b *histories.Operation) *histories.Operation {
	if a == nil || b != nil && b.Completed < a.Completed {
		return b
	}
	return a
}

// isCommitted reports whether the batch is known to count, provided that it is in the log.
func (s *send) isCommitted() bool { return s.txn == nil || s.txn.committedBy() != nil }

// transactionOf returns the transaction of an operation, or nil, and adds what the operation tells.
func (r *run) transactionOf(o *histories.Operation) *transaction {
	if o.Call.Txn == 0 {
		return nil
	}
	t := r.byTxn[o.Call.Txn]
	if t == nil {
		t = &transaction{id: o.Call.Txn}
		r.byTxn[t.id], r.transactions = t, append(r.transactions, t)
	}
	switch {
	case o.Call.Op == histories.Commit:
		t.group = cmp.Or(t.group, o.Call.Group)
	case o.Call.Op != histories.EndTxn:
	case o.Call.Commit && o.Outcome != histories.Fail:
		t.asked = cmp.Or(t.asked, o)
	default:
		t.refused = cmp.Or(t.refused, o)
	}
	if o.Call.Op == histories.EndTxn && o.Outcome == histories.Ok {
		t.ended = cmp.Or(t.ended, o)
	}
	return t
}

// stopsAtStable reports whether a read of the partition sees only what is below the stable offset.
func (p *partition) stopsAtStable(o *histories.Operation) bool {
	return p.sparse && o.Call.Isolation != api.Isolation_READ_UNCOMMITTED
}

// showsCommitted reports whether the answer to a fetch tells which records are committed. Jepsen
// counts only the polls of operations that ended :ok.
func (p *partition) showsCommitted(o *histories.Operation) bool {
	return o.Answer != nil && p.stopsAtStable(o) && (p.jepsen == nil || o.Outcome == histories.Ok)
}

// eachTransactionalRead visits each record of a transaction that a committed fetch or acquire returned.
func (p *partition) eachTransactionalRead(visit func(sighting, *send)) {
	for _, o := range slices.Concat(p.fetches, p.acquires) {
		if p.transactional && p.showsCommitted(o) {
			p.eachTransactional(o, visit)
		}
	}
}

// eachTransactional visits those records of a fetch that a transaction wrote.
func (p *partition) eachTransactional(o *histories.Operation, visit func(sighting, *send)) {
	for _, r := range fetchedRecords(o) {
		if from := p.origins[r.Value]; !r.Corrupt && from.partition == p && from.sendOfValue().txn != nil {
			visit(sighting{r, o}, from.sendOfValue())
		}
	}
}

// misread says why a committed read must not have returned a part of the transaction. The name is ""
// if the read is right. The operation is the end of the transaction, if there is one.
func (t *transaction) misread(read *histories.Operation) (name Name, end *histories.Operation, why string) {
	switch end = cmp.Or(t.ended, t.refused); {
	case read.Call.Txn == t.id:
		return PrecommittedRead, nil, "its own, which was still open"
	case t.isAborted() && end == nil:
		return G1a, nil, "which nobody asked to commit"
	case t.isAborted():
		return G1a, end, "which did not commit: " + describe(end)
	case read.Completed < t.asked.Invoked:
		return PrecommittedRead, t.asked, "before its writer asked to commit by " + describe(t.asked)
	}
	return "", nil, ""
}

// checkIsolation reports each batch that was read while its transaction was open or aborted.
func (p *partition) checkIsolation() {
	reported := make(map[*send]bool)
	p.eachTransactionalRead(func(r sighting, s *send) {
		// checkFailed reports the read of a failed produce, and readEarly a read before the produce.
		if !reported[s] && s.Outcome != histories.Fail && s.Invoked < r.by.Completed && p.reportMisread(r, s) {
			reported[s] = true
		}
	})
}

// reportMisread reports the read of a record if its transaction had not committed, and then returns true.
func (p *partition) reportMisread(r sighting, s *send) bool {
	name, end, why := s.txn.misread(r.by)
	if name != "" {
		p.add(Anomaly{
			Name: name, Offset: r.Offset, Value: r.Value, Txn: s.txn.id, Witness: witness(s.Operation, end, r.by), Culprit: blame(r.by),
			Message: fmt.Sprintf("%s returned value %d at offset %d of transaction %d, %s", describe(r.by), r.Value, r.Offset, s.txn.id, why),
		})
	}
	return name != ""
}

// addMissing reports a committed record that no reader got. If readers got past it, but saw another
// part of its transaction, the transaction is torn too.
func (p *partition) addMissing(a Anomaly, slot *slot, read *histories.Operation) {
	if slot.send == noSend || p.sends[slot.send].txn == nil {
		p.add(a)
		return
	}
	s := &p.sends[slot.send]
	t := s.txn
	a.Txn, a.Witness = t.id, append(a.Witness, t.committedBy().Invoked)
	a.Message += fmt.Sprintf("; %s shows that transaction %d committed", describe(t.committedBy()), t.id)
	p.add(a)
	if a.Name == LostWrite && t.seen != nil {
		a.Name, a.Witness = TornTransaction, witness(s.Operation, t.asked, t.seen, read)
		a.Message = fmt.Sprintf("%s returned a part of transaction %d, but %s went past its value %d at offset %d",
			describe(t.seen), t.id, describe(read), a.Value, a.Offset)
		p.add(a)
	}
}
