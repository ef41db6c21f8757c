package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// class is the kind of operation that showed where the log ended. The name of an anomaly depends on
// it.
type class uint8

const (
	byAppend class = iota
	byFetch
	byList
	classes
)

// rank puts reads and appends on one scale, in log order: 2e means "the end of the log is e", and
// 2o+1 means "the record at offset o is appended". So this append lies between the ends o and o+1.
type rank int64

const noUpper rank = math.MaxInt64

// An item is one operation in the linearizability check. It took effect at a time in [invoke,
// deadline], and at a log position in [low, high].
//
// Two items x and y are compared by their fields upper and lower. If x.upper < y.lower, x took
// effect before y, so y must not have completed before x was invoked.
//   - A read has upper = high and lower = low.
//   - A batch has them reversed, upper = low and lower = high, because its records enter the log
//     together. The batch comes before any operation that shows its first record, and after any
//     operation that does not show its last record.
type item struct {
	*histories.Operation
	class            class
	low, high        rank
	upper, lower     rank
	invoke, deadline histories.Index
}

// violation is a pair of operations: y completed before x was invoked, although their offsets show
// that x took effect before y.
type violation struct{ x, y *item }

// sweep finds pairs of operations whose order in real time contradicts their order in the log. It
// groups these violations by the kind of the operation invoked later (append, fetch, ListOffsets),
// and returns the first of each group in log order. The second result counts the pairs checked.
func sweep(items []item) (violations []violation, pairs int64) {
	byUpper := make([]*item, len(items))
	for i := range items {
		byUpper[i] = &items[i]
	}
	byLower := slices.Clone(byUpper)
	slices.SortFunc(byUpper, func(a, b *item) int { return cmp.Or(cmp.Compare(a.upper, b.upper), cmp.Compare(a.invoke, b.invoke)) })
	slices.SortFunc(byLower, func(a, b *item) int { return cmp.Or(cmp.Compare(a.lower, b.lower), cmp.Compare(a.invoke, b.invoke)) })
	// The loop visits each operation y in log order. Among the operations that precede y in the
	// log, latest[c] is the one of kind c (append, fetch or ListOffsets) that was invoked last.
	var latest [classes]*item
	var found [classes]bool
	below := 0
	for _, y := range byLower {
		for ; below < len(byUpper) && byUpper[below].upper < y.lower; below++ {
			x := byUpper[below]
			if l := latest[x.class]; l == nil || x.invoke > l.invoke {
				latest[x.class] = x
			}
		}
		pairs += int64(below)
		for c, x := range latest {
			if x != nil && !found[c] && y.deadline < x.invoke {
				found[c] = true
				violations = append(violations, violation{x, y})
			}
		}
	}
	return violations, pairs
}

// rankItems converts a partition's appends and reads to items for the linearizability check. It
// omits batches whose offsets are unknown or disputed. It adds an anomaly and returns false if a
// read is impossible by itself: the log end that it saw is inside a batch, or its lower bound on
// the log end exceeds its upper bound.
func (p *partition) rankItems(bounds []bound) (items []item, legal bool) {
	items = make([]item, 0, len(p.sends)+len(bounds))
	legal = true
	for i := range p.sends {
		s := &p.sends[i]
		if s.base == histories.NoOffset || s.disputed {
			continue
		}
		low, high := rank(2*s.base+1), rank(2*s.end()-1)
		items = append(items, item{
			Operation: s.Operation, class: byAppend, low: low, high: high, upper: low, lower: high,
			invoke: s.Invoked, deadline: s.deadline(),
		})
	}
	p.report.Appends = len(items)
	for i := range bounds {
		x, ok := p.readItem(&bounds[i])
		legal = legal && ok
		items = append(items, x)
	}
	return items, legal
}

// deadline returns the latest time at which a batch can have entered the log. The batch of a failed
// produce must not be in the log at all, which checkFailed reports. Here it gets no limit: Never.
func (s *send) deadline() histories.Index {
	if s.Outcome == histories.Fail {
		return histories.Never
	}
	return s.Deadline()
}

// span is the range of log end offsets that a read may have seen. Its bounds are ranks: end offset
// e is stored as 2*e, which leaves the odd numbers for the appends in between.
type span struct{ low, high rank }

// widen converts a lower and an upper bound on the log end offset to a span. A log never ends
// inside a batch, so a lower bound there moves up to the batch's end, and an upper bound down to
// its base offset. The second result reports whether the lower bound was moved.
func (p *partition) widen(least, most api.Offset) (s span, inside bool) {
	_, least, inside = p.batchAt(least)
	s = span{rank(2 * least), noUpper}
	if most != noMost {
		most, _, _ = p.batchAt(most)
		s.high = rank(2 * most)
	}
	return s, inside
}

// readItem converts a read to an item for the linearizability check. If the read contradicts
// itself, readItem adds an anomaly, and ok is false.
func (p *partition) readItem(b *bound) (x item, ok bool) {
	s, inside := p.widen(b.least, b.most)
	x = item{
		Operation: b.Operation, class: byFetch, low: s.low, high: s.high, upper: s.high, lower: s.low,
		invoke: b.Invoked, deadline: b.Deadline(),
	}
	if b.Call.Op != histories.Fetch || p.staleName(b.Operation) == EndOffsetRegress {
		x.class = byList
	}
	switch {
	case b.exact() && inside:
		p.insideBatch(b)
		return x, false
	case x.low > x.high:
		p.addViolation(violation{&x, &x})
		return x, false
	}
	return x, true
}

// insideBatch adds an anomaly for a read that returned a log end offset in the middle of a batch.
func (p *partition) insideBatch(b *bound) {
	s := p.sends[p.at(b.least).send]
	p.add(Anomaly{
		Name: EndInsideBatch, Offset: b.least, Value: -1, Witness: witness(b.Operation, s.Operation), Culprit: blame(b.Operation),
		Message: fmt.Sprintf("%s was told the end %d, which is inside the batch of %s (offsets %d to %d)",
			describe(b.Operation), b.least, describe(s.Operation), s.base, s.end()-1),
	})
}
