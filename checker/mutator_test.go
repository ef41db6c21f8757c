package checker_test

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

func (m *mutator) end() api.Offset { return api.Offset(len(m.facts.Logs[0].Records)) }

// start returns the log start at the end of the run.
func (m *mutator) start() api.Offset {
	e := m.find(m.final)
	return m.call(e).Offset
}

// find returns the first event for which fits is true, or nil.
func (m *mutator) find(fits func(*histories.Event) bool) *histories.Event {
	for i := range m.h.Events {
		if fits(&m.h.Events[i]) {
			return &m.h.Events[i]
		}
	}
	return nil
}

func (m *mutator) pick(fits func(*histories.Event) bool) *histories.Event {
	var all []*histories.Event
	for i := range m.h.Events {
		if fits(&m.h.Events[i]) {
			all = append(all, &m.h.Events[i])
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all[m.rng.Below(int64(len(all)))]
}

// call returns the call of the operation to which an event belongs.
func (m *mutator) call(e *histories.Event) *histories.Call {
	for i := e.Index; ; i-- {
		if f := &m.h.Events[i]; f.Process == e.Process && f.Call != nil {
			return f.Call
		}
	}
}

// outcome gives the outcome of the operation that an event invokes.
func (m *mutator) outcome(e *histories.Event) histories.Kind {
	for i := e.Index + 1; int(i) < len(m.h.Events); i++ {
		if f := &m.h.Events[i]; f.Process == e.Process {
			return f.Kind
		}
	}
	return histories.Info
}

// records gives the records of a successful fetch, or nil.
func (m *mutator) records(e *histories.Event) []histories.Record {
	if e.Op == histories.Fetch && e.Kind == histories.Ok {
		return e.Answer.Records
	}
	return nil
}

func (m *mutator) final(e *histories.Event) bool { return e.Op == histories.Fetch && m.call(e).Final }

// seen reports whether a fetch returned the value.
func (m *mutator) seen(v histories.Value) bool {
	return m.find(func(e *histories.Event) bool {
		return slices.ContainsFunc(m.records(e), func(r histories.Record) bool { return r.Value == v })
	}) != nil
}

func (m *mutator) acknowledged(v histories.Value) bool {
	return m.find(func(e *histories.Event) bool {
		return e.Op == histories.Produce && e.Kind == histories.Ok && slices.Contains(m.call(e).Values, v)
	}) != nil
}

// drop removes from every fetch's answer the records for which gone is true.
func (m *mutator) drop(gone func(histories.Record) bool) {
	for i := range m.h.Events {
		if e := &m.h.Events[i]; m.records(e) != nil {
			e.Answer.Records = slices.DeleteFunc(e.Answer.Records, gone)
		}
	}
}

// appendOperation appends an acknowledged operation to the history. Its process number is above
// 1,000,000, so that no existing process has it. It always returns true, so that callers can chain
// it with &&.
func (m *mutator) appendOperation(call histories.Call, answer histories.Answer) bool {
	last := m.h.Events[len(m.h.Events)-1]
	call.Topic = topicName
	process := histories.Process(1_000_000 + len(m.h.Events))
	m.h.Append(histories.Event{Index: last.Index + 1, Time: last.Time, Process: process, Kind: histories.Invoke, Op: call.Op, Call: &call})
	m.h.Append(histories.Event{Index: last.Index + 2, Time: last.Time, Process: process, Kind: histories.Ok, Op: call.Op, Answer: &answer})
	return true
}

// cutFinalRead changes the final read, as if the log ended at the given offset.
func (m *mutator) cutFinalRead(end api.Offset) {
	start := m.start()
	m.h.Events = m.h.Events[:m.find(m.final).Index]
	m.readAgain(start, end)
}

// readAgain appends a final read, which returns the actual log's records in the range [from, end).
func (m *mutator) readAgain(from, end api.Offset) {
	records := append([]histories.Record{}, m.facts.Logs[0].Records[from:end]...)
	if len(records) > 0 {
		call := histories.Call{Op: histories.Fetch, Offset: from, Final: true}
		m.appendOperation(call, histories.Answer{Records: records, HighWatermark: end, LogStart: from})
	}
	m.appendOperation(histories.Call{Op: histories.Fetch, Offset: end, Final: true}, histories.Answer{HighWatermark: end, LogStart: from})
}

// extendFinalRead makes the final read return one more value at the end.
func (m *mutator) extendFinalRead(v histories.Value) bool {
	start := m.start()
	if m.end() == start {
		return false
	}
	log := &m.facts.Logs[0]
	log.Records = append(log.Records, histories.Record{Offset: m.end(), Value: v})
	m.h.Events = m.h.Events[:m.find(m.final).Index]
	m.readAgain(start, m.end())
	return true
}

// failProduce picks an acknowledged produce whose value was read, and marks the produce as failed.
func (m *mutator) failProduce(code api.Code) bool {
	e := m.pick(func(e *histories.Event) bool {
		return e.Op == histories.Produce && e.Kind == histories.Ok && m.seen(m.call(e).Values[0])
	})
	if e == nil {
		return false
	}
	e.Kind, e.Answer, e.Code = histories.Fail, nil, code
	return true
}

// exchangeSends swaps the offsets of two consecutive acknowledged batches of one process.
func (m *mutator) exchangeSends() bool {
	a := m.pick(func(e *histories.Event) bool { return m.nextSend(e) != nil })
	if a == nil {
		return false
	}
	b := m.nextSend(a)
	first, second := m.call(a), m.call(b)
	first.Values, second.Values = second.Values, first.Values
	a.Answer.Offset, b.Answer.Offset = b.Answer.Offset, a.Answer.Offset
	return true
}

// nextSend returns the next acknowledgement of a produce in the process of e. It returns nil if
// there is none, or if e does not itself acknowledge a produce.
func (m *mutator) nextSend(e *histories.Event) *histories.Event {
	if e.Op != histories.Produce || e.Kind != histories.Ok {
		return nil
	}
	return m.find(func(f *histories.Event) bool {
		return f.Index > e.Index && f.Process == e.Process && f.Op == histories.Produce && f.Kind == histories.Ok
	})
}

// sendLater moves a produce to the end of the history, although a fetch returned its value earlier.
func (m *mutator) sendLater() bool {
	last := m.find(func(e *histories.Event) bool {
		return e.Op == histories.Produce && e.Kind == histories.Ok && e.Answer.Offset >= m.start() && m.nextEvent(e) == nil && m.seen(m.call(e).Values[0])
	})
	if last == nil {
		return false
	}
	call, answer, process := m.call(last), last.Answer, last.Process
	kept := m.h.Events[:0]
	for _, e := range m.h.Events {
		if e.Process == process && (e.Call == call || e.Answer == answer) {
			continue
		}
		e.Index = histories.Index(len(kept))
		kept = append(kept, e)
	}
	m.h.Events = kept
	return m.appendOperation(*call, *answer)
}

// nextEvent returns the next event of the process to which e belongs.
func (m *mutator) nextEvent(e *histories.Event) *histories.Event {
	return m.find(func(f *histories.Event) bool { return f.Index > e.Index && f.Process == e.Process })
}
