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
	// The field by is the operation from which the offset is known. It is nil if the offset comes
	// from a consumer event that is not an operation, such as Assigned or Processed.
	by *histories.Operation
}

// marks tracks a committed or processed offset over time. It is sorted by event index, and its
// offsets strictly increase.
type marks []mark

// keepRising sorts list by event index, and keeps only the elements whose offset exceeds all
// earlier ones.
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

// firstAbove returns the first element of m that is above an offset. There must be one.
func (m marks) firstAbove(offset api.Offset) mark {
	n, _ := slices.BinarySearchFunc(m, offset+1, func(m mark, o api.Offset) int { return cmp.Compare(m.offset, o) })
	return m[n]
}

// lastBefore returns the last element of m before the given event, which has the highest offset
// known by then. If there is none, the result's offset is NoOffset.
func (m marks) lastBefore(event histories.Index) mark {
	n, _ := slices.BinarySearchFunc(m, event, func(m mark, i histories.Index) int { return cmp.Compare(m.at, i) })
	if n == 0 {
		return mark{offset: histories.NoOffset}
	}
	return m[n-1]
}
