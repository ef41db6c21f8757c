package checker

import (
	"fmt"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// stableCheck checks that the stable offset of a sparse partition moves on when transactions end.
type stableCheck struct{ *partition }

// isLatest reports whether an operation is a ListOffsets that returned the end of what it sees.
func isLatest(o *histories.Operation) bool {
	return o.Call.Op == histories.ListOffsets && o.Outcome == histories.Ok && o.Call.Spec == api.OffsetSpec_LATEST
}

// stableSeen returns the lower bound that a read's answer puts on the stable offset.
func (p stableCheck) stableSeen(o *histories.Operation) api.Offset {
	switch {
	case o.Outcome != histories.Ok:
	case o.Answer.Stable != nil:
		return *o.Answer.Stable
	case !p.stopsAtStable(o):
	case isLatest(o):
		return o.Answer.Offset
	case o.Call.Op == histories.Fetch && o.Call.Isolation == api.Isolation_COMMITTED_RECORDS:
		return o.Answer.HighWatermark
	}
	return 0
}

// checkStale reports committed reads that ended below a record that was readable before they began.
// Only the answers that a quorum confirms count: the latest offset, and that a fetch found nothing.
func (p stableCheck) checkStale(reads []*histories.Operation) {
	readable, shown := p.findReadable(), p.firstBeyond(reads, p.stableSeen)
	for _, o := range reads {
		end := o.Call.Offset
		if isLatest(o) {
			end = o.Answer.Offset
		} else if o.Call.Op != histories.Fetch || !foundNothing(o) {
			continue
		}
		i, ok := p.slotIndex(p.nextDue(end))
		if !ok || !p.stopsAtStable(o) || p.slots[i].disputed {
			continue
		}
		if by := earlier(readable[i], shown[i]); by != nil && by.Completed < o.Invoked {
			offset, value := p.offsets[i], p.slots[i].value
			p.add(Anomaly{
				Name: p.staleName(o), Offset: offset, Value: value, Txn: by.Call.Txn, Witness: witness(p.producerAt(offset), by, o), Culprit: blame(o),
				Message: fmt.Sprintf("%s ended below value %d at offset %d, though no open transaction held it back after %s", describe(o), value, offset, describe(by)),
			})
		}
	}
}

// firstBeyond returns, for each slot, the earliest of the reads that reached beyond it, or nil.
func (p stableCheck) firstBeyond(reads []*histories.Operation, reach func(*histories.Operation) api.Offset) []*histories.Operation {
	first := make([]*histories.Operation, len(p.slots))
	for _, o := range reads {
		if n := p.slotsBelow(reach(o)); n > 0 {
			first[n-1] = earlier(first[n-1], o)
		}
	}
	for i := len(first) - 2; i >= 0; i-- {
		first[i] = earlier(first[i], first[i+1])
	}
	return first
}

// findReadable returns, for each slot, the operation after which its record was certainly below the
// stable offset, or nil. By then the record was in the log, and every transaction that may have
// written before it had ended.
func (p stableCheck) findReadable() []*histories.Operation {
	// Only a returned record proves that the transactions before it have ended, because a deletion
	// moves the stable offset past the first records of an open one.
	readable := p.firstBeyond(p.fetches, func(o *histories.Operation) api.Offset {
		if records := fetchedRecords(o); len(records) > 0 && p.stopsAtStable(o) {
			return records[len(records)-1].Offset + 1
		}
		return 0
	})
	unplaced := p.unplacedEnds()
	var last *histories.Operation // the last end of the transactions up to slot i
	for i := range p.slots {
		if p.slots[i].send == noSend {
			continue
		}
		s := &p.sends[p.slots[i].send]
		if s.txn != nil {
			end := earlier(s.txn.ended, readable[i])
			if end == nil {
				break
			}
			last = later(last, end)
		}
		sent := sort.Search(len(p.sends), func(k int) bool { return p.sends[k].Invoked > s.Completed })
		if s.Outcome == histories.Ok && sent <= len(unplaced) {
			readable[i] = earlier(readable[i], later(later(last, unplaced[sent-1]), s.Operation))
		}
	}
	return readable
}

// unplacedEnds is about the transactions that may have a batch at an unknown offset. Element i is
// the last end of those among p.sends[:i+1], or nil. The list stops at the first without a known end.
func (p stableCheck) unplacedEnds() (ends []*histories.Operation) {
	var last *histories.Operation
	for i := range p.sends {
		if s := &p.sends[i]; s.txn != nil && p.isWild(s) {
			if s.txn.ended == nil {
				break
			}
			last = later(last, s.txn.ended)
		}
		ends = append(ends, last)
	}
	return ends
}

// later returns the operation that completed last. Either may be nil.
func later(a, b *histories.Operation) *histories.Operation {
	if a == nil || b != nil && b.Completed > a.Completed {
		return b
	}
	return a
}

// checkStuck reports a stable offset that is below the end of the log in the final read, and is
// never seen to move on.
func (p stableCheck) checkStuck(reads []*histories.Operation) {
	var last *histories.Operation
	stable := api.Offset(0)
	for _, o := range reads {
		stable = max(stable, p.stableSeen(o))
		if o.Call.Final && tellsStable(o) {
			last = later(last, o)
		}
	}
	if last == nil || p.stableSeen(last) < stable || p.mayBeHeldBack(last, stable) {
		return
	}
	by := p.endBeyond(stable, last, reads)
	if by == nil {
		return
	}
	a := Anomaly{Name: Stuck, Offset: stable, Value: p.valueAt(stable), Witness: witness(p.producerAt(stable), by, last), Culprit: blame(last)}
	a.Message = fmt.Sprintf("the stable offset is still %d for %s of the final read, though %s shows that the log goes further", stable, describe(last), describe(by))
	if produce := p.producerAt(stable); produce != nil && produce.Call.Txn != 0 {
		a.Txn = produce.Call.Txn
		a.Message += fmt.Sprintf("; the record there is of transaction %d", a.Txn)
	}
	p.add(a)
	p.stuckAt = &stable
}

// isHeldBack reports whether a stuck stable offset explains why the final read ended before an offset. The high
// watermark must not show that the log itself ends before the offset.
func (p *partition) isHeldBack(offset api.Offset, end *histories.Operation) bool {
	if p.stuckAt == nil || offset < *p.stuckAt || !p.stopsAtStable(end) {
		return false
	}
	tellsWatermark := end.Call.Op == histories.Fetch && end.Call.Isolation == api.Isolation_READ_COMMITTED
	return !tellsWatermark || end.Answer.HighWatermark == histories.NoOffset || offset < end.Answer.HighWatermark
}

// mayBeHeldBack reports whether an open transaction may rightly have kept an operation of the final
// read from getting past an offset.
func (p *partition) mayBeHeldBack(read *histories.Operation, offset api.Offset) bool {
	return p.openTransactions && slices.ContainsFunc(p.sends, func(s send) bool {
		return s.txn != nil && s.Outcome != histories.Fail && s.txn.endedAt() > read.Invoked &&
			(s.base == histories.NoOffset || s.base <= offset)
	})
}

// tellsStable reports whether a read's answer has the stable offset itself, not just a lower bound.
func tellsStable(o *histories.Operation) bool {
	if o.Call.Op == histories.ListOffsets {
		return isLatest(o) && o.Call.Isolation == api.Isolation_READ_COMMITTED
	}
	return o.Outcome == histories.Ok && o.Answer.Stable != nil ||
		foundNothing(o) && o.Call.Isolation == api.Isolation_COMMITTED_RECORDS && o.Answer.HighWatermark >= 0
}

// endBeyond returns an operation by which the log went beyond an offset at the time of a read, or nil.
func (p stableCheck) endBeyond(offset api.Offset, read *histories.Operation, reads []*histories.Operation) *histories.Operation {
	if read.Answer.HighWatermark > offset {
		return read
	}
	for i := range p.sends {
		if s := &p.sends[i]; s.Outcome == histories.Ok && s.Completed < read.Invoked && s.Answer.Offset >= offset {
			return s.Operation
		}
	}
	for _, o := range reads {
		if isLatest(o) && o.Completed < read.Invoked && o.Answer.Offset > offset {
			return o
		}
	}
	return nil
}
