package client

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/histories"
)

// History records what a program's clients do, so that reprise-sim check can judge it. All clients
// of a run share one History. A client with a nil History records nothing.
//
// The checker relies on these rules:
//
//   - Make the values of records with histories.Payload, each with its own number. A tombstone has
//     its payload in the header histories.PayloadHeader.
//   - Do not use the name of a deleted topic again.
//   - Before another program turns on compaction for a topic in use, add a histories.Compaction Note.
//     The History adds one by itself for topics that its clients find compacted, or alter so.
//   - Do not reset the offsets of a consumer group, and do not delete the group.
//
// History records every call that reads records, including what Read and Consume fetch ahead, and the
// offsets that they look up. For consumer groups, it records the messages that members receive, their commits,
// and the partitions that a call of FetchOffsets names with their topics.
type History struct {
	mu       sync.Mutex
	recorder *histories.Recorder
	start    time.Time
	// free lists the idle process ids, for reuse. As in Jepsen, a process is a logical client that
	// runs one operation at a time.
	free []histories.Process
	// compacted has the topics for which the History has added a histories.Compaction note.
	compacted map[string]bool
}

// NewHistory returns a History that passes each event to the keep callback, one at a time.
func NewHistory(keep func(histories.Event)) *History {
	return &History{recorder: histories.NewRecorder(keep), start: time.Now(), compacted: map[string]bool{}}
}

// Note records an event that no client sees, such as a fault.
func (h *History) Note(note histories.Note) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recorder.Note(h.now(), note)
}

// noteConfigs tells the checker if a topic's configs allow compaction. The note promises no time for
// tombstones, because delete.retention.ms may be lowered unseen.
func (h *History) noteConfigs(topic string, configs []*api.TopicConfig) {
	compacts := func(c *api.TopicConfig) bool {
		return c.GetName() == "cleanup.policy" && strings.Contains(c.GetValue(), "compact")
	}
	if h == nil || !slices.ContainsFunc(configs, compacts) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.compacted[topic] {
		h.compacted[topic] = true
		h.recorder.Note(h.now(), histories.Note{Op: histories.Compaction, Topic: topic})
	}
}

// process is a process in the sense of Jepsen: it performs one operation after the other. After an
// operation whose outcome stays unknown, the process performs no more operations.
type process struct {
	number histories.Process
	// given is true while number is valid. If it is false, the next operation gets a new number.
	given bool
}

// event is a recorded operation. It is nil if the operation is not recorded.
type event struct {
	history *History
	process *process
	op      histories.Op
	// from is where a fetch begins.
	from api.Offset
	// lent is set if the process id is borrowed for this one operation. It returns to History.free
	// when the operation ends, unless the outcome is unknown.
	lent bool
}

// invoke records the start of an operation, whose details come from the describe callback. If the
// callback is nil, nothing is recorded. The operation is attributed to the given process, or to any
// idle one if that is nil.
func (h *History) invoke(describe func() histories.Call, by *process) *event {
	if h == nil || describe == nil {
		return nil
	}
	call := describe()
	h.mu.Lock()
	defer h.mu.Unlock()
	e := &event{history: h, process: by, op: call.Op, from: call.Offset}
	if e.process == nil {
		e.process, e.lent = &process{}, true
		if n := len(h.free); n > 0 {
			*e.process = process{h.free[n-1], true}
			h.free = h.free[:n-1]
		}
	}
	if !e.process.given {
		*e.process = process{h.recorder.NewProcess(), true}
	}
	h.recorder.Invoke(h.now(), e.process.number, call)
	return e
}

// fetching returns the function that records the fetches of one reader of a partition, as one
// process. It returns nil if h is nil.
func (h *History) fetching(p core.TopicPartition) func(api.Offset) func(core.Result) {
	if h == nil {
		return nil
	}
	by, next := &process{}, histories.NoOffset
	return func(from api.Offset) func(core.Result) {
		e := h.invoke(func() histories.Call {
			return histories.Call{Op: histories.Fetch, Topic: p.Topic, Partition: p.Partition, Offset: from, Continue: from == next}
		}, by)
		return func(r core.Result) {
			if r.Next > from {
				next = r.Next
			}
			e.end(r)
		}
	}
}

// listing records a reader's request for an offset. It returns the function that records the result.
func (h *History) listing(p core.TopicPartition, spec api.OffsetSpec, at api.Milliseconds) func(core.Result) {
	return h.invoke(func() histories.Call {
		return histories.Call{Op: histories.ListOffsets, Topic: p.Topic, Partition: p.Partition, Spec: spec, Time: int64(at)}
	}, nil).end
}

// fetchingOffsets records a read of each partition's committed offset. It returns the function that ends
// these reads and then calls done.
func (h *History) fetchingOffsets(group string, partitions []*api.GroupPartition, done func(core.Result)) func(core.Result) {
	events := make([]*event, len(partitions))
	for i, p := range partitions {
		if p.GetTopic() != "" {
			events[i] = h.invoke(func() histories.Call {
				return histories.Call{Op: histories.FetchOffset, Group: group, Topic: p.Topic, Partition: api.Partition(p.Partition)}
			}, nil)
		}
	}
	return func(r core.Result) {
		offsets := r.Response.GetFetchOffsets().GetOffsets() // in the order of the request
		for i, e := range events {
			part := core.Result{Err: r.Err}
			if len(offsets) == len(events) {
				part.Offset, part.Definite = api.Offset(offsets[i].GetOffset()), true
			}
			e.end(part)
		}
		done(r)
	}
}

func (h *History) now() histories.Time { return histories.Time(time.Since(h.start)) }

// end records the result of the operation.
func (e *event) end(r core.Result) {
	if e == nil {
		return
	}
	h := e.history
	h.mu.Lock()
	defer h.mu.Unlock()
	// A produce in mode Unacknowledged ends without an error, but its outcome is unknown. So it is
	// recorded as a time-out.
	code := api.Code_TIMED_OUT
	if r.Err != nil {
		code = r.Err.Code
	}
	switch {
	case r.Err == nil && r.Definite:
		h.recorder.Ok(h.now(), e.process.number, e.answer(r))
	case r.Definite, e.op == histories.Fetch, e.op == histories.ListOffsets, e.op == histories.FetchOffset:
		// A read changes nothing, so a failed one cannot take effect later.
		h.recorder.Fail(h.now(), e.process.number, code)
	default:
		h.recorder.Info(h.now(), e.process.number, code)
		e.process.given = false
		return
	}
	if e.lent {
		h.free = append(h.free, e.process.number)
	}
}

// answer converts an operation's result to the form in which a history records it.
func (e *event) answer(r core.Result) histories.Answer {
	switch e.op {
	case histories.Produce:
		return histories.Answer{Offset: r.Offset, LogStart: api.Offset(r.Response.GetProduce().GetLogStart())}
	case histories.Fetch:
		body := r.Response.GetFetch()
		return histories.Answer{
			Records: parseRecords(r.Records), Next: gapEnd(e.from, r),
			HighWatermark: api.Offset(body.GetHighWatermark()), LogStart: api.Offset(body.GetLogStart()),
		}
	case histories.ListOffsets:
		body := r.Response.GetListOffsets()
		return histories.Answer{
			Offset: api.Offset(body.GetOffset()), Found: body.GetFound(), Time: body.GetTime(), LogStart: api.Offset(body.GetLogStart()),
		}
	case histories.FetchOffset:
		return histories.Answer{Offset: r.Offset}
	case histories.DeleteRecords:
		return histories.Answer{LogStart: api.Offset(r.Response.GetDeleteRecords().GetLogStart())}
	}
	return histories.Answer{}
}

// gapEnd returns where a reader goes on if a fetch has passed a gap after its records, and 0 otherwise.
func gapEnd(from api.Offset, r core.Result) api.Offset {
	if n := len(r.Records); n > 0 {
		from = r.Records[n-1].Offset + 1
	}
	if r.Next <= from {
		return 0
	}
	return r.Next
}

// parseRecords converts fetched records to the form in which a history stores them.
func parseRecords(records []core.Record) []histories.Record {
	list := make([]histories.Record, 0, len(records))
	for _, r := range records {
		list = append(list, histories.ParsePayload(r.Offset, payloadOf(r.Record)))
	}
	return list
}

func produceCall(mode Mode, topic string, partition int32, records []Record) histories.Call {
	call := histories.Call{Op: histories.Produce, Topic: topic, Partition: api.Partition(partition)}
	if mode == Unacknowledged {
		call.Acks = api.Acks_NONE
	}
	keyed := slices.ContainsFunc(records, func(r Record) bool { return r.Key != nil })
	for _, r := range records {
		value := histories.ParsePayload(0, payloadOf(r)).Value
		call.Values = append(call.Values, value)
		if keyed {
			call.Keys = append(call.Keys, keyNumber(r.Key))
		}
		if r.Key != nil && r.Value == nil {
			call.Tombstones = append(call.Tombstones, value)
		}
	}
	return call
}

func payloadOf(r Record) []byte {
	if r.Value == nil {
		return r.Header(histories.PayloadHeader)
	}
	return r.Value
}

// keyNumber is a hash, so that the histories of several programs agree on it. It has 52 bits, which
// every reader of JSON keeps exact.
func keyNumber(key []byte) histories.Key {
	if key == nil {
		return 0
	}
	sum := sha256.Sum256(key)
	return 1 + histories.Key(binary.BigEndian.Uint64(sum[:])>>12)
}
