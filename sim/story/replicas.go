package story

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// replicas tracks and describes the replicas of the failure's partition. Its maps are keyed by host.
type replicas struct {
	*facts
	// states has the latest state of the replica on each running node.
	states map[string]*recording.State
	// applied is the highest index that any replica has applied.
	applied api.Index
	// holders is the set of nodes that have a replica at some point in the run. A node leaves the
	// set when it deletes the files of a replica that it no longer runs.
	holders map[string]bool
	// written lists each node's disk writes that contain the failure's record.
	written map[string][]*recording.Part
	told    tally
}

func newReplicas(f *facts) *replicas {
	r := &replicas{
		facts: f, states: make(map[string]*recording.State), holders: make(map[string]bool),
		written: make(map[string][]*recording.Part), told: tally{},
	}
	for i := range f.recording.Events {
		if e := &f.recording.Events[i]; e.State != nil && f.recording.Partition(e.State.Group) == f.about.partition {
			r.holders[e.Host] = true
		}
	}
	return r
}

// state returns the latest state of a host's replica, or nil if none is known.
func (r *replicas) state(host string) *recording.State { return r.states[host] }

// heldBy reports whether a host is one of the partition's holders.
func (r *replicas) heldBy(host string) bool { return r.holders[host] }

// hostWorth returns the relevance score of what happens to a host as a whole. The score
// depends on whether the failure names the host, and whether the host holds a replica.
func (r *replicas) hostWorth(host string) int {
	switch {
	case r.about.names(host):
		return some
	case host == "", r.about.partition == "", r.holders[host], r.about.Has(oracle.Consumers):
		return little
	}
	return 0
}

// newerLeaders returns a remark for each replica that leads in a term after own.Term.
func (r *replicas) newerLeaders(own *recording.State) (text string) {
	for _, host := range slices.Sorted(maps.Keys(r.states)) {
		if s := r.states[host]; s.Role == leader && s.Term > own.Term {
			text += fmt.Sprintf("; but %s leads in term %d by now", host, s.Term)
		}
	}
	return text
}

// stop forgets the replica's state on a host whose process has ended.
func (r *replicas) stop(host string) { delete(r.states, host) }

// deletion describes a node's removal of files of the partition, and returns its relevance score.
func (r *replicas) deletion(e *recording.Event, p *recording.Part) (string, int) {
	r.holders[e.Host] = r.states[e.Host] != nil
	text := fmt.Sprintf("%s deletes files of its log of %s", e.Host, p.Partition)
	return r.told.lowerIfRepeated(aLot, text)
}

// leader is the role of a replica that leads.
const leader = "leader"

// noteWrite tracks which entries of a node's log hold the record that the failure is about. A write
// replaces all entries from its first one on.
func (r *replicas) noteWrite(host string, p *recording.Part) {
	if p.First == 0 {
		return
	}
	r.written[host] = slices.DeleteFunc(r.written[host], func(old *recording.Part) bool { return old.Last >= p.First })
	// A write lists its records, but not which entry holds which. The story assumes that the last
	// entry holds the failure's record. That is close for a leader, which writes few entries at a
	// time, but far off for a follower that catches up. So a follower's write counts only if it has
	// a single entry.
	leads := r.states[host] != nil && r.states[host].Role == leader
	if slices.Contains(p.Values, r.about.record) && (leads || p.First == p.Last) {
		r.written[host] = append(r.written[host], p)
	}
}

// lastStates describes the last known state of each running replica of the failure's partition.
func (r *replicas) lastStates() (found []candidate) {
	// A stuck group names all of its hosts. Any other has given up its replica, which the recording does not show.
	namesAll := r.about.stuck() && len(r.about.Groups) > 0 && len(r.about.hosts) > 1
	for i := range r.end {
		e := &r.recording.Events[i]
		if e.State != nil && e.State == r.states[e.Host] && (!namesAll || r.about.names(e.Host)) {
			text := fmt.Sprintf("last change on %s: %s", e.Host, Replica(r.recording, e.State))
			found = append(found, candidate{event: i, text: text, worth: most})
		}
	}
	return found
}

// change records the new state of a replica. It returns a line for the story, with its score, in
// two cases:
//   - the replica's role has changed;
//   - the replica is the first to apply the failure's record. The record then gets its offset, or
//     is recognized as a retry.
func (r *replicas) change(e *recording.Event) (string, int) {
	before, now := r.states[e.Host], e.State
	if r.recording.Partition(now.Group) != r.about.partition {
		return "", 0
	}
	r.states[e.Host], r.holders[e.Host] = now, true
	applied := r.applied
	r.applied = max(applied, now.Applied)
	if text := r.roleChange(e, before); text != "" {
		return text, aLot
	}
	isNew := func(p *recording.Part) bool { return applied < p.Last && p.Last <= now.Applied }
	if before == nil || !slices.ContainsFunc(r.written[e.Host], isNew) {
		return "", 0
	}
	entries := fmt.Sprintf("entry %d", now.Applied)
	if now.Applied > before.Applied+1 {
		entries = fmt.Sprintf("entries %d to %d", before.Applied+1, now.Applied)
	}
	effect := "appends nothing"
	if now.Offset > before.Offset {
		effect = fmt.Sprintf("the end of %s moves from offset %d to %d", r.about.partition, before.Offset, now.Offset)
	}
	return fmt.Sprintf("%s applies %s with record %s, and %s", e.Host, entries, recording.RecordName(r.about.record), effect), most
}

// roleChange describes two kinds of events: a replica starts, if the failure is about votes; or a
// leader steps down before the failure's record is committed. It returns "" for other events.
func (r *replicas) roleChange(e *recording.Event, before *recording.State) string {
	now, writes := e.State, r.written[e.Host]
	switch {
	case before == nil && r.about.Has(oracle.Votes) && r.about.names(e.Host):
		return fmt.Sprintf("%s opens its replica %d of %s in term %d", e.Host, now.Replica, r.about.partition, now.Term)
	case before != nil && before.Role == leader && now.Role != leader && len(writes) > 0 && writes[0].Last > now.Committed:
		return fmt.Sprintf("%s steps down as leader of %s; entry %d stays in its log, and may still be committed", e.Host, r.about.partition, writes[0].Last)
	}
	return ""
}
