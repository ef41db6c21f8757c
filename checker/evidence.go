package checker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// Proof returns the events of h that show the anomaly, ascending: its notes, and the completion of
// each operation in Witness. For an operation that never completed, it has the invocation.
func (a *Anomaly) Proof(h *histories.History) []histories.Index {
	events := slices.Clone(a.Notes)
	for _, event := range a.Witness {
		if last := completion(h, event); last != histories.Never {
			event = last
		}
		events = append(events, event)
	}
	slices.Sort(events)
	return events
}

// WrongEvent returns the event of the proof that a correct broker would not have caused. Of events
// that only contradict each other, it returns the last. Without a proof it returns histories.Never.
func (a *Anomaly) WrongEvent(h *histories.History) histories.Index {
	switch proof := a.Proof(h); {
	case len(proof) == 0:
		return histories.Never
	case a.Culprit > 0 && slices.Contains(proof, a.Culprit):
		return a.Culprit
	default:
		return proof[len(proof)-1]
	}
}

// blame builds Anomaly.Culprit: the last completion of some operations, which may be nil.
func blame(operations ...*histories.Operation) (last histories.Index) {
	for _, o := range operations {
		if o != nil && o.Completed != histories.Never {
			last = max(last, o.Completed)
		}
	}
	return last
}

// producerAt returns the produce whose record is at an offset, or nil if it is unknown.
func (p *partition) producerAt(offset api.Offset) *histories.Operation {
	if send := p.at(offset).send; send != noSend {
		return p.sends[send].Operation
	}
	return nil
}

// evidence is what proves an anomaly of a consumer group.
type evidence struct {
	operations []*histories.Operation
	notes      []histories.Index
	members    []uint64
	culprit    histories.Index
	txn        histories.Txn
}

// shownBy returns the evidence that consists of some operations and the members that invoked them.
func shownBy(operations ...*histories.Operation) evidence {
	e := evidence{operations: operations}
	for _, o := range operations {
		if o.Call.Member != 0 {
			e.members = append(e.members, o.Call.Member)
		}
	}
	return e
}

// began adds the start of a member's period of ownership.
func (e evidence) began(s *spell) evidence {
	e.notes, e.members = append(e.notes, s.began), append(e.members, s.member)
	return e
}

// overlap returns the evidence that the period of ownership b began before a had ended.
func overlap(a, b *spell) evidence {
	return evidence{notes: []histories.Index{a.ended}, culprit: b.began}.began(a).began(b)
}

// byFormerOwner returns the evidence that consists of a member's operation, and of the member's
// last period of ownership before it.
func (p *progress) byFormerOwner(o *histories.Operation) evidence {
	e, i := shownBy(o), p.latest(o.Call.Member, o.Invoked)
	if i < 0 {
		return e
	}
	if ended := p.spells[i].ended; ended < o.Invoked {
		e.notes = append(e.notes, ended)
	}
	return e.began(&p.spells[i])
}

// after adds the operation or note by which the group had reached an offset, if there is one.
func (e evidence) after(known mark) evidence {
	if known.by != nil {
		e.operations = append(e.operations, known.by)
	} else if known.offset != histories.NoOffset {
		e.notes = append(e.notes, known.at)
	}
	return e
}

// add reports an anomaly of the group.
func (p *progress) add(name Name, e evidence, offset api.Offset, message string) {
	p.of.add(Anomaly{
		Name: name, Offset: offset, Value: p.of.valueAt(offset), Message: message, Witness: witness(e.operations...),
		Notes: slices.Compact(slices.Sorted(slices.Values(e.notes))), Culprit: e.culprit, Txn: e.txn,
		Group: p.group, Members: slices.Compact(slices.Sorted(slices.Values(e.members))),
	})
}
