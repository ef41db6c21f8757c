package histories

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories/edn"
)

// Jepsen's histories have keys instead of partitions. Each key becomes a partition of jepsenTopic.
const jepsenTopic = "key"

// jepsen translates a history of Jepsen's kafka workload.
//
// An operation of Jepsen consists of several micro-operations, which are sends and polls. The
// history says when the whole operation began and ended, but not when each micro-operation did. So
// each micro-operation becomes an operation of its own, with the beginning and end of the whole
// operation. As these operations overlap, each has its own process.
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
	// sequences[p] is the number of records sent to partition p, without those that failed.
	sequences map[api.Partition]api.Sequence
	consumer
}

type moment struct {
	at  Index
	now Time
}

// jepsenOp has the fields of an op map. An op map is one event in a history of Jepsen.
type jepsenOp struct {
	time, kind, process, function, value, rewind edn.Form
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
		}
	}
	return op
}

func newJepsen() *jepsen { return &jepsen{clients: make(map[Process]*jepsenClient)} }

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
	switch {
	case !ok && op.process.Kind() == edn.Keyword:
		j.note(&op)
		return nil
	case !ok || number < 0 || number > math.MaxInt32:
		return fmt.Errorf("field :process is %s and should be :nemesis or an integer from 0 to %d", shortText(op.process.AppendJSON(nil)), math.MaxInt32)
	}
	process := Process(number)
	j.last = max(j.last, process)
	c := j.clients[process]
	if c == nil {
		c = &jepsenClient{
			producer: api.ProducerID(process) + 1, lanes: []Process{process}, sequences: make(map[api.Partition]api.Sequence),
		}
		j.clients[process] = c
	}
	var err error
	switch kind := op.kind; {
	case kind.Is("invoke") && c.busy:
		err = errors.New("the operation before is still under way")
	case kind.Is("invoke"):
		err = j.invoke(c, &op)
	case !kind.Is("ok") && !kind.Is("fail") && !kind.Is("info"):
		return fmt.Errorf("field :type is %s and should be :invoke, :ok, :fail or :info", shortText(kind.AppendJSON(nil)))
	case !c.busy:
		err = errors.New("nothing was invoked")
	default:
		err = j.complete(c, &op)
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
func (j *jepsen) invoke(c *jepsenClient, op *jepsenOp) error {
	c.busy, c.since, c.sends = true, j.moment, c.sends[:0]
	for send := range op.value.Items() {
		if !send.Item(0).Is("send") {
			continue
		}
		partition, err := partitionOf(send.Item(1))
		if err != nil {
			return err
		}
		value, ok := send.Item(2).Int()
		if !ok || value < 0 {
			return fmt.Errorf("the value %s should be an integer from 0", shortText(send.Item(2).AppendJSON(nil)))
		}
		call := &Call{
			Op: Produce, Topic: jepsenTopic, Partition: partition, Values: []Value{Value(value)},
			Producer: c.producer, Sequence: c.sequences[partition],
		}
		c.sequences[partition]++
		j.record(c.since, Event{Process: j.lane(c, len(c.sends)), Kind: Invoke, Op: Produce, Call: call})
		c.sends = append(c.sends, call)
	}
	return nil
}

// complete adds the outcomes of an operation's sends, and the operation's polls.
func (j *jepsen) complete(c *jepsenClient, op *jepsenOp) error {
	c.busy = false
	var polls []poll
	sent := 0
	for micro := range op.value.Items() {
		switch {
		case micro.Item(0).Is("send") && sent == len(c.sends):
			return errors.New("there are more sends than were invoked")
		case micro.Item(0).Is("send"):
			if err := j.addSendOutcome(c, sent, op.kind, micro.Item(2)); err != nil {
				return err
			}
			sent++
		case micro.Item(0).Is("poll") && op.kind.Is("ok"):
			var err error
			if polls, err = c.take(polls, micro.Item(1)); err != nil {
				return err
			}
		}
	}
	for ; sent < len(c.sends); sent++ {
		if err := j.addSendOutcome(c, sent, op.kind, edn.Form{}); err != nil {
			return err
		}
	}
	for i, p := range polls {
		process := j.lane(c, len(c.sends)+i)
		j.record(c.since, Event{Process: process, Kind: Invoke, Op: Fetch, Call: &Call{
			Op: Fetch, Topic: jepsenTopic, Partition: p.partition, Offset: c.advance(p), Final: c.rewound,
		}})
		j.record(j.moment, Event{Process: process, Kind: Ok, Op: Fetch, Answer: &Answer{
			Records: p.records, HighWatermark: NoOffset, LogStart: NoOffset,
		}})
	}
	if !op.kind.Is("fail") {
		return c.assign(op)
	}
	return nil
}

// addSendOutcome adds the outcome of an operation's i-th send. The answer is [offset value], or the
// value alone. If a record was acknowledged without an offset, its outcome counts as unknown.
func (j *jepsen) addSendOutcome(c *jepsenClient, i int, kind, answer edn.Form) error {
	call := c.sends[i]
	e := Event{Process: c.lanes[i], Op: Produce}
	offset, known := answer.Item(0).Int()
	if value, ok := answer.Item(1).Int(); ok && Value(value) != call.Values[0] {
		return fmt.Errorf("value %d was sent, and %d is in the answer", call.Values[0], value)
	}
	switch {
	case kind.Is("fail"):
		e.Kind, e.Code = Fail, api.Code_INVALID_REQUEST
		call.Producer, call.Sequence = 0, 0
		c.sequences[call.Partition]--
	case kind.Is("ok") && known && offset >= 0:
		e.Kind, e.Answer = Ok, &Answer{Offset: api.Offset(offset), LogStart: NoOffset}
	default:
		e.Kind, e.Code = Info, api.Code_TIMED_OUT
		c.lanes[i] = j.spareProcess()
	}
	j.record(j.moment, e)
	return nil
}

// partitionOf converts a key to a partition. The key is a number or, in Maelstrom, a string of
// digits.
func partitionOf(key edn.Form) (api.Partition, error) {
	if number, err := strconv.ParseInt(string(key.Text()), 10, 32); err == nil && number >= 0 {
		return api.Partition(number), nil
	}
	return 0, fmt.Errorf("the key %s should be an integer from 0, which is its partition here", shortText(key.AppendJSON(nil)))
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
	for i := range j.events {
		j.events[i].Index = Index(i)
	}
	h := &History{Events: j.events}
	operations, err := h.Operations()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	closeGaps(operations)
	return h, tellApart(operations)
}

// closeGaps numbers the offsets of each partition anew, so that there are no gaps. A gap is an
// offset at which nobody saw a record. Kafka leaves a gap at the end of each transaction. Some
// systems also leave other gaps.
func closeGaps(operations []Operation) {
	seen := make(map[api.Partition][]api.Offset)
	for i := range operations {
		c, a := operations[i].Call, operations[i].Answer
		switch {
		case a == nil:
		case c.Op == Produce:
			seen[c.Partition] = append(seen[c.Partition], a.Offset)
		default:
			for _, r := range a.Records {
				seen[c.Partition] = append(seen[c.Partition], r.Offset)
			}
		}
	}
	for _, partition := range slices.Sorted(maps.Keys(seen)) {
		slices.Sort(seen[partition])
		seen[partition] = slices.Compact(seen[partition])
	}
	for i := range operations {
		c, a := operations[i].Call, operations[i].Answer
		offsets := seen[c.Partition]
		c.Offset = countBelow(offsets, c.Offset)
		if a == nil {
			continue
		}
		a.Offset = countBelow(offsets, a.Offset)
		for k := range a.Records {
			a.Records[k].Offset = countBelow(offsets, a.Records[k].Offset)
		}
	}
}

// countBelow returns how many offsets in an ascending list are below a limit.
func countBelow(offsets []api.Offset, limit api.Offset) api.Offset {
	if limit >= 0 && limit < api.Offset(len(offsets)) && offsets[limit] == limit {
		return limit // the list has every offset from 0 to limit
	}
	n, _ := slices.BinarySearch(offsets, limit)
	return api.Offset(n)
}

// tellApart makes record values unique across partitions, as the checker expects. Jepsen counts
// each partition's values from 1, so values may repeat. If any does, tellApart prefixes every value
// with its partition's number: value 40 of partition 7 becomes 7040 if the greatest value has three
// digits.
func tellApart(operations []Operation) error {
	var sent []Value
	var greatest Value
	var last api.Partition
	for i := range operations {
		c, a := operations[i].Call, operations[i].Answer
		last = max(last, c.Partition)
		sent = append(sent, c.Values...)
		for _, v := range c.Values {
			greatest = max(greatest, v)
		}
		if a != nil {
			for _, r := range a.Records {
				greatest = max(greatest, r.Value)
			}
		}
	}
	slices.Sort(sent)
	if len(slices.Compact(sent)) == len(sent) {
		return nil
	}
	width := Value(1)
	for width <= greatest {
		if width > math.MaxInt64/10/(Value(last)+1) {
			return fmt.Errorf("%w: two records have one value, and values up to %d are too large to tell partitions apart", ErrMalformed, greatest)
		}
		width *= 10
	}
	for i := range operations {
		c, a := operations[i].Call, operations[i].Answer
		first := Value(c.Partition) * width
		for k := range c.Values {
			c.Values[k] += first
		}
		if a != nil {
			for k := range a.Records {
				a.Records[k].Value += first
			}
		}
	}
	return nil
}
