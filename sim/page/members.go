package page

import (
	"cmp"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// position names a member of a consumer group, and a partition that it reads.
type position struct{ member, partition string }

// memberEvent is a change in a consumer group member's state, such as its offsets, for one
// partition.
type memberEvent struct {
	event     recording.Event
	partition string
}

// findMembers finds out on which host each member of a group runs.
func (t *told) findMembers(r *recording.Recording) {
	for i := range r.Events {
		e := &r.Events[i]
		switch {
		case int(e.Index) >= len(t.calls):
		case e.Kind == recording.Owned:
			t.members[t.events[e.Index].Note.Member] = e.Host
		case e.Kind == recording.Asked && t.calls[e.Index] != nil && t.calls[e.Index].Member != 0 && t.calls[e.Index].Op != histories.Acquire && t.calls[e.Index].Op != histories.Acknowledge:
			t.members[t.calls[e.Index].Member] = e.Host
		}
	}
}

// memberNote turns a consumer group member's event (recording.Owned) into a plain text event
// (recording.Noted), because the page's scripts cannot draw the former.
func (t *told) memberNote(e *recording.Event) *recording.Event {
	note := &recording.Event{Kind: recording.Noted, Host: e.Host}
	if int(e.Index) < len(t.events) {
		n := t.events[e.Index].Note
		note.Text = story.Ownership(n)
		note.Parts = []recording.Part{{Partition: story.Place(n.Topic, n.Partition), Offset: histories.NoOffset}}
	}
	return note
}

func (t *told) memberName(member uint64) string {
	return cmp.Or(t.members[member], fmt.Sprintf("member %d", member))
}

// membersUntil advances through the clients' history up to the recorded event e, which happened at
// the given time. It returns the state changes of consumer group members along the way. The next
// call continues from there.
func (t *told) membersUntil(e *recording.Event, at histories.Time) (changes []memberEvent) {
	for ; t.next < len(t.events); t.next++ {
		h := &t.events[t.next]
		if operation := e.Kind == recording.Asked || e.Kind == recording.Told; h.Time > at || operation && h.Index >= e.Index || e.Kind == recording.Owned && h.Index > e.Index {
			break
		}
		changes = append(changes, t.memberChanges(h)...)
	}
	return changes
}

// memberChanges returns how an event of the history changes the states of members.
func (t *told) memberChanges(h *histories.Event) []memberEvent {
	if n := h.Note; n != nil {
		place := story.Place(n.Topic, n.Partition)
		switch n.Op {
		case histories.Assigned:
			return t.changeMemberState(h, n.Member, place, func(s *recording.State) {
				next := api.Index(n.Offset)
				*s = recording.State{Role: "owner", Written: next, Synced: next, Applied: next, Committed: s.Committed}
				if n.Committed {
					s.Committed = next
				}
			})
		case histories.Processed:
			return t.changeMemberState(h, n.Member, place, func(s *recording.State) { s.Applied = api.Index(n.Offset) })
		case histories.Revoked:
			return t.changeMemberState(h, n.Member, place, func(s *recording.State) { s.Role = "gave it up" })
		case histories.Lost:
			return t.changeMemberState(h, n.Member, place, func(s *recording.State) { s.Role = "lost it" })
		}
		return nil
	}
	call := t.calls[h.Index]
	if call == nil || call.Member == 0 || h.Kind != histories.Ok || call.Op == histories.Acknowledge {
		return nil
	}
	var changes []memberEvent
	for _, o := range call.Offsets {
		changes = append(changes, t.changeMemberState(h, call.Member, story.Place(o.Topic, o.Partition), func(s *recording.State) { s.Committed = api.Index(o.Offset) })...)
	}
	if call.Op == histories.Fetch && h.Answer != nil && len(h.Answer.Records) > 0 {
		next := api.Index(h.Answer.Records[len(h.Answer.Records)-1].Offset + 1)
		return t.changeMemberState(h, call.Member, story.Place(call.Topic, call.Partition), func(s *recording.State) { s.Written, s.Synced = next, next })
	}
	return changes
}

// changeMemberState changes the state of a member in a partition. It returns an event for this, or
// nothing if the state stays the same.
//
// The fields of a member's state do not mean what they mean for a replica. Written is the offset
// after the last record that the member received. Applied is the offset after the last record that
// it processed. Committed is the offset that it committed.
func (t *told) changeMemberState(h *histories.Event, member uint64, partition string, change func(*recording.State)) []memberEvent {
	key := position{t.memberName(member), partition}
	before := t.positions[key]
	if before == nil {
		before = &recording.State{}
	}
	after := *before
	change(&after)
	if after == *before {
		return nil
	}
	t.positions[key] = &after
	return []memberEvent{{recording.Event{At: env.Time(h.Time), Kind: recording.Changed, Host: key.member, State: &after}, partition}}
}
