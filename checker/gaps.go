package checker

import (
	"cmp"
	"iter"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// gaps describes a sparse partition: one in which some offsets have no record for a reader, such as
// those of markers and aborted batches. A reader may pass any offset that is not known to have one.
type gaps struct {
	// offsets[i] is the offset of slot i. They ascend, and are all offsets known to hold a record.
	offsets []api.Offset
	// due has those of the offsets whose records a committed read must return.
	due []api.Offset
	// passedBy[i] is a committed fetch that went past slot i without returning it, or nil. In
	// Jepsen's histories it is any fetch that returned a later record.
	passedBy []*histories.Operation
}

// slotIndex returns the index of an offset in p.slots, if it has one.
func (p *partition) slotIndex(offset api.Offset) (int, bool) {
	if p.sparse {
		return slices.BinarySearch(p.offsets, offset)
	}
	return int(offset), offset >= 0 && offset < api.Offset(len(p.slots))
}

// slotsBelow returns how many slots have lower offsets than the given one.
func (p *partition) slotsBelow(offset api.Offset) int {
	i, _ := p.slotIndex(offset)
	return min(max(i, 0), len(p.slots))
}

func (p *partition) slotOffset(i int) api.Offset {
	if p.sparse {
		return p.offsets[i]
	}
	return api.Offset(i)
}

// gatherOffsets fills p.offsets. One record of a batch tells the offsets of all its records.
func (p *partition) gatherOffsets() {
	bases := slices.Repeat([]api.Offset{histories.NoOffset}, len(p.sends))
	p.eachSighting(func(r histories.Record, _ *histories.Operation, _ source) {
		if r.Corrupt || r.Offset < 0 || r.Offset > mostOffset {
			return
		}
		from := p.origins[r.Value]
		switch base := r.Offset - api.Offset(from.position); {
		case from.partition != p || base < 0:
			p.offsets = append(p.offsets, r.Offset)
		case bases[from.send] == histories.NoOffset:
			bases[from.send] = base
			for k := range from.sendOfValue().size() {
				p.offsets = append(p.offsets, base+api.Offset(k))
			}
		case bases[from.send] != base:
			p.offsets = append(p.offsets, r.Offset)
		}
	})
	slices.Sort(p.offsets)
	p.offsets = slices.Compact(p.offsets)
}

// isDue reports whether a committed read must return the record of a slot.
func (p *partition) isDue(s *slot) bool {
	return s.seen && (s.send == noSend || p.sends[s.send].isCommitted())
}

// lastDue returns the highest offset below a limit whose record a reader must get, or NoOffset.
func (p *partition) lastDue(limit api.Offset, isolation api.Isolation) api.Offset {
	if !p.sparse {
		return limit - 1
	}
	due := p.due
	if isolation == api.Isolation_READ_UNCOMMITTED {
		due = p.offsets
	}
	if n, _ := slices.BinarySearch(due, limit); n > 0 {
		return due[n-1]
	}
	return histories.NoOffset
}

// nextDue returns the lowest offset, from the given one on, whose record a committed read must
// return, or noMost.
func (p *partition) nextDue(from api.Offset) api.Offset {
	if !p.sparse {
		return from
	}
	if n, _ := slices.BinarySearch(p.due, from); n < len(p.due) {
		return p.due[n]
	}
	return noMost
}

// skips reports whether a committed reader misses a record if it jumps from one offset to another.
func (p *partition) skips(from, to api.Offset) bool { return p.nextDue(from) < to }

// A jump is a range of offsets that a fetch went past without returning a record.
type jump struct {
	from, to api.Offset
	by       *histories.Operation
}

// jumpsOf yields the jumps of a fetch that has an answer.
func jumpsOf(o *histories.Operation) iter.Seq[jump] {
	return func(yield func(jump) bool) {
		next := o.Call.Offset
		for _, r := range o.Answer.Records {
			if r.Offset > next && !yield(jump{next, r.Offset, o}) {
				return
			}
			next = max(next, r.Offset+1)
		}
		if o.Answer.Next > next {
			yield(jump{next, o.Answer.Next, o})
		}
	}
}

// findGaps fills p.due and p.passedBy.
func (p *partition) findGaps() {
	for i, offset := range p.offsets {
		if p.isDue(&p.slots[i]) {
			p.due = append(p.due, offset)
		}
	}
	var jumps []jump
	for _, o := range p.fetches {
		switch {
		case !p.showsCommitted(o) || p.compaction != nil: // compactionCheck judges those jumps
		case p.hasAllPolls():
			jumps = append(jumps, jump{0, readTo(o) - 1, o})
		case p.jepsen == nil:
			jumps = slices.AppendSeq(jumps, jumpsOf(o))
		}
	}
	slices.SortStableFunc(jumps, func(a, b jump) int { return cmp.Compare(a.from, b.from) })
	p.passedBy = make([]*histories.Operation, len(p.slots))
	i := 0
	for _, j := range jumps {
		for i = max(i, p.slotsBelow(j.from)); i < len(p.offsets) && p.offsets[i] < j.to; i++ {
			p.passedBy[i] = j.by
		}
	}
}

// readTo returns the offset at which a reader goes on after a fetch that has an answer.
func readTo(o *histories.Operation) api.Offset {
	next := o.Call.Offset
	if records := o.Answer.Records; len(records) > 0 {
		next = records[len(records)-1].Offset + 1
	}
	if o.Answer.Next > 0 {
		return max(next, o.Answer.Next)
	}
	return next
}

// foundNothing reports whether a fetch was told that there is nothing to read at its offset yet.
func foundNothing(o *histories.Operation) bool {
	return o.Outcome == histories.Ok && len(o.Answer.Records) == 0 && readTo(o) == o.Call.Offset
}

// judgeSparseOrder is judgeOrder for a sparse partition. The rank sweep works with any offsets.
// Porcupine's model has no gaps, so it judges a copy without them.
func (p *partition) judgeSparseOrder(bounds []bound) {
	p.report.Sweep = p.sweepEnds(bounds)
	dense := p.closeGaps(bounds)
	dense.judgeOrder(bounds)
	r := &dense.report
	p.report.Porcupine, p.report.Raw, p.report.Windows, p.report.Steps = r.Porcupine, r.Raw, r.Windows, r.Steps
	for _, a := range dense.findings.list {
		if a.Name == JudgesDisagree {
			p.add(a)
		}
	}
}

// closeGaps returns a copy of the partition in which each offset is its slot's index. It changes the
// bounds to match.
func (p *partition) closeGaps(bounds []bound) *partition {
	dense := &partition{key: p.key, findings: newFindings(), log: &Log{}, sends: p.sends}
	dense.slots = p.slots
	if n := len(p.offsets); n > 0 && p.offsets[n-1] >= api.Offset(n) { // otherwise no base changes
		dense.sends = slices.Clone(p.sends)
	}
	for i := range dense.sends {
		if s := &dense.sends[i]; s.base != histories.NoOffset {
			s.base = api.Offset(p.slotsBelow(s.base))
		}
	}
	for i := range bounds {
		b := &bounds[i]
		if b.least = api.Offset(p.slotsBelow(b.least)); b.most != noMost {
			b.most = api.Offset(p.slotsBelow(b.most))
		}
	}
	return dense
}
