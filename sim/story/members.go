package story

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// ofGroups returns the relevance score of a consumer group event. It is high only if the failure is
// about a consumer group. Other failures, such as a lost record, need not involve the group.
func (v *valuer) ofGroups() int {
	if v.about.members {
		return aLot
	}
	return least
}

// ownership returns a line of text and its relevance score for an event in which a group member
// gets, processes or loses the failure's partition.
func (v *valuer) ownership(e *recording.Event) (string, int) {
	if !Concerns(v.history, e.Index, v.story.Partition) {
		return "", 0
	}
	n := v.history.Events[e.Index].Note
	text, worth := member(e.Host, n), v.ofGroups()
	switch n.Op {
	case histories.Assigned:
		text += v.otherReaders(e.Host, e.At)
		v.reading[e.Host], v.memberOn[e.Host] = true, int64(n.Member)
	case histories.Processed:
		worth = min(worth, some)
	default:
		delete(v.reading, e.Host)
	}
	if slices.Contains(v.witness, e.Index) {
		return text, 2 * most
	}
	return text, worth
}

// assignment returns a line of text and its relevance score for a message in which a member or its
// coordinator grants, revokes or releases the failure's partition. Every heartbeat repeats this
// information, so only a change yields a line.
func (v *valuer) assignment(e *recording.Event, p *recording.Part) (string, int) {
	if v.assigned[link{e.Host, e.Peer}] == p.Text || !v.arrived[e.Message] {
		return "", 0
	}
	v.assigned[link{e.Host, e.Peer}] = p.Text
	switch p.Text {
	case recording.Keeps:
		delete(v.assigned, link{e.Peer, e.Host}) // so the member's next release counts as a change
		return fmt.Sprintf("the coordinator %s grants %s to %s%s", e.Host, p.Partition, e.Peer, v.otherReaders(e.Peer, e.At)), v.ofGroups()
	case recording.Gives:
		return fmt.Sprintf("the coordinator %s tells %s to give %s up", e.Host, e.Peer, p.Partition), v.ofGroups()
	}
	return fmt.Sprintf("%s tells the coordinator %s that it has given %s up", e.Host, e.Peer, p.Partition), v.ofGroups()
}

// otherReaders names the members that still read the failure's partition, except the given one.
func (v *valuer) otherReaders(host string, now env.Time) (text string) {
	for _, other := range slices.Sorted(maps.Keys(v.reading)) {
		s := v.lastSessions[v.memberOn[other]]
		expired := s.timeout > 0 && v.recording.Events[s.renewed].At+s.timeout < now
		switch {
		case other == host, expired && other == rogue: // the rogue never reports a lost partition
		case expired:
			text += fmt.Sprintf("; %s has not given it up, but its session has run out", other)
		default:
			text += fmt.Sprintf("; %s has not given it up", other)
		}
	}
	return text
}

// memberOperation returns a line of text and its relevance score for a group member's successful
// commit or poll in the failure's partition.
func (v *valuer) memberOperation(e *recording.Event) (string, int) {
	h := &v.history.Events[e.Index]
	switch {
	case !v.about.members || h.Kind != histories.Ok || !Concerns(v.history, e.Index, v.story.Partition):
	case h.Op == histories.Commit:
		return v.lowerIfRepeated(some, operation(v.history, e.Host, e.Index, v.story.Record))
	case h.Op == histories.Fetch && len(h.Answer.Records) > 0 && findCall(v.history, e.Index).Member != 0:
		return fmt.Sprintf("a poll hands %s of %s to the application of %s", offsets(h.Answer.Records), v.story.Partition, e.Host), some
	}
	return "", 0
}

// memberFetch returns a line of text and its relevance score for a fetch response that brings
// records of the failure's partition to a group member.
func (v *valuer) memberFetch(e *recording.Event, p *recording.Part) (string, int) {
	if e.Text != "fetch answered" || !v.reading[e.Peer] || len(p.Values) == 0 || !v.arrived[e.Message] {
		return "", 0
	}
	return fmt.Sprintf("%s fetches %s up to offset %d from %s", e.Peer, p.Partition, int(p.Offset)+len(p.Values), e.Host), some
}
