package checker_test

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// reading is a history that a test builds, in which a consumer group reads one partition.
type reading struct {
	h        histories.History
	recorder *histories.Recorder
	producer histories.Process
	reader   map[uint64]histories.Process // by member: the process in which it reads
	at       map[uint64]api.Offset        // by member: the next offset that it reads
	end      api.Offset
}

const topicOfGroup = "t"

func newReading() *reading {
	r := &reading{reader: map[uint64]histories.Process{}, at: map[uint64]api.Offset{}}
	r.recorder = histories.NewRecorder(r.h.Append)
	r.producer = r.recorder.NewProcess()
	return r
}

// do adds an acknowledged operation to the history: its invocation and its completion.
func (r *reading) do(p histories.Process, c histories.Call, a histories.Answer) {
	r.recorder.Invoke(0, p, c)
	r.recorder.Ok(0, p, a)
}

func (r *reading) produce(n int) {
	call := histories.Call{Op: histories.Produce, Topic: topicOfGroup}
	for i := range n {
		call.Values = append(call.Values, histories.Value(r.end)+histories.Value(i)+100)
	}
	r.do(r.producer, call, histories.Answer{Offset: r.end})
	r.end += api.Offset(n)
}

func (r *reading) note(op histories.Op, member uint64, from api.Offset, committed bool) {
	r.recorder.Note(0, histories.Note{Op: op, Group: "g", Member: member, Topic: topicOfGroup, Offset: from, Committed: committed})
}

func (r *reading) assigned(member uint64, from api.Offset, committed bool) {
	r.reader[member], r.at[member] = r.recorder.NewProcess(), from
	r.note(histories.Assigned, member, from, committed)
}

// assignedStale: a member begins at offset 0, although its lease is over.
func (r *reading) assignedStale(member uint64) {
	r.reader[member] = r.recorder.NewProcess()
	r.recorder.Note(0, histories.Note{Op: histories.Assigned, Group: "g", Member: member, Topic: topicOfGroup, Stale: true})
}

// processed: a member says that it has processed all records that it was handed.
func (r *reading) processed(member uint64) { r.note(histories.Processed, member, r.at[member], false) }

func (r *reading) revoked(member uint64) { r.note(histories.Revoked, member, 0, false) }
func (r *reading) lost(member uint64)    { r.note(histories.Lost, member, 0, false) }

// takes: a member fetches its next n records.
func (r *reading) takes(member uint64, n int) {
	call := histories.Call{Op: histories.Fetch, Topic: topicOfGroup, Offset: r.at[member], Continue: true, Group: "g", Member: member}
	answer := histories.Answer{HighWatermark: histories.NoOffset, LogStart: histories.NoOffset}
	for range n {
		answer.Records = append(answer.Records, histories.Record{Offset: r.at[member], Value: histories.Value(r.at[member]) + 100})
		r.at[member]++
	}
	r.do(r.reader[member], call, answer)
}

// takesAndFails: a fetch fails after n records, and the member's position stays the same.
func (r *reading) takesAndFails(member uint64, n int) {
	at := r.at[member]
	call := histories.Call{Op: histories.Fetch, Topic: topicOfGroup, Offset: at, Group: "g", Member: member}
	partial := histories.Answer{HighWatermark: histories.NoOffset, LogStart: histories.NoOffset}
	for i := range api.Offset(n) {
		partial.Records = append(partial.Records, histories.Record{Offset: at + i, Value: histories.Value(at+i) + 100})
	}
	r.recorder.Invoke(0, r.reader[member], call)
	r.recorder.FailedFetch(0, r.reader[member], api.Code_NOT_LEADER, partial)
}

// jumps: a member seeks to another offset. It gets a new process id, so that the check for
// consecutive fetches of one process stays silent, and only the consumer group checks can object.
func (r *reading) jumps(member uint64, to api.Offset) {
	r.reader[member], r.at[member] = r.recorder.NewProcess(), to
}

// deletes: a client deletes the records below an offset.
func (r *reading) deletes(before api.Offset) {
	r.do(r.producer, histories.Call{Op: histories.DeleteRecords, Topic: topicOfGroup, Offset: before}, histories.Answer{LogStart: before})
}

// triesToDelete: a client tries to delete the records below an offset. The outcome is unknown.
func (r *reading) triesToDelete(before api.Offset) {
	p := r.recorder.NewProcess()
	r.recorder.Invoke(0, p, histories.Call{Op: histories.DeleteRecords, Topic: topicOfGroup, Offset: before})
	r.recorder.Info(0, p, api.Code_TIMED_OUT)
}

func (r *reading) commitCall(member uint64, offset api.Offset) histories.Call {
	return histories.Call{Op: histories.Commit, Group: "g", Member: member, Offsets: []histories.GroupOffset{{Topic: topicOfGroup, Offset: offset}}}
}

func (r *reading) commits(member uint64, offset api.Offset) {
	r.do(r.recorder.NewProcess(), r.commitCall(member, offset), histories.Answer{})
}

// tries: a member tries to commit an offset. The outcome is unknown.
func (r *reading) tries(member uint64, offset api.Offset) {
	p := r.recorder.NewProcess()
	r.recorder.Invoke(0, p, r.commitCall(member, offset))
	r.recorder.Info(0, p, api.Code_TIMED_OUT)
}

func (r *reading) refused(member uint64, offset api.Offset) {
	p := r.recorder.NewProcess()
	r.recorder.Invoke(0, p, r.commitCall(member, offset))
	r.recorder.Fail(0, p, api.Code_MEMBER_FENCED)
}

func (r *reading) asks(found api.Offset) {
	r.do(r.recorder.NewProcess(), histories.Call{Op: histories.FetchOffset, Group: "g", Topic: topicOfGroup}, histories.Answer{Offset: found})
}

func (r *reading) names() []checker.Name {
	report := checker.Check(&r.h, nil, checker.Options{})
	names := []checker.Name{}
	for _, a := range report.Anomalies {
		names = append(names, a.Name)
	}
	return slices.Compact(names)
}
