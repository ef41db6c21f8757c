package histories

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories/edn"
)

// jepsen translates a history of Jepsen's kafka workload.
//
// An operation of Jepsen consists of several micro-operations, which are sends and polls. The
// history says when the whole operation began and ended, but not when each micro-operation did. So
// each micro-operation becomes an operation of its own, with the beginning and end of the whole
// operation. As these operations overlap, each has its own process. Together they are a transaction.
type jepsen struct {
	// events are the translated events. Until history() sorts and renumbers them, an event's Index
	// is the position of its source entry in Jepsen's history.
	events []Event
	moment
	clients map[Process]*jepsenClient
	// spares counts the extra processes that the translation creates. They get the temporary
	// numbers -2, -3 and so on, which cannot clash with the input. At the end, history() renumbers
	// them from j.last+1.
	spares Process
	// last is the highest process number seen in the input so far.
	last Process
	txns Txn
	// keywords has the number of each value that is a keyword, and legend a note for each.
	keywords map[string]Value
	legend   []Note
	// integers: some value is an integer.
	integers bool
	// omitted says what could not be translated, or is "".
	omitted string
}

// jepsenClient is a process of Jepsen, which has a producer and a consumer.
type jepsenClient struct {
	producer api.ProducerID
	// lanes[i] is the process number under which the i-th send or poll within each of the client's
	// operations is recorded.
	lanes []Process
	// busy: the client has an operation under way.
	busy bool
	// since is the moment when that operation began.
	since moment
	// sends holds one Call for each record that the operation sends.
	sends []*Call
	// txn is the operation's transaction, or 0.
	txn Txn
	// sequences[p] is the number of records sent to partition p, without those that failed.
	sequences map[place]api.Sequence
	consumer
}

func newJepsenClient(process Process) *jepsenClient {
	return &jepsenClient{
		producer: max(api.ProducerID(process)+1, 0), lanes: []Process{process},
		sequences: make(map[place]api.Sequence), positions: make(map[place]position),
	}
}

type moment struct {
	at  Index
	now Time
}

// jepsenOp has the fields of an op map. An op map is one event in a history of Jepsen.
type jepsenOp struct {
	time, kind, process, function, value, rewind, rebalances edn.Form
}

func newJepsenOp(form edn.Form) (op jepsenOp) {
	for key, value := range form.Pairs() {
		switch string(key.Text()) {
		case "time":
			op.time = value
		case "type":
			op.kind = value
		case "process":
			op.process = value
		case "f":
			op.function = value
		case "value":
			op.value = value
		case "seek-to-beginning?":
			op.rewind = value
		case "rebalance-log":
			op.rebalances = value
		}
	}
	return op
}

func newJepsen() *jepsen {
	return &jepsen{clients: make(map[Process]*jepsenClient), keywords: make(map[string]Value)}
}

// add translates one event of Jepsen's history.
func (j *jepsen) add(form edn.Form) error {
	if form.Kind() != edn.Map {
		return fmt.Errorf("not an operation of Jepsen: %s", shortText(form.AppendJSON(nil)))
	}
	op := newJepsenOp(form)
	j.at++
	if time, ok := op.time.Int(); ok {
		j.now = max(j.now, Time(time)) // Jepsen's threads may log times slightly out of order
	}
	number, ok := op.process.Int()
	kind := slices.IndexFunc(kindNames[:Noted], op.kind.Is)
	switch {
	case !ok && op.process.Kind() == edn.Keyword:
		j.note(&op)
		return nil
	case op.process.Kind() == edn.None && kind > int(Invoke):
		// A completion without a process stands alone, and may have begun at any time.
		c := newJepsenClient(j.spareProcess())
		if err := j.invoke(c, &op, moment{}); err != nil {
			return err
		}
		return j.complete(c, &op, Kind(kind))
	case !ok || number < 0 || number > math.MaxInt32:
		return fmt.Errorf("field :process is %s and should be :nemesis or an integer from 0 to %d", shortText(op.process.AppendJSON(nil)), math.MaxInt32)
	case kind < 0:
		return fmt.Errorf("field :type is %s and should be :invoke, :ok, :fail or :info", shortText(op.kind.AppendJSON(nil)))
	}
	process := Process(number)
	j.last = max(j.last, process)
	if j.clients[process] == nil {
		j.clients[process] = newJepsenClient(process)
	}
	var err error
	switch c := j.clients[process]; {
	case Kind(kind) == Invoke && c.busy:
		err = errors.New("the operation before is still under way")
	case Kind(kind) == Invoke:
		err = j.invoke(c, &op, j.moment)
	case !c.busy:
		err = errors.New("nothing was invoked")
	default:
		err = j.complete(c, &op, Kind(kind))
	}
	if err != nil {
		return fmt.Errorf("process %d, %s: %w", process, op.function.Text(), err)
	}
	return nil
}

// note adds an event for what Jepsen did to the cluster, such as a fault.
func (j *jepsen) note(op *jepsenOp) {
	target := op.value.Text()
	if kind := op.value.Kind(); kind == edn.List || kind == edn.Map {
		target = op.value.AppendJSON(nil)
	}
	j.events = append(j.events, Event{Index: j.at, Time: j.now, Process: Nemesis, Kind: Noted, Op: Fault, Note: &Note{
		Op: Fault, Name: string(op.function.Text()), Target: shortText(target),
	}})
}

// lane returns the process number under which the i-th send or poll of a Jepsen operation is
// recorded. Each needs its own number, because they overlap in time and a process has only one
// operation in flight.
func (j *jepsen) lane(c *jepsenClient, i int) Process {
	for i >= len(c.lanes) {
		c.lanes = append(c.lanes, j.spareProcess())
	}
	return c.lanes[i]
}

func (j *jepsen) spareProcess() Process {
	j.spares++
	return Nemesis - j.spares
}

func (j *jepsen) record(since moment, e Event) {
	e.Index, e.Time = since.at, since.now
	j.events = append(j.events, e)
}

// invoke adds an event for each send of an operation that begins. Its polls are added when it
// completes, because only their answers say which partitions were read.
func (j *jepsen) invoke(c *jepsenClient, op *jepsenOp, since moment) error {
	c.busy, c.since, c.sends, c.txn = true, since, c.sends[:0], 0
	for micro := range op.value.Items() {
		if !micro.Item(0).Is("send") {
			if op.function.Is("txn") && !micro.Item(0).Is("poll") {
				j.omitted = "micro-operations other than :send and :poll"
			}
			continue
		}
		here, err := placeOf(micro.Item(1))
		r, badValue := j.recordOf(micro.Item(2))
		if err = cmp.Or(err, badValue); err != nil {
			return err
		}
		call := &Call{
			Op: Produce, Topic: here.topic, Partition: here.partition, Values: []Value{r.Value},
			Producer: c.producer, Sequence: c.sequences[here],
		}
		c.sequences[here]++
		j.record(c.since, Event{Process: j.lane(c, len(c.sends)), Kind: Invoke, Op: Produce, Call: call})
		c.sends = append(c.sends, call)
	}
	if len(c.sends) > 0 && op.value.Item(1).Kind() != edn.None {
		j.beginTxn(c)
	}
	return nil
}

// beginTxn makes the client's operation a transaction, whose commit is under way from the start.
func (j *jepsen) beginTxn(c *jepsenClient) {
	j.txns++
	c.txn = j.txns
	for _, call := range c.sends {
		call.Txn = c.txn
	}
	j.record(c.since, Event{Process: j.lane(c, len(c.sends)), Kind: Invoke, Op: EndTxn, Call: &Call{Op: EndTxn, Txn: c.txn, Commit: true}})
}

// complete adds the outcomes of an operation's sends and of its transaction, and its polls.
func (j *jepsen) complete(c *jepsenClient, op *jepsenOp, outcome Kind) error {
	c.busy = false
	if (op.function.Is("assign") || op.function.Is("subscribe")) && outcome != Fail {
		return c.assign(op)
	}
	if err := j.completeSends(c, op, outcome); err != nil {
		return err
	}
	lane := len(c.sends)
	if c.txn != 0 {
		j.finish(c, lane, Event{Op: EndTxn, Kind: outcome})
		lane++
	}
	polls, err := j.pollsOf(&c.consumer, op)
	for i, p := range polls {
		call := c.fetchOf(p)
		call.Txn = c.txn
		j.record(c.since, Event{Process: j.lane(c, lane+i), Kind: Invoke, Op: Fetch, Call: call})
		j.finish(c, lane+i, Event{Op: Fetch, Kind: outcome, Answer: &Answer{Records: p.records, HighWatermark: NoOffset, LogStart: NoOffset}})
		if outcome == Ok {
			c.advance(p)
		}
	}
	return err
}

// completeSends adds the outcome of each send: ok if it has an offset, and otherwise unknown. If the
// operation's outcome is another one, even a single send needs a transaction to carry it.
func (j *jepsen) completeSends(c *jepsenClient, op *jepsenOp, outcome Kind) error {
	var offsets []api.Offset
	for micro := range op.value.Items() {
		if !micro.Item(0).Is("send") {
			continue
		}
		r, err := j.recordOf(micro.Item(2))
		switch i := len(offsets); {
		case err != nil:
			return err
		case i == len(c.sends):
			return errors.New("there are more sends than were invoked")
		case r.Value != c.sends[i].Values[0]:
			return fmt.Errorf("value %d was sent, and %d is in the answer", c.sends[i].Values[0], r.Value)
		}
		offsets = append(offsets, r.Offset)
	}
	for i, call := range c.sends {
		e := Event{Op: Produce, Kind: Info}
		if i < len(offsets) && offsets[i] != NoOffset {
			e.Kind, e.Answer = Ok, &Answer{Offset: offsets[i], LogStart: NoOffset}
		}
		if e.Kind != outcome && c.txn == 0 {
			j.beginTxn(c)
		}
		if outcome == Fail {
			call.Producer, call.Sequence = 0, 0
			c.sequences[place{call.Topic, call.Partition}]--
		}
		j.finish(c, i, e)
	}
	return nil
}

// finish adds the event that completes the operation in one of the client's lanes.
func (j *jepsen) finish(c *jepsenClient, lane int, e Event) {
	switch e.Process = c.lanes[lane]; {
	case e.Kind == Fail:
		e.Code = api.Code_TRANSACTION_ABORTED
	case e.Kind == Info:
		e.Code, c.lanes[lane] = api.Code_TIMED_OUT, j.spareProcess()
	case e.Answer == nil:
		e.Answer = &Answer{}
	}
	j.record(j.moment, e)
}

// history sorts the events, and returns them as a History.
func (j *jepsen) history() (*History, error) {
	for i := range j.events {
		if e := &j.events[i]; e.Process < Nemesis {
			e.Process = j.last + Nemesis - e.Process
		}
	}
	slices.SortFunc(j.events, func(a, b Event) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Process, b.Process))
	})
	for _, n := range append(j.legend, Note{Op: Jepsen, Target: j.omitted}) {
		j.record(j.moment, Event{Process: Nemesis, Kind: Noted, Op: n.Op, Note: &n})
	}
	for i := range j.events {
		j.events[i].Index = Index(i)
	}
	h := &History{Events: j.events}
	if _, err := h.Operations(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return h, nil
}
