package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/histories"
)

// jepsenNote returns the note that marks a history of Jepsen's kafka workload, or nil.
func jepsenNote(h *histories.History) *histories.Note {
	for i := range h.Events {
		if h.Events[i].Op == histories.Jepsen {
			return h.Events[i].Note
		}
	}
	return nil
}

// hasAllPolls reports whether the history is Jepsen's, and none of its polls was left out. That
// workload deletes nothing and reads everything, so an unread record is missing.
func (p *partition) hasAllPolls() bool { return p.jepsen != nil && p.jepsen.Target == "" }

// mayJump reports whether a fetch is of a client of Jepsen whose partition may have moved.
func (p *partition) mayJump(o *histories.Operation) bool {
	return p.jepsen != nil && o.Call.Group != ""
}

// markPolled sets send.polled and send.delivered.
func (p *partition) markPolled() {
	for _, o := range p.fetches {
		for _, r := range fetchedRecords(o) {
			if from := p.origins[r.Value]; from.partition == p {
				s := from.sendOfValue()
				s.polled, s.delivered = true, s.delivered || o.Outcome == histories.Ok
			}
		}
	}
}

// holdsOffset reports whether a produce was told an offset that it must keep. Other systems may reuse
// the offsets of a transaction that did not commit.
func (p *partition) holdsOffset(s *send) bool {
	return s.Outcome == histories.Ok && (p.jepsen == nil || s.polled || s.isCommitted())
}

// jepsenCheck has the checks that only Jepsen's histories need.
type jepsenCheck struct {
	*partition
	// allowed collects what Jepsen names, but Kafka allows.
	allowed *findings
}

// checkJepsen fills report.Allowed, and returns what could not be judged.
func (r *run) checkJepsen(report *Report) (unjudged []string) {
	if r.jepsen == nil {
		return nil
	}
	if r.jepsen.Target != "" {
		unjudged = append(unjudged, fmt.Sprintf("not judged: %q, and so whether records are lost", r.jepsen.Target))
	}
	allowed := newFindings()
	for _, p := range r.partitions {
		c := jepsenCheck{p, allowed}
		c.checkUnseen()
		c.noteJumps()
		c.noteInterleaving()
		if o := c.checkFailedPolls(); o != nil {
			unjudged = append(unjudged, fmt.Sprintf("%v: not judged: %s returned a record of a failed operation, but did not end :ok itself", p.key, describe(o)))
		}
	}
	r.noteWriteCycles(allowed)
	report.Allowed = allowed.sorted()
	return unjudged
}

// checkUnseen reports acknowledged values that no poll returned, unless they are reported as lost.
func (p jepsenCheck) checkUnseen() {
	for i := 0; p.hasAllPolls() && i < len(p.sends); i++ {
		s := &p.sends[i]
		by := s.Operation
		if s.txn != nil {
			by = s.txn.ended
		}
		if s.delivered || by == nil || by.Outcome != histories.Ok || !s.isCommitted() {
			continue
		}
		if slot, ok := p.slotIndex(s.base); !ok || p.passedBy[slot] == nil {
			p.add(Anomaly{
				Name: Unseen, Offset: s.base, Value: s.Call.Values[0], Txn: s.Call.Txn, Witness: witness(s.Operation, by),
				Message: fmt.Sprintf("value %d was acknowledged by %s, and no successful poll returned it", s.Call.Values[0], describe(by)),
			})
		}
	}
}

// inJepsensOrder moves two names to the end of a list: Unseen, which any history has that was cut
// short, and TornTransaction, which Jepsen reports as a lost write.
func inJepsensOrder(all []Anomaly) []Anomaly {
	var others, last []Anomaly
	for _, a := range all {
		if a.Name == Unseen || a.Name == TornTransaction {
			last = append(last, a)
		} else {
			others = append(others, a)
		}
	}
	return append(others, last...)
}

// checkFailedPolls checks the polls of operations that did not end :ok. Like Jepsen, it reports only
// those that returned their own transaction's records. It returns one that had an aborted record, or nil.
func (p jepsenCheck) checkFailedPolls() (doubtful *histories.Operation) {
	for _, o := range p.fetches {
		if o.Outcome == histories.Ok {
			continue
		}
		p.eachTransactional(o, func(r sighting, s *send) {
			if s.txn.id == o.Call.Txn {
				p.reportMisread(r, s)
			} else if s.txn.isAborted() {
				doubtful = cmp.Or(doubtful, o)
			}
		})
	}
	return doubtful
}

// noteJumps notes where a subscriber skipped records, or got some again.
func (p jepsenCheck) noteJumps() {
	for _, o := range p.fetches {
		if records := fetchedRecords(o); p.mayJump(o) && len(records) > 0 && (pollCheck{p.partition}).misses(o, o.Call.Offset, records[0].Offset) {
			a := wrongStart(o, nil, records[0].Offset, o.Call.Offset)
			a.Message += ", after its client had subscribed"
			p.allowed.add(p.key, a)
		}
	}
}

// noteInterleaving notes records of others between two records of one transaction.
func (p jepsenCheck) noteInterleaving() {
	var sends []*send
	for i := range p.sends {
		if s := &p.sends[i]; s.txn != nil && s.base != histories.NoOffset {
			sends = append(sends, s)
		}
	}
	slices.SortStableFunc(sends, func(a, b *send) int { return cmp.Compare(a.base, b.base) })
	last := make(map[*transaction]*send)
	for _, s := range sends {
		if before := last[s.txn]; before != nil && p.skips(before.end(), s.base) {
			p.allowed.add(p.key, Anomaly{
				Name: IntSendSkip, Offset: s.base, Value: s.Call.Values[0], Txn: s.txn.id, Witness: witness(before.Operation, s.Operation),
				Message: fmt.Sprintf("transaction %d wrote at offsets %d and %d, with another record in between", s.txn.id, before.base, s.base),
			})
		}
		last[s.txn] = s
	}
}
