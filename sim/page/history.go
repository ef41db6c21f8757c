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

// historyData returns the data of a page that has no recording.
func historyData(p Page) *data {
	h := cmp.Or(p.History, &histories.History{})
	first, last := window(h, p.Story)
	part, kept := excerpt(h, p.Story.Lines, first, last)
	packer, history := newPacker(recording.ByValue), newTold(part, recording.ByValue)
	r, moved := history.recording(), make([]int, len(h.Events))
	for i, to := range packer.addEvents(r, history) {
		moved[kept[r.Events[i].Index]] = to
	}
	d := &packer.data
	d.Faults, d.Story = packer.faults(part), newAccount(p.Story, moved, recording.ByValue)
	d.Findings = newFindings(p.Report, recording.ByValue, func(text string) string { return text })
	if p.Story.Application == nil {
		d.Plots = newPlots(h)
	}
	if len(kept) < len(h.Events) {
		d.Window = fmt.Sprintf("The history has %d events. The diagram and its search have only the operations from %d ms to %d ms and those "+
			"of the story, with all faults and leaders.", len(h.Events), h.Events[first].Time/1_000_000, h.Events[last].Time/1_000_000)
	}
	return d
}

// recording makes a recording from a history that came without one. Each client process gets a lane
// (its own timeline in the page's diagram).
//
// In histories written by hand, many events have the same time, and only their order counts. So the
// recording gives each event a microsecond of its own.
func (t *told) recording() *recording.Recording {
	r := &recording.Recording{Events: make([]recording.Event, 0, len(t.events))}
	leaders := make(map[api.GroupID]string)
	var now env.Time
	for i := range t.events {
		h := &t.events[i]
		now = max(env.Time(h.Time), now+env.Microsecond)
		e := recording.Event{At: now, Index: h.Index, Kind: recording.Told}
		switch n := h.Note; {
		case n == nil:
			e.Host = t.lane(i)
			if h.Kind == histories.Invoke {
				e.Kind = recording.Asked
			}
		case n.Op == histories.Leader:
			r.Events = append(r.Events, electionEvents(r, leaders, &e, n)...)
			continue
		case n.Op == histories.Fault:
			e.Kind, e.Host, e.Text = recording.Noted, hostOf(n.Target), "fault: "+n.Name+phases[n.Phase]
		case n.Member != 0:
			e.Kind, e.Host = recording.Owned, t.memberName(n.Member)
		default:
			continue
		}
		r.Events = append(r.Events, e)
	}
	return r
}

// phases[p] says in words whether a fault begins or ends.
var phases = map[histories.Phase]string{histories.Begin: " begins", histories.End: " ends"}

// electionEvents returns the events for a change of leader. A history does not say when the old
// leader learned of the change, so here the old leader becomes a follower at once.
func electionEvents(r *recording.Recording, leaders map[api.GroupID]string, e *recording.Event, n *histories.Note) (all []recording.Event) {
	partition, host := group(r, story.Place(n.Topic, n.Partition)), fmt.Sprintf("n%d", n.Node)
	change := func(host, role string) {
		state := &recording.State{Group: partition, Role: role, Term: n.Term}
		all = append(all, recording.Event{At: e.At, Index: e.Index, Kind: recording.Changed, Host: host, State: state})
	}
	if old := leaders[partition]; old != "" && old != host {
		change(old, "follower")
	}
	change(host, "leader")
	leaders[partition] = host
	return all
}

// group returns a made-up raft group id for a partition, because a history has no such ids. A new
// partition gets the next free id.
func group(r *recording.Recording, partition string) api.GroupID {
	if r.Names == nil {
		r.Names = make(map[api.GroupID]string)
	}
	partition = cmp.Or(partition, "meta")
	for number := range api.GroupID(len(r.Names)) {
		if r.Names[number] == partition {
			return number
		}
	}
	number := api.GroupID(len(r.Names))
	r.Names[number] = partition
	return number
}

// lane names the client of event i as the checker does: by its member id, or else by its process.
func (t *told) lane(i int) string {
	if call := t.calls[i]; call != nil && call.Member != 0 {
		return t.memberName(call.Member)
	}
	return recording.ProcessName(t.events[i].Process)
}
