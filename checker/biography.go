package checker

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// mostLife is the maximum number of lines that Biography returns.
const mostLife = 20

// Biography tells the life of one record of a partition. From the moment when the record was first
// sent or seen, it returns these events in order:
//   - a produce that sent the record, or was acknowledged at the record's offset
//   - a read that returned the record, or showed that the log did not have it at that time
//   - a request to delete the record
//   - a change of the partition's leader, beginning with the last change before that moment
//
// If several reads in a row have the same result, Biography returns only the first and the last,
// and says how many lie between them. If the list is too long, its middle is left out.
//
// The caller may pass -1 for the offset or for the value, but not for both.
func Biography(h *histories.History, key Key, offset api.Offset, value histories.Value) []string {
	return shorten(newPast(h).life(key, offset, value), mostLife)
}

// past indexes a history by partition, so that the events of many records can be listed without
// scanning the whole history for each.
type past struct {
	events []histories.Event
	// operations[k] has the operations on partition k, in order of invocation.
	operations map[Key][]*histories.Operation
	// leaders[k] has the events at which the leader of partition k changed, in order.
	leaders map[Key][]histories.Index
}

func newPast(h *histories.History) *past {
	p := &past{h.Events, make(map[Key][]*histories.Operation), make(map[Key][]histories.Index)}
	operations, err := h.Operations()
	if err != nil {
		return p
	}
	for i := range operations {
		o := &operations[i]
		key := Key{o.Call.Topic, o.Call.Partition}
		p.operations[key] = append(p.operations[key], o)
	}
	for i := range h.Events {
		if e := &h.Events[i]; e.Op == histories.Leader {
			key := Key{e.Note.Topic, e.Note.Partition}
			p.leaders[key] = append(p.leaders[key], e.Index)
		}
	}
	return p
}

// life lists the events that concern one record, like Biography, but does not shorten a long list.
func (p *past) life(key Key, offset api.Offset, value histories.Value) []string {
	operations, leaders := p.operations[key], p.leaders[key]
	b := biography{offset, value}
	if offset < 0 {
		b.offset = findOffset(operations, value)
	}
	told, born := b.events(operations)
	events := slices.DeleteFunc(slices.Sorted(maps.Keys(told)), func(i histories.Index) bool { return i < born || i == histories.Never })
	later, _ := slices.BinarySearch(leaders, born)
	events = append(events, leaders[max(later-1, 0):]...)
	slices.Sort(events)
	var lines chronicle
	for _, i := range events {
		lines.add(&p.events[i], told[i])
	}
	return lines.end()
}

// chronicle formats events as lines. Of several events in a row with the same summary, it shows
// only the first and the last, and says how many lie between them.
type chronicle struct {
	lines []string
	// The field what is the summary of the latest event. Consecutive events with the same summary
	// are collapsed, unless the summary is "".
	what string
	// more counts the consecutive events that repeated the current summary.
	more int
	// last is the latest of these events.
	last *histories.Event
}

func (c *chronicle) add(e *histories.Event, what string) {
	if what != "" && what == c.what {
		c.more, c.last = c.more+1, e
		return
	}
	c.end()
	c.lines, c.what = append(c.lines, line(e)), what
}

func (c *chronicle) end() []string {
	if c.more > 1 {
		c.lines = append(c.lines, fmt.Sprintf("          ... %d more like this, then", c.more-1))
	}
	if c.more > 0 {
		c.lines = append(c.lines, line(c.last))
	}
	c.more = 0
	return c.lines
}

// findOffset gives the offset at which a value was seen first.
func findOffset(operations []*histories.Operation, value histories.Value) api.Offset {
	for _, o := range operations {
		if o.Answer == nil {
			continue
		}
		if k := slices.Index(o.Call.Values, value); k >= 0 {
			return o.Answer.Offset + api.Offset(k)
		}
		for _, r := range o.Answer.Records {
			if r.Value == value {
				return r.Offset
			}
		}
	}
	return histories.NoOffset
}

// biography selects the operations that concern one record.
type biography struct {
	offset api.Offset
	value  histories.Value
}

// events returns the events that concern the record, as a map from event index to summary. A
// summary says what a read returned, so that repeated reads can be collapsed; it is "" for produces
// and deletes. The second result is the index of the event that first sent or returned the record.
func (b *biography) events(operations []*histories.Operation) (told map[histories.Index]string, born histories.Index) {
	told, born = make(map[histories.Index]string), histories.Never
	for _, o := range operations {
		switch o.Call.Op {
		case histories.Produce:
			if b.wasSentBy(o) {
				told[o.Invoked], told[o.Completed] = "", ""
				born = min(born, o.Invoked)
			}
		case histories.DeleteRecords:
			if b.wasDeletedBy(o) {
				told[o.Invoked], told[o.Completed] = "", ""
			}
		case histories.Fetch:
			if r, ok := b.findRecord(o); ok {
				told[o.Completed] = fmt.Sprint(r)
				born = min(born, o.Completed)
			} else if b.wasMissedBy(o) {
				told[o.Completed] = "nothing"
			}
		case histories.Acquire, histories.Acknowledge:
			if _, ok := b.findRecord(o); ok || slices.ContainsFunc(o.Call.Offsets, func(a histories.GroupOffset) bool { return a.Offset == b.offset }) {
				told[o.Invoked], told[o.Completed] = "", ""
			}
		case histories.ListOffsets:
			if b.wasOutsideLog(o) {
				told[o.Completed] = fmt.Sprint(o.Call.Spec)
			}
		}
	}
	if born == histories.Never {
		born = 0
	}
	return told, born
}

// wasSentBy reports whether a produce sent the record's value, or was acknowledged at the record's
// offset.
func (b *biography) wasSentBy(o *histories.Operation) bool {
	if slices.Contains(o.Call.Values, b.value) {
		return true
	}
	return o.Answer != nil && b.offset >= o.Answer.Offset && b.offset < o.Answer.Offset+api.Offset(len(o.Call.Values))
}

// wasDeletedBy reports whether a DeleteRecords asked to delete the record.
func (b *biography) wasDeletedBy(o *histories.Operation) bool {
	return b.offset >= 0 && (o.Call.Offset < 0 || o.Call.Offset > b.offset)
}

// findRecord searches the response to a fetch for a record that matches b.offset or b.value.
func (b *biography) findRecord(o *histories.Operation) (histories.Record, bool) {
	if o.Answer != nil {
		for _, r := range o.Answer.Records {
			if r.Value == b.value || r.Offset == b.offset {
				return r, true
			}
		}
	}
	return histories.Record{}, false
}

// wasMissedBy reports whether a fetch should have reached the record, but did not return it. It
// began at or below the record's offset and got nothing or went past it, or it got
// OFFSET_OUT_OF_RANGE at exactly that offset.
func (b *biography) wasMissedBy(o *histories.Operation) bool {
	records := fetchedRecords(o)
	missed := o.Outcome == histories.Ok && o.Call.Offset <= b.offset && (len(records) == 0 || records[len(records)-1].Offset > b.offset)
	return missed || o.Code == api.Code_OFFSET_OUT_OF_RANGE && o.Call.Offset == b.offset
}

// wasOutsideLog reports whether the answer to a ListOffsets shows that the log did not have the
// record: the log ended at or below the record's offset, or started above it.
func (b *biography) wasOutsideLog(o *histories.Operation) bool {
	switch {
	case o.Outcome != histories.Ok || b.offset < 0:
		return false
	case o.Call.Spec == api.OffsetSpec_EARLIEST:
		return o.Answer.Offset > b.offset
	case o.Answer.Found:
		return false
	}
	return o.Answer.Offset <= b.offset
}
