package histories

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// WriteEDN writes the history as op maps of Jepsen, one per line. So jepsen.tests.kafka can judge
// it, and Read can read it again without loss. Produce and fetch become transactions of :send and
// :poll. The key of a partition is an integer: its position among the partitions of the history,
// sorted by topic and number. A produce of several values becomes one transaction with a :send for
// each value. A note becomes an :info of the process :nemesis.
//
// Fields that :value does not contain are written after it, under their names in JSON Lines. Jepsen
// ignores these fields, and also operations that it does not know. Jepsen expects each process to
// continue reading where its last poll ended. So before a fetch at another offset, an :assign of no
// keys resets the process. These lines shift the :index of later ones.
//
// A send of a transaction is :ok only if the commit was acknowledged. It is :fail if the transaction
// cannot have committed, and otherwise :info. A send that was deleted unread is :info too. The
// produce's own outcome is then in :kind.
//
//	{:index 0, :time 1000, :type :invoke, :process 3, :f :send, :value [[:send 2 17]], :op "produce", :topic "t0", :partition 2, :acks "all"}
//	{:index 1, :time 2500, :type :ok, :process 3, :f :send, :value [[:send 2 [34 17]]], :op "produce", :log_start 0}
//	{:index 2, :time 3000, :type :invoke, :process 4, :f :poll, :value [[:poll]], :op "fetch", :topic "t0", :partition 2, :offset 34}
//	{:index 3, :time 3900, :type :ok, :process 4, :f :poll, :value [[:poll {2 [[34 17]]}]], :op "fetch", :high_watermark 35, :log_start 0}
func (h *History) WriteEDN(to io.Writer) error {
	operations, err := h.Operations()
	if err != nil {
		return err
	}
	w := ednWriter{keys: ednKeys(operations), calls: make(map[Process]*Call), sends: sendOutcomes(h, operations), positions: make(map[Process]map[place]api.Offset)}
	out := bufio.NewWriter(to)
	for i := range h.Events {
		if err := w.writeEvent(&h.Events[i]); err != nil {
			return fmt.Errorf("writing event %d: %w", i, err)
		}
		if _, err := out.Write(w.line); err != nil {
			return err
		}
	}
	return out.Flush()
}

type ednWriter struct {
	line []byte
	keys map[place]int
	// calls[p] is the last call of process p. It is kept because a completion in Jepsen's format
	// repeats the key and the values of its invocation.
	calls map[Process]*Call
	// sends comes from sendOutcomes.
	sends map[Index]Kind
	// positions says where Jepsen expects each process to go on; NoOffset after a failed poll with records.
	positions map[Process]map[place]api.Offset
	// lines is the number of lines so far.
	lines int
}

// ednKeys gives a number to each partition that clients produced to or fetched from.
func ednKeys(operations []Operation) map[place]int {
	keys := make(map[place]int)
	for i := range operations {
		if c := operations[i].Call; c.Op == Produce || c.Op == Fetch {
			keys[place{c.Topic, c.Partition}] = 0
		}
	}
	for i, here := range slices.SortedFunc(maps.Keys(keys), place.compare) {
		keys[here] = i
	}
	return keys
}

// writeEvent writes the event e to w.line.
func (w *ednWriter) writeEvent(e *Event) error {
	body, err := bodyFields(e)
	if err != nil {
		return err
	}
	if w.line = w.line[:0]; e.Kind == Invoke {
		w.calls[e.Process] = e.Call
	}
	shown := *e // as Jepsen sees it
	if e.Op == Fetch {
		w.followReader(e)
	} else if outcome, sent := w.sends[e.Index]; sent && outcome != Ok {
		shown.Kind, shown.Answer = outcome, nil
	}
	w.appendHead(&shown, ednFunction(e.Op))
	if e.Op == Produce || e.Op == Fetch {
		w.line = append(w.line, ", :value "...)
		w.appendValue(&shown)
	}
	if shown.Kind != e.Kind {
		w.line = fmt.Appendf(w.line, ", :kind %q", e.Kind)
	}
	w.appendField(opField, e)
	for _, f := range body {
		if !inValue(&shown, f.name) && (!f.optional || !f.zero(e)) {
			w.appendField(f, e)
		}
	}
	w.line = append(w.line, '}', '\n')
	return nil
}

func (w *ednWriter) appendHead(e *Event, function string) {
	kind, process := e.Kind.String(), fmt.Sprint(e.Process)
	if e.Kind == Noted {
		kind, process = Info.String(), ":nemesis"
	}
	w.line = fmt.Appendf(w.line, "{:index %d, :time %d, :type :%s, :process %s, :f :%s", w.lines, e.Time, kind, process, function)
	w.lines++
}

// followReader tracks the position of a process that fetches, and appends an :assign if it seeks.
func (w *ednWriter) followReader(e *Event) {
	c := w.calls[e.Process]
	here := place{c.Topic, c.Partition}
	switch next, known := w.positions[e.Process][here]; {
	case e.Kind == Invoke && known && c.Offset != next && (!c.Continue || next == NoOffset):
		for _, kind := range []Kind{Invoke, Ok} {
			w.appendHead(&Event{Time: e.Time, Process: e.Process, Kind: kind}, "assign")
			w.line = append(w.line, ", :value []}\n"...)
		}
		delete(w.positions, e.Process)
	case e.Answer != nil && len(e.Answer.Records) > 0:
		if next = NoOffset; e.Kind == Ok {
			next = e.Answer.Records[len(e.Answer.Records)-1].Offset + 1
		}
		if w.positions[e.Process] == nil {
			w.positions[e.Process] = make(map[place]api.Offset)
		}
		w.positions[e.Process][here] = next
	}
}

func (w *ednWriter) appendField(f field, e *Event) {
	w.line = append(append(append(w.line, ", :"...), f.name...), ' ')
	w.line = f.put(w.line, e) // put writes JSON scalars and arrays, which are valid EDN too
}

// inValue reports whether WriteEDN puts the named field inside Jepsen's :value rather than under a
// key of its own. That holds for a produce's values and offset, and for a fetch's records.
func inValue(e *Event, field string) bool {
	return field == values.name || field == records.name && e.Op == Fetch || field == found.name && e.Op == Produce && e.Kind == Ok
}

func ednFunction(op Op) string {
	switch op {
	case Produce:
		return "send"
	case Fetch:
		return "poll"
	}
	return op.String()
}

// appendValue appends the :value of a produce or a fetch: a list of :send or :poll.
func (w *ednWriter) appendValue(e *Event) {
	c := w.calls[e.Process]
	key := w.keys[place{c.Topic, c.Partition}]
	if c.Op == Fetch {
		w.appendPoll(key, e)
		return
	}
	for i, v := range c.Values {
		between := "[ "[min(i, 1)]
		w.line = append(w.line, between)
		if e.Answer == nil {
			w.line = fmt.Appendf(w.line, "[:send %d %d]", key, v)
		} else {
			w.line = fmt.Appendf(w.line, "[:send %d [%d %d]]", key, e.Answer.Offset+api.Offset(i), v)
		}
	}
	w.line = append(w.line, ']')
}

func (w *ednWriter) appendPoll(key int, e *Event) {
	if e.Answer == nil {
		w.line = append(w.line, "[[:poll]]"...)
		return
	}
	w.line = fmt.Appendf(w.line, "[[:poll {%d ", key)
	from := len(w.line)
	w.line = putRecords(w.line, e)
	for i, c := range w.line[from:] {
		if c == ',' {
			w.line[from+i] = ' '
		}
	}
	w.line = append(w.line, "}]]"...)
}
