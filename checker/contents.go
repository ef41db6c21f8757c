package checker

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// contents maps offsets to values, and values to offsets.
type contents struct {
	// slots[o] is the state of offset o. There are as many slots as values were sent, because a
	// legal log cannot be longer. A sparse partition has a slot for each of gaps.offsets instead.
	slots []slot
	// beyond has the state of the offsets that a client saw outside the range of slots.
	beyond map[api.Offset]*slot
	// places[i] is where the i-th value sent to the partition was first seen.
	places []place
	// contrary lists each sighting of a record that contradicts an earlier sighting: a second value
	// at one offset, or a second offset for one value.
	contrary []sighting
	// known is the set of the records in contrary, so that none is listed twice.
	known map[histories.Record]bool
	// broken: some offsets and values contradict each other. The linearizability check skips them.
	broken bool
}

// slot is the state of one offset.
type slot struct {
	seen  bool
	value histories.Value
	// The field by is the operation that saw the value first. It is nil if the value is known from
	// the simulation's final log (Facts).
	by *histories.Operation
	// The field send is the index of the produce that sent the value, or noSend.
	send int32
	// disputed: other values were seen here, or this value was seen elsewhere, or nobody sent it.
	disputed bool
}

const noSend int32 = -1

// place is the offset where a value was first seen.
type place struct {
	seen   bool
	offset api.Offset
	by     *histories.Operation
}

// mostOffset is the highest valid offset. The linearizability check doubles offsets (see the type
// rank), and the result has to fit into an int64.
const mostOffset = histories.MaxOffset

// source says how a value at an offset became known: from the simulation's final log (Facts), an
// acknowledgement or a fetch.
type source uint8

const (
	inFacts source = iota
	acknowledged
	fetched
)

// readContents collects which value was seen at which offset.
func (p *partition) readContents() {
	if p.jepsen != nil {
		p.markPolled()
	}
	n := p.values
	if p.sparse {
		p.gatherOffsets()
		n = len(p.offsets)
	}
	p.slots = make([]slot, n)
	for i := range p.slots {
		p.slots[i].send = noSend
	}
	p.beyond = make(map[api.Offset]*slot)
	p.places = make([]place, p.values)
	p.eachSighting(p.noteRecord)
	p.reportDisputes()
}

// eachSighting visits the records in the simulation's final log, then those in acknowledgements, then
// those in fetches of any outcome and in acquires.
func (p *partition) eachSighting(visit func(histories.Record, *histories.Operation, source)) {
	if p.log != nil {
		for _, r := range p.log.Records {
			visit(r, nil, inFacts)
		}
	}
	for i := range p.sends {
		s := &p.sends[i]
		if !p.holdsOffset(s) {
			continue
		}
		for k, v := range s.Call.Values {
			visit(histories.Record{Offset: s.Answer.Offset + api.Offset(k), Value: v}, s.Operation, acknowledged)
		}
	}
	for _, o := range slices.Concat(p.fetches, p.acquires) {
		if o.Answer == nil {
			continue
		}
		for _, r := range o.Answer.Records {
			r.Deliveries = 0 // sightings are compared
			visit(r, o, fetched)
		}
	}
}

// at returns the slot of an offset. A slot outside p.slots is created on first use.
func (p *partition) at(offset api.Offset) *slot {
	if i, ok := p.slotIndex(offset); ok {
		return &p.slots[i]
	}
	if p.beyond[offset] == nil {
		p.beyond[offset] = &slot{send: noSend}
	}
	return p.beyond[offset]
}

// isDisputed reports whether the history contradicts itself about the value at an offset.
func (p *partition) isDisputed(offset api.Offset) bool {
	if i, ok := p.slotIndex(offset); ok {
		return p.slots[i].disputed
	}
	slot := p.beyond[offset]
	return slot != nil && slot.disputed
}

// placeOf returns the entry of p.places that records where a value was first seen. The argument
// identifies the value by the produce that sent it, which must be a produce to this partition.
func (p *partition) placeOf(from origin) *place {
	return &p.places[from.sendOfValue().first+int(from.position)]
}

// noteRecord notes that an operation saw a record. If the operation is nil, the record is known
// from the simulation's final log (Facts).
func (p *partition) noteRecord(r histories.Record, by *histories.Operation, how source) {
	if r.Corrupt {
		p.add(Anomaly{
			Name: Corrupted, Offset: r.Offset, Value: r.Value, Witness: witness(by),
			Message: fmt.Sprintf("%s was given a record at offset %d whose payload fails its checksum", describe(by), r.Offset),
		})
		return
	}
	if r.Changed != 0 { // the payload is whole, so the other checks can still follow the record
		p.add(Anomaly{
			Name: Corrupted, Offset: r.Offset, Value: r.Value, Witness: witness(by),
			Message: fmt.Sprintf("%s was given value %d at offset %d with a change in its %v",
				describe(by), r.Value, r.Offset, r.Changed),
		})
	}
	if r.Offset < 0 || r.Offset > mostOffset {
		p.broken = true
		p.add(Anomaly{
			Name: InconsistentOffsets, Offset: r.Offset, Value: r.Value, Witness: witness(by),
			Message: fmt.Sprintf("%s saw value %d at %d, which is no offset", describe(by), r.Value, r.Offset),
		})
		return
	}
	slot := p.at(r.Offset)
	if slot.seen && slot.value == r.Value {
		return
	}
	from, sent := p.origins[r.Value]
	mine := sent && from.partition == p
	contrary := slot.seen
	if !slot.seen {
		*slot = slotOf(r.Value, by)
	}
	if mine {
		contrary = p.noteOffset(r, by, from) || contrary
	}
	switch {
	case contrary && !p.dispute(sighting{r, by}):
	case mine:
		p.checkFailed(r, by, from.sendOfValue(), how)
	default:
		p.broken, slot.disputed = true, true
		p.add(Anomaly{
			Name: Phantom, Offset: r.Offset, Value: r.Value, Witness: witness(by),
			Message: fmt.Sprintf("%s saw value %d at offset %d, and nobody sent it to this partition", describe(by), r.Value, r.Offset),
		})
	}
}

// noteOffset notes that a value of this partition was seen at an offset. It reports whether the
// value was first seen at another offset.
func (p *partition) noteOffset(r histories.Record, by *histories.Operation, from origin) (elsewhere bool) {
	if slot := p.at(r.Offset); slot.value == r.Value {
		slot.send = from.send
	}
	here := p.placeOf(from)
	if !here.seen {
		*here = place{seen: true, offset: r.Offset, by: by}
	}
	return here.offset != r.Offset
}

// dispute adds an observed record that contradicts an earlier observation to p.contrary. It returns
// false if the record is already listed.
func (p *partition) dispute(s sighting) bool {
	if p.known[s.Record] {
		return false
	}
	if p.known == nil {
		p.known = make(map[histories.Record]bool)
	}
	p.known[s.Record] = true
	p.contrary = append(p.contrary, s)
	return true
}

func slotOf(v histories.Value, by *histories.Operation) slot {
	return slot{seen: true, value: v, by: by, send: noSend}
}

// checkFailed reports a value that was seen in the log, although its produce had failed.
func (p *partition) checkFailed(r histories.Record, by *histories.Operation, s *send, how source) {
	if s.Outcome != histories.Fail {
		return
	}
	a := Anomaly{Name: G1a, Offset: r.Offset, Value: r.Value, Witness: witness(s.Operation, by)}
	if how == inFacts {
		a.Name = DefiniteError
	}
	a.Message = fmt.Sprintf("%s saw value %d at offset %d, though %s was told that it did not happen (%v)",
		describe(by), r.Value, r.Offset, describe(s.Operation), s.Code)
	p.add(a)
}

// placeSends finds the base offset of every produce of which some value was seen. It checks that
// the values of a batch stand one after the other in the log.
func (p *partition) placeSends() {
	for i := range p.sends {
		s := &p.sends[i]
		var last *place
		position := 0
		for k := range s.Call.Values {
			here := &p.places[s.first+k]
			if !here.seen {
				continue
			}
			if last == nil {
				p.placeSend(s, k, here)
			} else if here.offset-last.offset != api.Offset(k-position) {
				p.tornSend(s, k, last, here)
			}
			last, position = here, k
		}
		if s.base != histories.NoOffset {
			p.fillBatch(s, int32(i))
		}
	}
}

// placeSend computes the base offset of a batch from the offset of its k-th value.
func (p *partition) placeSend(s *send, k int, seen *place) {
	if seen.offset >= api.Offset(k) {
		s.base = seen.offset - api.Offset(k)
		return
	}
	p.broken, s.disputed = true, true
	p.add(Anomaly{
		Name: InconsistentOffsets, Offset: seen.offset, Value: s.Call.Values[k], Witness: witness(s.Operation, seen.by), Culprit: blame(seen.by),
		Message: fmt.Sprintf("value %d, number %d of its batch, stood at offset %d for %s", s.Call.Values[k], k, seen.offset, describe(seen.by)),
	})
}

// tornSend reports a batch whose values are not at consecutive offsets. later is where its k-th
// value was seen, and earlier is where a preceding value of the batch was seen.
func (p *partition) tornSend(s *send, k int, earlier, later *place) {
	p.broken, s.disputed = true, true
	a := Anomaly{Name: IntSendSkip, Offset: later.offset, Value: s.Call.Values[k], Witness: witness(s.Operation, earlier.by, later.by)}
	a.Culprit = blame(earlier.by, later.by)
	if later.offset < earlier.offset {
		a.Name = IntNonmonotonicSend
	}
	a.Message = fmt.Sprintf("%s sent one batch, two values of which stand at offsets %d and %d", describe(s.Operation), earlier.offset, later.offset)
	p.add(a)
}

// fillBatch records every value of a batch at its offset, even if clients saw only some of them. A
// batch is appended as a whole, so the other values are in the log too.
func (p *partition) fillBatch(s *send, number int32) {
	for k, v := range s.Call.Values {
		slot := p.at(s.base + api.Offset(k))
		if slot.seen && slot.value != v {
			if !s.disputed {
				here := s.base + api.Offset(k)
				p.reportContradiction(sighting{histories.Record{Offset: here, Value: slot.value}, slot.by}, sighting{histories.Record{Offset: here, Value: v}, s.Operation})
				s.disputed, slot.disputed = true, true
			}
			continue
		}
		if !slot.seen {
			*slot = slotOf(v, s.Operation)
		}
		slot.send = number
	}
}
