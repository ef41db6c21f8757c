package story

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/sim/recording"
)

// leader is the role of a replica that leads.
const leader = "leader"

// noteWrite tracks which entries of a node's log hold the record that the failure is about. A write
// replaces all entries from its first one on.
func (v *valuer) noteWrite(host string, p *recording.Part) {
	if p.First == 0 {
		return
	}
	v.written[host] = slices.DeleteFunc(v.written[host], func(old *recording.Part) bool { return old.Last >= p.First })
	// A follower that catches up writes many entries at once, and any of them may hold the record
	// that the failure is about. So a follower's write is tracked only if it has a single entry.
	leads := v.replicas[host] != nil && v.replicas[host].Role == leader
	if slices.Contains(p.Values, v.story.Record) && (leads || p.First == p.Last) {
		v.written[host] = append(v.written[host], p)
	}
}

// lastStates describes the last known state of each running replica of the failure's partition.
func (v *valuer) lastStates() (found []candidate) {
	for i := range v.end {
		if e := &v.recording.Events[i]; e.State != nil && e.State == v.replicas[e.Host] {
			s := e.State
			text := fmt.Sprintf("%s is last seen as %s of %s in term %d: replica %d, with %d of %d entries applied", e.Host, s.Role, v.story.Partition, s.Term, s.Replica, s.Applied, s.Written)
			if v.about.balance && s.Role == leader {
				text += v.handOvers(e.Host, s)
			}
			found = append(found, candidate{event: i, text: text, worth: aLot})
		}
	}
	return found
}

// replica records the new state of a replica. It returns a line of text and its relevance score if
// the replica is the first to apply an entry with the record that the failure is about. That is
// when the record gets its offset, or is recognized as a retry.
func (v *valuer) replica(e *recording.Event) (string, int) {
	before, now := v.replicas[e.Host], e.State
	if v.recording.Partition(now.Group) != v.story.Partition {
		return "", 0
	}
	v.replicas[e.Host], v.holders[e.Host] = now, true
	applied := v.applied
	v.applied = max(applied, now.Applied)
	if text := v.roleChange(e, before); text != "" {
		return text, aLot
	}
	isNew := func(p *recording.Part) bool { return applied < p.Last && p.Last <= now.Applied }
	if before == nil || !slices.ContainsFunc(v.written[e.Host], isNew) {
		return "", 0
	}
	entries := fmt.Sprintf("entry %d", now.Applied)
	if now.Applied > before.Applied+1 {
		entries = fmt.Sprintf("entries %d to %d", before.Applied+1, now.Applied)
	}
	effect := "appends nothing"
	if now.Offset > before.Offset {
		effect = fmt.Sprintf("the end of %s moves from offset %d to %d", v.story.Partition, before.Offset, now.Offset)
	}
	return fmt.Sprintf("%s applies %s with record %s, and %s", e.Host, entries, recording.RecordName(v.story.Record), effect), most
}
