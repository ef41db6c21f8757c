package checker

import (
	"fmt"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// policy is what the notes of a history say about the compaction of a topic.
type policy struct {
	// since is the first note, and deleteRetention the lowest of all notes.
	since           histories.Index
	deleteRetention histories.Time
}

// policies has the policy of each compacted topic. An empty name stands for all topics.
type policies map[string]policy

func compactedTopics(h *histories.History) policies {
	all := make(policies)
	for _, e := range h.Notes() {
		if e.Op == histories.Compaction {
			all.add(e.Note.Topic, policy{e.Index, e.Note.DeleteRetention})
		}
	}
	return all
}

func (all policies) add(topic string, p policy) {
	if old, ok := all[topic]; ok {
		p = policy{min(p.since, old.since), min(p.deleteRetention, old.deleteRetention)}
	}
	all[topic] = p
}

// newCompaction returns nil if the topic is never compacted.
func (all policies) newCompaction(topic string, h *histories.History) *compaction {
	if general, ok := all[""]; ok {
		all.add(topic, general)
	}
	if p, ok := all[topic]; ok {
		return &compaction{policy: p, events: h.Events, lost: make(map[int]bool)}
	}
	return nil
}

// compaction says when the records of a compacted partition may be gone.
type compaction struct {
	policy
	events     []histories.Event
	tombstones map[histories.Value]bool
	// stays[i] is the last event at which a reader must still get the record of slot i, or Never.
	// staying is a tree of the same numbers.
	stays   []histories.Index
	staying stamps
	// heldBy[i] is the last fetch that returned an older record with the key of the tombstone in slot i.
	heldBy map[int]*histories.Operation
	// lost has the slots that are reported already.
	lost map[int]bool
}

// mayBeGone reports whether compaction may have removed the record of a slot before an event.
func (p *partition) mayBeGone(i int, at histories.Index) bool {
	return p.compaction != nil && p.compaction.stays[i] < at
}

// nextKept is nextDue without the records that compaction may have removed before an event.
func (p *partition) nextKept(from api.Offset, at histories.Index) api.Offset {
	if p.compaction == nil {
		return p.nextDue(from)
	}
	if i := p.compaction.staying.first(api.Offset(p.slotsBelow(from)), int64(at)); i != noMost {
		return p.slotOffset(int(i))
	}
	if p.sparse {
		return noMost
	}
	return max(from, api.Offset(len(p.slots)))
}

// loses is skips without the records that compaction may have removed before an event.
func (p *partition) loses(from, to api.Offset, at histories.Index) bool {
	return p.nextKept(from, at) < to
}

// countsFrom returns the first event at which a batch may be committed, or Never.
func (s *send) countsFrom() histories.Index {
	return (&commit{Operation: s.Operation, txn: s.txn}).earliest()
}

// compactionCheck checks that readers of a compacted partition miss only what may be gone.
type compactionCheck struct {
	*partition
	*compaction
}

// keyAt returns the key of a slot's record and its produce. The key is 0 if there is none.
func (p compactionCheck) keyAt(i int) (histories.Key, *send) {
	from := p.origins[p.slots[i].value]
	if !p.slots[i].seen || from.partition != p.partition || int(from.position) >= len(from.sendOfValue().Call.Keys) {
		return 0, nil
	}
	return from.sendOfValue().Call.Keys[from.position], from.sendOfValue()
}

// eachUnplaced visits the records with keys that may be committed at an unknown offset.
func (p compactionCheck) eachUnplaced(visit func(histories.Key, histories.Value, *send)) {
	for i := range p.sends {
		s := &p.sends[i]
		for k := 0; p.isWild(s) && s.countsFrom() != histories.Never && k < min(len(s.Call.Keys), s.size()); k++ {
			visit(s.Call.Keys[k], s.Call.Values[k], s)
		}
	}
}

// findStays fills p.stays. A record stays until a later one with its key may be committed.
func (p compactionCheck) findStays() {
	p.findTombstones()
	replaced := make(map[histories.Key]histories.Index)
	replace := func(key histories.Key, _ histories.Value, by *send) {
		if at, ok := replaced[key]; key != 0 && (!ok || by.countsFrom() < at) {
			replaced[key] = by.countsFrom()
		}
	}
	p.eachUnplaced(replace)
	p.stays = make([]histories.Index, len(p.slots))
	for i, slot := range slices.Backward(p.slots) {
		key, s := p.keyAt(i)
		until, ok := replaced[key]
		if !ok {
			until = histories.Never
		}
		switch {
		case !p.isDue(&slot):
			until = -1
		case key != 0 && p.tombstones[slot.value]:
			until = max(min(until, p.expiry(s, p.heldBy[i])), p.since)
		default:
			until = max(until, p.since)
		}
		p.stays[i] = until
		replace(key, slot.value, s)
	}
	p.staying = newStamps(len(p.stays), func(i int) (int64, bool) { return int64(p.stays[i]), true })
}

// findTombstones fills p.tombstones and p.heldBy. The fetches of members do not count, because a
// member may be handed records long after they were read. Nor does a record in the tombstone's own
// batch, because a fetch may return the whole of a half-cleaned batch.
func (p compactionCheck) findTombstones() {
	p.tombstones, p.heldBy = make(map[histories.Value]bool), make(map[int]*histories.Operation)
	for i := range p.sends {
		for _, v := range p.sends[i].Call.Tombstones {
			p.tombstones[v] = true
		}
	}
	lastRead := make([]*histories.Operation, len(p.slots))
	for _, o := range p.fetches {
		for _, r := range fetchedRecords(o) {
			if i, ok := p.slotIndex(r.Offset); ok && o.Call.Group == "" {
				lastRead[i] = o
			}
		}
	}
	readLast := make(map[histories.Key]int) // of the slots so far
	for i, read := range lastRead {
		key, _ := p.keyAt(i)
		older, ok := readLast[key]
		if ok && key != 0 && p.tombstones[p.slots[i].value] && p.slots[older].send != p.slots[i].send {
			p.heldBy[i] = lastRead[older]
		}
		if read != nil && (!ok || read.Invoked > lastRead[older].Invoked) {
			readLast[key] = i
		}
	}
}

// expiry returns the last event at which a tombstone has certainly not expired. Its time counts from
// the end of the first pass over it. That pass removes the older records with its key, so it had not
// ended when a fetch began that returned one.
func (p compactionCheck) expiry(s *send, heldBy *histories.Operation) histories.Index {
	from := s.countsFrom()
	if heldBy != nil {
		from = max(from, heldBy.Invoked)
	}
	if from == histories.Never {
		return from
	}
	after := p.events[from+1:]
	return from + histories.Index(sort.Search(len(after), func(i int) bool { return after[i].Time-p.events[from].Time >= p.deleteRetention }))
}

// checkJumps reports, for each jump of a fetch, the first record that had to be there.
func (p compactionCheck) checkJumps() {
	for _, o := range p.fetches {
		if o.Answer == nil {
			continue
		}
		for j := range jumpsOf(o) {
			offset := p.nextKept(j.from, o.Completed)
			if i, ok := p.slotIndex(offset); ok && offset < j.to {
				p.reportLost(i, o, p.whyKept(i, o))
			}
		}
	}
}

func (p compactionCheck) whyKept(i int, read *histories.Operation) string {
	switch key, _ := p.keyAt(i); {
	case read.Completed < p.since:
		return "the topic was not compacted yet"
	case key == 0:
		return "it has no key"
	case !p.tombstones[p.slots[i].value]:
		return fmt.Sprintf("no later record with its key %d was committed by then", key)
	case p.heldBy[i] == nil:
		return fmt.Sprintf("it is the tombstone of key %d, and had not expired", key)
	default:
		return fmt.Sprintf("it is the tombstone of key %d, and had not expired; %s returned a value that it deletes", key, describe(p.heldBy[i]))
	}
}

// checkFold checks that a complete final read has the last record of each key. A record of unknown
// outcome may explain why another is gone, but then the final read must have that record.
func (p compactionCheck) checkFold(f *finalRead) {
	settled := map[histories.Key]bool{0: true}
	p.eachUnplaced(func(key histories.Key, v histories.Value, s *send) {
		settled[key] = settled[key] || p.tombstones[v] || s.Invoked > f.end.Invoked
	})
	for i, slot := range slices.Backward(p.slots) {
		key, s := p.keyAt(i)
		switch offset := p.slotOffset(i); {
		case settled[key] || s.countsFrom() == histories.Never || offset < f.first:
		case f.got[i] || offset >= f.next || p.tombstones[slot.value]:
			settled[key] = true
		case p.isDue(&slot):
			settled[key] = true
			read, _ := f.missedBy(offset)
			p.reportLost(i, read, fmt.Sprintf("the final read has no later record with its key %d", key))
		}
	}
}

func (p compactionCheck) reportLost(i int, read *histories.Operation, why string) {
	if p.lost[i] {
		return
	}
	p.lost[i] = true
	slot, offset := &p.slots[i], p.slotOffset(i)
	p.add(Anomaly{
		Name: LostWrite, Offset: offset, Value: slot.value, Witness: witness(p.producerAt(offset), slot.by, p.heldBy[i], read), Culprit: blame(read),
		Message: fmt.Sprintf("%s went past value %d at offset %d, which compaction had to keep: %s", describe(read), slot.value, offset, why),

		Compacted: true,
	})
}
