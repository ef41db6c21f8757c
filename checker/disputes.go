package checker

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// sighting is one observation of a value at an offset, with the operation that observed it. The
// operation is nil if the record comes from the simulation's final log (Facts).
type sighting struct {
	histories.Record
	by *histories.Operation
}

// disputes has the offsets at which several values were seen, and the values that were seen at
// several offsets. Together they tell what happened: whether a record is lost, doubled or in
// another place.
type disputes struct {
	*partition
	// at[o] has the first observation of each value that was seen at offset o.
	at map[api.Offset][]sighting
	// of[v] has the first observation of value v at each offset where it was seen.
	of map[histories.Value][]sighting
	// last[o] is the record at offset o in the simulation's final log or, failing that, in the last
	// fetch that returned this offset.
	last map[api.Offset]sighting
}

// reportDisputes reports the anomalies in which an offset was seen with several values, or a value
// at several offsets.
func (p *partition) reportDisputes() {
	if len(p.contrary) == 0 {
		return
	}
	p.broken = true
	d := disputes{p, make(map[api.Offset][]sighting), make(map[histories.Value][]sighting), make(map[api.Offset]sighting)}
	for _, s := range p.contrary {
		d.gather(s)
	}
	d.findLast()
	offsets := slices.Sorted(maps.Keys(d.at))
	// displaced[o]: a value that was seen at offset o was also seen at another one.
	displaced := make(map[api.Offset]bool)
	for _, o := range offsets {
		displaced[o] = slices.ContainsFunc(d.at[o], func(t sighting) bool { return len(d.of[t.Value]) > 1 })
	}
	told := make(map[histories.Value]bool)
	for _, s := range p.contrary {
		switch {
		case told[s.Value]:
		case len(d.of[s.Value]) > 1:
			d.reportDisplaced(s.Value, told)
		case !displaced[s.Offset]:
			p.reportContradiction(d.at[s.Offset][0], s)
		}
	}
	for _, offset := range offsets {
		d.findLost(offset)
		if at := d.at[offset]; p.jepsen != nil && displaced[offset] && len(at) > 1 {
			p.reportContradiction(at[0], at[1])
		}
	}
}

// gather records an observation of a value at an offset, and the earlier observations that it
// contradicts. It marks the produces of these values as disputed, so that the linearizability check
// leaves them out.
func (d *disputes) gather(s sighting) {
	slot := d.slotAt(s.Offset)
	if slot.value != s.Value {
		d.at[s.Offset] = append(d.at[s.Offset], s)
	}
	from, sent := d.origins[s.Value]
	if !sent || from.partition != d.partition {
		return
	}
	from.sendOfValue().disputed = true
	place := d.placeOf(from)
	if d.of[s.Value] == nil {
		d.of[s.Value] = []sighting{{histories.Record{Offset: place.offset, Value: s.Value}, place.by}}
		d.slotAt(place.offset)
	}
	if place.offset != s.Offset {
		d.of[s.Value] = append(d.of[s.Value], s)
	}
}

// slotAt returns the partition's entry for an offset, and marks the offset as having contradictory
// observations.
func (d *disputes) slotAt(offset api.Offset) *slot {
	slot := d.partition.at(offset)
	if d.at[offset] == nil {
		slot.disputed = true
		d.at[offset] = []sighting{{histories.Record{Offset: offset, Value: slot.value}, slot.by}}
		if slot.send != noSend {
			d.sends[slot.send].disputed = true
		}
	}
	return slot
}

// findLast fills d.last with the last known record at each offset that has contradictory
// observations.
func (d *disputes) findLast() {
	for _, o := range d.fetches {
		if o.Answer == nil {
			continue
		}
		for _, r := range o.Answer.Records {
			if !r.Corrupt && d.isDisputed(r.Offset) {
				d.last[r.Offset] = sighting{r, o}
			}
		}
	}
	if d.log == nil {
		return
	}
	for _, r := range d.log.Records {
		if d.at[r.Offset] != nil {
			d.last[r.Offset] = sighting{Record: r}
		}
	}
}

// reportDisplaced reports a value that was seen at several offsets.
func (d *disputes) reportDisplaced(v histories.Value, told map[histories.Value]bool) {
	places := d.of[v]
	first, second := places[0], places[1]
	told[v] = true
	a := Anomaly{Name: Moved, Offset: second.Offset, Value: v, Witness: witness(d.origins[v].sendOfValue().Operation, first.by, second.by)}
	a.Culprit = blame(first.by, second.by)
	a.Message = fmt.Sprintf("value %d stood at offset %d for %s and at offset %d for %s",
		v, first.Offset, describe(first.by), second.Offset, describe(second.by))
	if first.by == nil && second.by == nil {
		a.Message = fmt.Sprintf("value %d stands in the log at offset %d and at offset %d", v, first.Offset, second.Offset)
	}
	if w, ok := d.partner(first, second); ok {
		told[w] = true
		a.Name = Swapped
		if others := d.of[w]; len(others) > 0 {
			a.Witness = append(a.Witness, witness(others[0].by)...)
		}
		a.Message = fmt.Sprintf("values %d and %d changed places: %s", v, w, a.Message)
	} else if d.countStanding(places) > 1 {
		a.Name = Duplicate
	}
	d.add(a)
	if d.jepsen != nil && a.Name != Duplicate { // Jepsen has this name for all three
		a.Name, a.Witness = Duplicate, witness(first.by, second.by)
		d.add(a)
	}
}

// countStanding counts how many copies of a value remain in the log, given the places where it was
// seen. A copy remains if the last read of its offset returned it or, for an offset that was never
// read, if it was the first value acknowledged there.
func (d *disputes) countStanding(places []sighting) (n int) {
	for _, s := range places {
		last, read := d.last[s.Offset]
		if !read {
			last = d.at[s.Offset][0]
		}
		if last.Value == s.Value {
			n++
		}
	}
	return n
}

// partner takes two observations of one value at different offsets, and searches for another value
// that was seen at the same two offsets. If there is one, the two values have changed places.
func (d *disputes) partner(first, second sighting) (histories.Value, bool) {
	here, there := first.Offset, second.Offset
	if len(d.at[here]) > len(d.at[there]) {
		here, there = there, here // scan the shorter list: the other may have thousands of values
	}
	for _, s := range d.at[here] {
		if s.Value != first.Value && d.wasSeen(s.Value, there) {
			return s.Value, true
		}
	}
	return 0, false
}

// wasSeen reports whether a value was seen at an offset. The offset must be a key of d.at.
func (d *disputes) wasSeen(v histories.Value, offset api.Offset) bool {
	return d.at[offset][0].Value == v || d.known[histories.Record{Offset: offset, Value: v}]
}

// findLost reports lost values: they were acknowledged at this offset, but a later fetch found
// another value there, and nobody saw them at any other offset.
func (d *disputes) findLost(offset api.Offset) {
	last, read := d.last[offset]
	if !read {
		return
	}
	for _, s := range d.at[offset] {
		from, sent := d.origins[s.Value]
		if s.Value == last.Value || !sent || from.partition != d.partition || len(d.of[s.Value]) > 1 {
			continue
		}
		produce := from.sendOfValue()
		acknowledged := produce.Outcome == histories.Ok && produce.Answer.Offset+api.Offset(from.position) == offset
		if !acknowledged || last.by != nil && last.by.Invoked < produce.Completed {
			continue
		}
		d.add(Anomaly{
			Name: LostWrite, Offset: offset, Value: s.Value, Witness: witness(produce.Operation, last.by),
			Message: fmt.Sprintf("value %d was acknowledged at offset %d by %s, and value %d stood there for %s",
				s.Value, offset, describe(produce.Operation), last.Value, describe(last.by)),
		})
	}
}

// reportContradiction reports two values that were seen at one offset.
func (p *partition) reportContradiction(first, second sighting) {
	p.broken = true
	p.add(Anomaly{
		Name: InconsistentOffsets, Offset: second.Offset, Value: second.Value, Witness: witness(first.by, second.by),
		Message: fmt.Sprintf("offset %d held value %d for %s and value %d for %s",
			first.Offset, first.Value, describe(first.by), second.Value, describe(second.by)),
	})
}
