package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// pollCheck has the checks of fetches and produces that work without knowing the order of
// concurrent operations.
type pollCheck struct{ *partition }

// checkPolls checks that the records of a fetch are in order and begin at the requested offset. If
// the flag Continue is set, the fetch must begin where the last fetch of its process ended.
func (p pollCheck) checkPolls() {
	// A position says how far a process has read.
	type position struct {
		// next is the offset after the last record that the process was given.
		next api.Offset
		// by is the fetch that returned this record.
		by *histories.Operation
	}
	positions := make(map[histories.Process]position)
	for _, o := range p.fetches {
		if before, known := positions[o.Process]; o.Call.Continue && known && p.misses(o, before.next, o.Call.Offset) {
			p.add(wrongStart(o, before.by, o.Call.Offset, before.next))
		}
		p.checkNext(o)
		if o.Answer == nil || len(o.Answer.Records) == 0 {
			continue
		}
		records := o.Answer.Records
		if p.misses(o, o.Call.Offset, records[0].Offset) && !p.mayJump(o) {
			p.add(wrongStart(o, nil, records[0].Offset, o.Call.Offset))
		}
		p.checkRecords(o)
		positions[o.Process] = position{records[len(records)-1].Offset + 1, o}
		if o.Outcome != histories.Ok {
			// A failed fetch may have returned records. The client may continue after them, or read
			// them again.
			delete(positions, o.Process)
		}
	}
}

// misses reports whether a fetch that should go on at one offset is wrong to go on at another.
func (p pollCheck) misses(o *histories.Operation, want, got api.Offset) bool {
	return got < want || got > want && p.missed(o, want, got) >= want
}

// missed returns the offset of a record that a fetch misses by a jump. It is below from if there is none.
func (p pollCheck) missed(o *histories.Operation, from, to api.Offset) api.Offset {
	if p.compaction == nil || o.Completed < p.compaction.since {
		return p.lastDue(to, o.Call.Isolation)
	}
	if kept := p.nextKept(from, o.Completed); kept < to {
		return kept
	}
	return histories.NoOffset
}

// checkNext checks that a fetch does not send its reader past a record.
func (p pollCheck) checkNext(o *histories.Operation) {
	if o.Answer == nil || o.Answer.Next == 0 {
		return
	}
	for j := range jumpsOf(o) {
		if j.to == o.Answer.Next && p.misses(o, j.from, j.to) {
			missed := p.missed(o, j.from, j.to)
			p.add(Anomaly{
				Name: PollSkip, Offset: missed, Value: p.valueAt(missed), Witness: witness(o),
				Message: fmt.Sprintf("%s was told to go on at offset %d, past the record at %d", describe(o), j.to, missed),
			})
		}
	}
}

// wrongStart returns the anomaly of a fetch that began at the wrong offset.
func wrongStart(o, before *histories.Operation, got, want api.Offset) Anomaly {
	a := Anomaly{Name: PollSkip, Offset: got, Value: -1, Witness: witness(before, o)}
	if got < want {
		a.Name = NonmonotonicPoll
	}
	if before == nil {
		a.Message = fmt.Sprintf("%s was given offset %d first", describe(o), got)
	} else {
		a.Message = fmt.Sprintf("%s began at offset %d, though %s had left process %d at %d", describe(o), got, describe(before), o.Process, want)
	}
	return a
}

// checkRecords checks that the records of a fetch follow each other, and are all below the high
// watermark in its answer. Those of a committed read must be below the stable offset.
func (p pollCheck) checkRecords(o *histories.Operation) {
	records := o.Answer.Records
	limit, mark := "high watermark", o.Answer.HighWatermark
	if o.Answer.Stable != nil && p.stopsAtStable(o) {
		limit, mark = "stable offset", *o.Answer.Stable
	}
	if last := records[len(records)-1]; mark != histories.NoOffset && last.Offset >= mark {
		p.add(Anomaly{
			Name: UncommittedRead, Offset: last.Offset, Value: last.Value, Witness: witness(o),
			Message: fmt.Sprintf("%s was given offset %d, and its %s is %d", describe(o), last.Offset, limit, mark),
		})
	}
	for i := 1; i < len(records); i++ {
		last, here := records[i-1], records[i]
		a := Anomaly{Offset: here.Offset, Value: here.Value, Witness: witness(o)}
		switch {
		case !p.misses(o, last.Offset+1, here.Offset):
			continue
		case here.Offset > last.Offset:
			a.Name = IntPollSkip
		default:
			a.Name = IntNonmonotonicPoll
		}
		a.Message = fmt.Sprintf("%s was given offset %d right after offset %d", describe(o), here.Offset, last.Offset)
		p.add(a)
	}
}

// checkSends checks that the batches of each process, and of each producer, are in the log in the
// order in which they were sent.
func (p pollCheck) checkSends() {
	lasts := make(map[histories.Process]*send)
	var numbered []*send
	for i := range p.sends {
		s := &p.sends[i]
		if s.Call.Producer != 0 && (s.base != histories.NoOffset || s.Outcome != histories.Fail) {
			numbered = append(numbered, s)
		}
		if s.base == histories.NoOffset {
			continue
		}
		if last := lasts[s.Process]; last != nil && s.base < last.base {
			p.reportDisorder(NonmonotonicSend, last, s, "were sent by one process one after the other")
		}
		lasts[s.Process] = s
	}
	slices.SortFunc(numbered, func(a, b *send) int {
		return cmp.Or(
			cmp.Compare(a.Call.Producer, b.Call.Producer), cmp.Compare(a.Call.Epoch, b.Call.Epoch),
			cmp.Compare(a.Call.Sequence, b.Call.Sequence), cmp.Compare(a.Invoked, b.Invoked))
	})
	p.checkSequences(numbered)
	p.checkProducers(slices.DeleteFunc(numbered, func(s *send) bool { return s.base == histories.NoOffset }))
}

// checkSequences checks the sequence numbers in each epoch of a producer. They begin at 0, do not
// repeat, and have no gap except where a batch of unknown outcome may stand.
func (p pollCheck) checkSequences(sends []*send) {
	var before, placed *send // the previous batch; the latest batch whose offset is known
	var reach int64          // the highest sequence at which the next batch can begin without a gap
	for _, s := range sends {
		if before == nil || before.Call.Producer != s.Call.Producer || before.Call.Epoch != s.Call.Epoch {
			before, placed, reach = nil, nil, 0
		}
		first := int64(s.Call.Sequence)
		switch {
		case s.base == histories.NoOffset:
		case first > reach:
			p.outOfSequence(s, before, fmt.Sprintf("begins at sequence %d, and no batch before it goes beyond %d", first, reach))
		case placed != nil && first < int64(placed.Call.Sequence)+int64(placed.size()):
			p.outOfSequence(s, placed, "has sequences that another batch has too")
		}
		if before, reach = s, max(reach, first+int64(s.size())); s.base != histories.NoOffset {
			placed = s
		}
	}
}

func (p pollCheck) outOfSequence(s, other *send, why string) {
	a := Anomaly{Name: BrokenSequence, Offset: s.base, Value: s.Call.Values[0], Witness: witness(s.Operation), Culprit: blame(s.Operation)}
	if other != nil {
		a.Witness = witness(other.Operation, s.Operation)
	}
	a.Message = fmt.Sprintf("%s stands at offset %d and %s", describe(s.Operation), s.base, why)
	p.add(a)
}

// checkProducers checks that, of two batches of a producer, the one with the newer epoch or the
// higher sequence number has the higher offset.
func (p pollCheck) checkProducers(sends []*send) {
	// Sequence numbers wrap from 2^31-1 to 0. Two that are this far apart may lie on either side of
	// the wrap, so they are not compared.
	const far = 1 << 30
	for i := 1; i < len(sends); i++ {
		a, b := sends[i-1], sends[i]
		if a.Call.Producer != b.Call.Producer || a.base < b.base {
			continue
		}
		switch {
		case a.Call.Epoch != b.Call.Epoch:
			p.reportDisorder(Unfenced, a, b, "are of one producer, the second of a newer epoch")
		case a.txn != nil && a.txn == b.txn && b.Call.Sequence-a.Call.Sequence < far:
			p.reportDisorder(IntNonmonotonicSend, a, b, "are of one transaction, by ascending sequence")
		case b.Call.Sequence-a.Call.Sequence < far && a.Process != b.Process:
			p.reportDisorder(NonmonotonicSend, a, b, "are of one producer, by ascending sequence")
		}
	}
}

// reportDisorder reports two batches that are in the log in the wrong order.
func (p pollCheck) reportDisorder(name Name, first, second *send, why string) {
	wrong := second // it has overtaken the first
	if name == Unfenced {
		wrong = first // its epoch was over
	}
	p.add(Anomaly{
		Name: name, Offset: second.base, Value: second.Call.Values[0], Witness: witness(first.Operation, second.Operation),
		Culprit: blame(wrong.Operation),
		Message: fmt.Sprintf("%s and %s %s, but stand at offsets %d and %d",
			describe(first.Operation), describe(second.Operation), why, first.base, second.base),
	})
}
