package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// finalRead is the read of the whole log at the end of the run. It covers the offsets from first to
// next-1.
type finalRead struct {
	first, next api.Offset
	// The field end is the operation that showed that the read had reached the end of the log; nil
	// if the read broke off before.
	end *histories.Operation
	// steps has the fetches that advanced the read, each with the offset that it reached.
	steps []mark
	// got[i] says whether the final read returned slot i; any[i] says whether any fetch did.
	got, any []bool
	// highest is one past the highest offset that any fetch returned.
	highest api.Offset
}

// finalCheck compares a partition with the read of the whole log at the end of the run.
type finalCheck struct{ *partition }

// checkFinalRead reports values that must be in the log but are missing from the final read.
func (p finalCheck) checkFinalRead() {
	p.checkFacts()
	f := p.readFinal()
	p.report.FinalRead = p.finalReadIsEnough(&f)
	p.report.Unread = p.unread(&f)
	if p.deleted {
		return
	}
	if f.end != nil && p.compaction != nil {
		compactionCheck{p.partition, p.compaction}.checkFold(&f)
	} else if f.end != nil && f.first == 0 {
		p.readWholeAt = f.end.Invoked
	}
	for i := range p.slots {
		slot, offset := &p.slots[i], p.slotOffset(i)
		if !p.isDue(slot) || slot.by == nil && p.log == nil {
			continue
		}
		switch {
		case f.got[i]:
		case p.compaction != nil && p.compaction.lost[i]:
		case offset < f.next && p.mayBeGone(i, histories.Never):
		case slot.disputed && slot.send != noSend && p.sends[slot.send].delivered: // at another offset
		case p.sparse && p.passedBy[i] != nil && !f.any[i]:
			p.reportPassed(i, p.passedBy[i])
		case offset >= f.first && offset < f.next:
			p.reportMissing(offset, slot, &f)
		case offset >= f.next && f.end != nil && p.isHeldBack(offset, f.end):
			p.report.HeldBack++
		case offset >= f.next && f.end != nil && p.dueSince(slot) < f.end.Invoked:
			p.reportMissing(offset, slot, &f)
		case offset < f.first && p.log == nil && !f.any[i]:
			p.report.Unjudged++
		case offset >= f.next && !f.any[i] && slot.send != noSend && p.sends[slot.send].Outcome == histories.Ok:
			p.report.late++
		}
	}
}

// dueSince returns the event by which a client knew that a slot's record is committed, or Never.
func (p finalCheck) dueSince(slot *slot) histories.Index {
	since := histories.Never
	if slot.by != nil {
		since = slot.by.Deadline()
	}
	if !p.sparse || slot.send == noSend {
		return since
	}
	s := &p.sends[slot.send]
	if s.txn != nil {
		return s.txn.committedBy().Completed
	}
	return min(since, s.deadline())
}

// reportPassed reports a committed record that nobody read, although a fetch got past it.
func (p finalCheck) reportPassed(i int, read *histories.Operation) {
	slot, offset := &p.slots[i], p.offsets[i]
	p.addMissing(Anomaly{
		Name: LostWrite, Offset: offset, Value: slot.value, Witness: witness(p.producerAt(offset), slot.by, read), Culprit: blame(read),
		Message: fmt.Sprintf("value %d stood at offset %d for %s, and nobody read it, though %s got past it", slot.value, offset, describe(slot.by), describe(read)),
	}, slot, read)
}

// unread counts the acknowledged values that no fetch returned.
func (p finalCheck) unread(f *finalRead) (n int) {
	for i := range p.slots {
		if send := p.slots[i].send; send != noSend && p.sends[send].Outcome == histories.Ok && p.sends[send].isCommitted() && !f.any[i] {
			n++
		}
	}
	return n
}

// readFinal puts the final read together from its fetches, in order of their offsets.
func (p finalCheck) readFinal() finalRead {
	f := finalRead{got: make([]bool, len(p.slots)), any: make([]bool, len(p.slots))}
	var finals []*histories.Operation
	for _, o := range p.fetches {
		if o.Answer == nil {
			continue
		}
		final := o.Call.Final && o.Outcome == histories.Ok
		if final {
			finals = append(finals, o)
		}
		if final || !p.sparse || p.showsCommitted(o) {
			p.markRead(&f, o, final)
		}
	}
	slices.SortFunc(finals, func(a, b *histories.Operation) int {
		return cmp.Or(cmp.Compare(a.Call.Offset, b.Call.Offset), cmp.Compare(a.Invoked, b.Invoked))
	})
	listed := p.listedEnds(&f)
	for i, o := range finals {
		if i == 0 {
			f.first, f.next = o.Call.Offset, o.Call.Offset
		}
		if p.skips(f.next, o.Call.Offset) && !o.Call.Continue {
			break
		}
		if !foundNothing(o) {
			f.next = max(f.next, readTo(o))
			f.end = nil
		} else {
			f.next, f.end = o.Call.Offset, o
		}
		if n := len(f.steps); n == 0 || f.next > f.steps[n-1].offset {
			f.steps = append(f.steps, mark{o.Completed, f.next, o})
		}
	}
	if f.end == nil && listed != nil && !p.skips(f.next, listed.Answer.Offset) {
		f.end = listed
	}
	if f.end != nil && p.stopsAtStable(f.end) && p.mayBeHeldBack(f.end, p.nextDue(f.next)) {
		f.end = nil
	}
	return f
}

// listedEnds returns the ListOffsets call that reported the highest end offset during the final
// read. It also sets f.first and f.next to the log start that ListOffsets reported, because an
// empty log may have no fetch that sets them.
func (p finalCheck) listedEnds(f *finalRead) (latest *histories.Operation) {
	for _, o := range p.lists {
		switch {
		case !o.Call.Final || o.Outcome != histories.Ok:
		case o.Call.Spec == api.OffsetSpec_EARLIEST:
			f.first, f.next = o.Answer.Offset, o.Answer.Offset
		case isSearch(o.Call):
		case latest == nil || o.Answer.Offset >= latest.Answer.Offset:
			latest = o
		}
	}
	return latest
}

// missedBy returns the operation of the final read that should have shown an offset: the fetch that
// went past it, or else the operation that ended the read before it. If the offset lies between two
// fetches, the second result is the earlier one.
func (f *finalRead) missedBy(offset api.Offset) (read, before *histories.Operation) {
	if offset >= f.next {
		return f.end, nil
	}
	i, _ := slices.BinarySearchFunc(f.steps, offset+1, func(m mark, o api.Offset) int { return cmp.Compare(m.offset, o) })
	if read = f.steps[i].by; i > 0 && read.Call.Offset > offset {
		before = f.steps[i-1].by
	}
	return read, before
}

// markRead marks the offsets that a fetch returned.
func (p finalCheck) markRead(f *finalRead, o *histories.Operation, final bool) {
	for _, r := range o.Answer.Records {
		f.highest = max(f.highest, r.Offset+1)
		if i, ok := p.slotIndex(r.Offset); ok {
			f.any[i] = true
			f.got[i] = f.got[i] || final
		}
	}
}

// finalReadIsEnough reports whether the final read went from the log start to the end. If the
// partition was never used, or may have been deleted, no final read is needed.
func (p finalCheck) finalReadIsEnough(f *finalRead) bool {
	if p.deleted {
		return true
	}
	happened := false
	start := api.Offset(0)
	for _, list := range [][]*histories.Operation{p.fetches, p.lists, p.deletes} {
		for _, o := range list {
			happened = happened || o.Outcome == histories.Ok
			if low, ok := startSeen(o); ok {
				start = max(start, low)
			}
		}
	}
	for i := range p.sends {
		happened = happened || p.sends[i].Outcome != histories.Fail
	}
	return !happened || f.end != nil && !p.skips(start, f.first)
}

// reportMissing reports a value that the final read should have returned.
func (p finalCheck) reportMissing(offset api.Offset, slot *slot, f *finalRead) {
	read, before := f.missedBy(offset)
	a := Anomaly{Name: Unseen, Offset: offset, Value: slot.value, Witness: witness(p.producerAt(offset), slot.by, before, read), Culprit: blame(read)}
	if !f.any[p.slotsBelow(offset)] && offset < f.highest {
		a.Name = LostWrite
	}
	a.Message = fmt.Sprintf("value %d stood at offset %d for %s, and the final read from offset %d to %d did not have it",
		slot.value, offset, describe(slot.by), f.first, f.next)
	p.addMissing(a, slot, read)
}

// checkFacts reports values that clients saw, and that the actual log lacks.
func (p finalCheck) checkFacts() {
	if p.log == nil {
		return
	}
	end := api.Offset(0)
	if n := len(p.log.Records); n > 0 {
		end = p.log.Records[n-1].Offset + 1
	}
	for i := range p.slots {
		p.checkFact(p.slotOffset(i), &p.slots[i], end)
	}
}

func (p finalCheck) checkFact(offset api.Offset, slot *slot, end api.Offset) {
	if offset < end && !p.sparse || !slot.seen || slot.by == nil {
		return
	}
	p.broken = true
	p.add(Anomaly{
		Name: LostWrite, Offset: offset, Value: slot.value, Witness: witness(slot.by),
		Message: fmt.Sprintf("value %d stood at offset %d for %s, and the log at the end of the run ends at %d without it",
			slot.value, offset, describe(slot.by), end),
	})
}
