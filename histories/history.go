package histories

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories/textfile"
)

// History is the events of a run, in order.
type History struct {
	Events []Event
	// Unknown lists the names of fields that Read ignored because the format does not define them.
	Unknown []string
}

// Append adds an event.
func (h *History) Append(e Event) { h.Events = append(h.Events, e) }

// Read reads a whole history in JSON Lines or EDN, and returns an error if an event breaks a rule
// of the format.
func Read(from io.Reader) (*History, error) { return ReadWith(from, InOrder) }

// ReadWith is like Read, but lets the caller parallelize the work: JSON Lines are split into
// chunks, and each() schedules the parsing of the chunks.
func ReadWith(from io.Reader, each Each) (*History, error) {
	text := bufio.NewReader(textfile.NewReader(textfile.Unpack(from)))
	if isEDN(text) {
		return readEDN(text)
	}
	r := newReader(text)
	events, err := r.readAll(each)
	if err != nil {
		return nil, err
	}
	return &History{Events: events, Unknown: slices.Sorted(maps.Keys(r.unknown))}, nil
}

// Write writes the whole history.
func (h *History) Write(to io.Writer) error {
	w := NewWriter(to)
	for _, e := range h.Events {
		if err := w.Write(e); err != nil {
			return err
		}
	}
	return w.Flush()
}

// Operation is an invocation with its completion.
type Operation struct {
	Process Process
	Call    *Call
	// Invoked is the index of the invocation.
	Invoked   Index
	InvokedAt Time
	// Outcome is Ok, Fail or Info (outcome unknown). An operation without a completion is Info.
	Outcome Kind
	// Completed is the index of the completion, or Never.
	Completed   Index
	CompletedAt Time
	// Answer is nil if the client received none.
	Answer *Answer
	Code   api.Code
}

// Deadline returns the index of the event by which the operation took effect, if it did at all.
// Usually that is the operation's completion. But after an unknown outcome, the operation may still
// take effect at any time, so Deadline returns Never. A fetch that returned records is an
// exception, because it read them before its completion.
func (o *Operation) Deadline() Index {
	if o.Outcome == Info && o.Answer == nil {
		return Never
	}
	return o.Completed
}

// Operations returns each invocation together with its completion, in order of invocation. The
// error names the first event that breaks a rule of the history format.
func (h *History) Operations() ([]Operation, error) {
	operations := make([]Operation, 0, h.invocations())
	var rules rules
	// open[p] is the index of the last operation of process p in the list operations.
	open := make(map[Process]int)
	for i := range h.Events {
		e := &h.Events[i]
		if err := rules.step(e); err != nil {
			return nil, fmt.Errorf("event %d: %w", i, err)
		}
		switch e.Kind {
		case Noted:
		case Invoke:
			open[e.Process] = len(operations)
			operations = append(operations, Operation{
				Process: e.Process, Call: e.Call, Invoked: e.Index, InvokedAt: e.Time,
				Outcome: Info, Completed: Never, CompletedAt: e.Time, Code: api.Code_DISCONNECTED,
			})
		default:
			o := &operations[open[e.Process]]
			o.Outcome, o.Completed, o.CompletedAt = e.Kind, e.Index, e.Time
			o.Answer, o.Code = e.Answer, e.Code
		}
	}
	return operations, nil
}

func (h *History) invocations() (n int) {
	for i := range h.Events {
		if h.Events[i].Kind == Invoke {
			n++
		}
	}
	return n
}

// Notes returns the events that belong to no operation, such as faults and changes of leader, in
// order.
func (h *History) Notes() []Event {
	var notes []Event
	for _, e := range h.Events {
		if e.Kind == Noted {
			notes = append(notes, e)
		}
	}
	return notes
}

// The type rules checks the order of events: indexes have no gaps, time does not go back, and a
// process has at most one operation under way.
type rules struct {
	next      Index
	now       Time
	processes map[Process]*processState
}

// step accepts e as the next event, or returns an error that says which rule e breaks.
func (r *rules) step(e *Event) error {
	if e.Index != r.next {
		return fmt.Errorf("index is %d and should be %d", e.Index, r.next)
	}
	if e.Time < r.now {
		return fmt.Errorf("time goes back from %d to %d", r.now, e.Time)
	}
	r.next, r.now = e.Index+1, e.Time
	if _, err := bodyFields(e); err != nil || e.Kind == Noted {
		return err
	}
	if r.processes == nil {
		r.processes = make(map[Process]*processState)
	}
	s := r.processes[e.Process]
	if s == nil {
		s = &processState{}
		r.processes[e.Process] = s
	}
	return s.step(e)
}
