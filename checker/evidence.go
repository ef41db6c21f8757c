package checker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// evidence is what proves an anomaly of a consumer group.
type evidence struct {
	operations []*histories.Operation
	notes      []histories.Index
	members    []uint64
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

// after adds the operation or note from which an offset is known to be committed.
func (e evidence) after(known mark) evidence {
	if known.by == nil {
		e.notes = append(e.notes, known.at)
	} else {
		e.operations = append(e.operations, known.by)
	}
	return e
}

// add reports an anomaly of the group.
func (p *progress) add(name Name, e evidence, offset api.Offset, message string) {
	p.of.add(Anomaly{
		Name: name, Offset: offset, Value: p.of.valueAt(offset), Message: message, Witness: witness(e.operations...),
		Notes: slices.Compact(slices.Sorted(slices.Values(e.notes))),
		Group: p.group, Members: slices.Compact(slices.Sorted(slices.Values(e.members))),
	})
}
