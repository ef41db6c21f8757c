package checker

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// A mark says that, at a certain event, all records below an offset were known to be committed, or
// to be processed.
type mark struct {
	at     histories.Index
	offset api.Offset
	// The field by is the operation that showed the offset. It is nil if the offset comes from a
	// member's note in the history, such as Assigned or Processed.
	by *histories.Operation
}

// marks is a list in order of events. Each mark has a higher offset than all earlier ones.
type marks []mark

// keepRising sorts a list by event, and removes each mark that is not higher than all earlier ones.
func keepRising(list []mark) marks {
	slices.SortStableFunc(list, func(a, b mark) int { return cmp.Compare(a.at, b.at) })
	highest := histories.NoOffset
	return slices.DeleteFunc(list, func(m mark) bool {
		if m.offset <= highest {
			return true
		}
		highest = m.offset
		return false
	})
}

// lastBefore returns the last mark before an event. No earlier mark has a higher offset. If there
// is no mark before the event, lastBefore returns a mark with the offset NoOffset.
func (m marks) lastBefore(event histories.Index) mark {
	n, _ := slices.BinarySearchFunc(m, event, func(m mark, i histories.Index) int { return cmp.Compare(m.at, i) })
	if n == 0 {
		return mark{offset: histories.NoOffset}
	}
	return m[n-1]
}
