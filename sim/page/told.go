package page

import (
	"fmt"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// The type told stores the history of the clients: their requests and the answers.
type told struct {
	events []histories.Event
	name   recording.Naming
	// calls[i] is the request that event i begins or completes, or nil for any other event.
	calls []*histories.Call
	// members[id] is the name of the host on which a member of a consumer group runs.
	members map[uint64]string
	// The field next is the index of the first event that membersUntil has not looked at yet.
	next int
	// positions[p] is the state of a member in a partition that it reads.
	positions map[position]*recording.State
}

func newTold(h *histories.History, name recording.Naming) *told {
	t := &told{name: name, members: make(map[uint64]string), positions: make(map[position]*recording.State)}
	if h == nil {
		return t
	}
	t.events, t.calls = h.Events, make([]*histories.Call, len(h.Events))
	open := make(map[histories.Process]*histories.Call)
	for i := range h.Events {
		e := &h.Events[i]
		switch e.Kind {
		case histories.Noted:
			continue
		case histories.Invoke:
			open[e.Process] = e.Call
		}
		t.calls[i] = open[e.Process]
	}
	return t
}

// operation returns a copy of e, the start or end of a client operation, with its description,
// partition and records filled in from the client history.
func (t *told) operation(e *recording.Event) recording.Event {
	full := *e
	if int(e.Index) >= len(t.events) || t.calls[e.Index] == nil {
		return full
	}
	call, h := t.calls[e.Index], &t.events[e.Index]
	part := recording.Part{Partition: story.Place(call.Topic, call.Partition), Offset: histories.NoOffset, Values: call.Values}
	if h.Kind == histories.Invoke {
		full.Text = "asks to " + story.Request(call, t.name)
	} else {
		full.Text = story.Request(call, t.name) + ": " + story.Outcome(h)
		if a := h.Answer; a != nil {
			part.Offset = a.Offset
			if call.Op == histories.Fetch {
				part.Offset, full.Parts = histories.NoOffset, t.fetched(part.Partition, a.Records)
			}
		}
	}
	if part.Partition != "" && len(full.Parts) == 0 {
		if len(part.Values) > 0 {
			part.Text = t.name.Records(part.Values)
		}
		full.Parts = []recording.Part{part}
	}
	for _, o := range call.Offsets {
		full.Parts = append(full.Parts, recording.Part{Partition: story.Place(o.Topic, o.Partition), Offset: o.Offset, Text: fmt.Sprintf("commit %d", o.Offset)})
	}
	return full
}

// brief returns the request if event i begins an operation, and the outcome if it ends one.
func (t *told) brief(i histories.Index) string {
	switch {
	case t.calls[i] == nil:
		return ""
	case t.events[i].Kind == histories.Invoke:
		return story.Request(t.calls[i], t.name)
	}
	return story.Outcome(&t.events[i])
}

// fetched returns a part for each run of consecutive offsets in the answer to a fetch.
func (t *told) fetched(partition string, records []histories.Record) (parts []recording.Part) {
	for _, run := range story.Consecutive(records) {
		values := make([]histories.Value, len(run))
		for i := range run {
			values[i] = run[i].Value
		}
		parts = append(parts, recording.Part{Partition: partition, Offset: run[0].Offset, Values: values, Text: t.name.Records(values)})
	}
	return parts
}
