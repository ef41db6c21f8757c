package page

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/story"
)

// The type told stores the history of the clients: their requests and the answers.
type told struct {
	events []histories.Event
	// calls[i] is the request that event i begins or completes, or nil for any other event.
	calls []*histories.Call
	// members[id] is the name of the host on which a member of a consumer group runs.
	members map[uint64]string
	// The field next is the index of the first event that membersUntil has not looked at yet.
	next int
	// positions[p] is the state of a member in a partition that it reads.
	positions map[position]*recording.State
}

func newTold(h *histories.History) *told {
	t := &told{members: make(map[uint64]string), positions: make(map[position]*recording.State)}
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
		full.Text = "asks to " + story.Request(call)
	} else {
		full.Text = story.Request(call) + ": " + story.Outcome(h)
		if a := h.Answer; a != nil {
			part.Offset = a.Offset
			if call.Op == histories.Fetch {
				part.Offset, part.Values = offsets(a.Records)
			}
		}
	}
	if part.Partition != "" {
		if len(part.Values) > 0 {
			part.Text = recording.Records(part.Values)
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
		return story.Request(t.calls[i])
	}
	return story.Outcome(&t.events[i])
}

func offsets(records []histories.Record) (api.Offset, []histories.Value) {
	if len(records) == 0 {
		return histories.NoOffset, nil
	}
	values := make([]histories.Value, len(records))
	for i := range records {
		values[i] = records[i].Value
	}
	return records[0].Offset, values
}
