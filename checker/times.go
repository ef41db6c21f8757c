package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// timeCheck checks the answers to ListOffsets requests that look up a time stamp.
type timeCheck struct{ *partition }

// checkTimes checks the answers to searches for time stamps. The record at the returned offset must
// have the returned time stamp, and no record between the log start and this offset may have the
// requested time stamp or a later one. This needs no order of the operations, because the record at
// an offset never changes. Only the end of the log changes, and judgeOrder checks the end.
func (p timeCheck) checkTimes() {
	searches := slices.DeleteFunc(slices.Clone(p.lists), func(o *histories.Operation) bool {
		return o.Outcome != histories.Ok || !isSearch(o.Call)
	})
	if len(searches) == 0 {
		return
	}
	known := p.gatherStamps()
	var leaving []int // the slots, in the order in which compaction may remove their records
	if c := p.compaction; c != nil {
		for i := range c.stays {
			leaving = append(leaving, i)
		}
		slices.SortFunc(leaving, func(a, b int) int { return cmp.Or(cmp.Compare(c.stays[a], c.stays[b]), a-b) })
		slices.SortFunc(searches, func(a, b *histories.Operation) int { return cmp.Compare(a.Completed, b.Completed) })
	}
	for _, o := range searches {
		for ; len(leaving) > 0 && p.mayBeGone(leaving[0], o.Completed); leaving = leaving[1:] {
			known.remove(leaving[0])
		}
		if o.Call.Spec == api.OffsetSpec_AT_TIME {
			p.checkTime(o, known)
		} else if o.Answer.Found {
			p.checkHighest(o, known)
		}
	}
}

// isSearch reports whether a ListOffsets asks for a record by its time stamp.
func isSearch(c *histories.Call) bool {
	return c.Spec == api.OffsetSpec_AT_TIME || c.Spec == api.OffsetSpec_HIGHEST_TIME
}

// checkHighest checks a record that is said to have the highest time stamp. Of several with that time
// stamp any will do, because Kafka's protocol does not say which.
func (p timeCheck) checkHighest(o *histories.Operation, all stamps) {
	found, told := o.Answer.Offset, o.Answer.Time
	stamp, known := p.timeAt(found)
	if known && stamp != told {
		p.wrongTime(o, found, fmt.Sprintf("was told the time stamp %d, and the record there has %d", told, stamp))
		return
	}
	if told == math.MaxInt64 {
		return
	}
	covered := p.slotsBelow(max(found, o.Answer.Next))
	i := all.first(api.Offset(p.slotsBelow(o.Answer.LogStart)), told+1)
	if i < api.Offset(covered) {
		higher := p.slotOffset(int(i))
		stamp, _ = p.timeAt(higher)
		what := fmt.Sprintf("was told %d, though the record at %d has the time stamp %d", told, higher, stamp)
		p.wrongTime(o, higher, what)
	}
}

func (p timeCheck) checkTime(o *histories.Operation, all stamps) {
	found := o.Answer.Offset
	if o.Answer.Found {
		stamp, known := p.timeAt(found)
		switch {
		case found < o.Answer.LogStart:
			p.wrongTime(o, found, fmt.Sprintf("was told offset %d, which is below the log start %d that it was told", found, o.Answer.LogStart))
		case o.Answer.Time < o.Call.Time:
			p.wrongTime(o, found, fmt.Sprintf("was told the time stamp %d, which is before it", o.Answer.Time))
		case known && stamp != o.Answer.Time:
			p.wrongTime(o, found, fmt.Sprintf("was told the time stamp %d, and the record there has %d", o.Answer.Time, stamp))
		}
	}
	if i := all.first(api.Offset(p.slotsBelow(o.Answer.LogStart)), o.Call.Time); i < api.Offset(p.slotsBelow(found)) {
		first := p.slotOffset(int(i))
		stamp, _ := p.timeAt(first)
		p.wrongTime(o, first, fmt.Sprintf("was told offset %d, though the record at %d has the time stamp %d", found, first, stamp))
	}
}

// stamps is a binary tree of the time stamps of a partition's records. The second half of the slice
// has the time stamp of every slot, or noStamp if it is unknown. In the first half, entry i is
// the maximum of the entries 2i and 2i+1.
type stamps []int64

const noStamp = math.MinInt64

func (p timeCheck) gatherStamps() stamps {
	return newStamps(len(p.slots), func(i int) (int64, bool) {
		stamp, known := p.timeAt(p.slotOffset(i))
		return stamp, known && (!p.sparse || p.isDue(&p.slots[i]))
	})
}

func newStamps(slots int, stampOf func(slot int) (stamp int64, known bool)) stamps {
	n := 1
	for n < slots {
		n *= 2
	}
	tree := slices.Repeat(stamps{noStamp}, 2*n)
	for i := range slots {
		if stamp, known := stampOf(i); known {
			tree[n+i] = stamp
		}
	}
	for i := n - 1; i > 0; i-- {
		tree[i] = max(tree[2*i], tree[2*i+1])
	}
	return tree
}

func (t stamps) remove(slot int) {
	i := len(t)/2 + slot
	for t[i] = noStamp; i > 1; i /= 2 {
		t[i/2] = max(t[i], t[i^1])
	}
}

// first searches for a record that has the given time stamp or a later one. The search starts at a
// given slot. It returns the slot of the first such record, or noMost if there is none.
func (t stamps) first(from api.Offset, at int64) api.Offset {
	n := len(t) / 2
	if from >= api.Offset(n) {
		return noMost
	}
	at = max(at, noStamp+1)
	i := n + int(from)
	for t[i] < at {
		for i%2 == 1 {
			i /= 2 // i is a right child: climb until there is a sibling to the right
		}
		if i == 0 {
			return noMost
		}
		i++
	}
	for i < n {
		if i *= 2; t[i] < at {
			i++
		}
	}
	return api.Offset(i - n)
}

// timeAt gives the time stamp of the record at an offset, if it is known.
func (p timeCheck) timeAt(offset api.Offset) (int64, bool) {
	i, ok := p.slotIndex(offset)
	if !ok || p.slots[i].send == noSend {
		return 0, false
	}
	s := &p.sends[p.slots[i].send]
	switch {
	case s.Outcome == histories.Ok && s.Answer.Time != 0:
		return s.Answer.Time, true
	case s.Outcome != histories.Ok && s.Call.MayStamp:
		return 0, false
	}
	k := offset - s.base
	if s.base == histories.NoOffset || k < 0 || k >= api.Offset(len(s.Call.Times)) {
		return 0, false
	}
	return s.Call.Times[k], true
}

func (p timeCheck) wrongTime(o *histories.Operation, offset api.Offset, what string) {
	sought := fmt.Sprintf("time stamp %d", o.Call.Time)
	if o.Call.Spec == api.OffsetSpec_HIGHEST_TIME {
		sought = "the highest time stamp"
	}
	p.add(Anomaly{
		Name: WrongTimeOffset, Offset: offset, Value: p.valueAt(offset), Witness: witness(o, p.producerAt(offset)), Culprit: blame(o),
		Message: fmt.Sprintf("%s, which looked for %s, %s", describe(o), sought, what),
	})
}
