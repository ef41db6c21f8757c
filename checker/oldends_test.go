package checker_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// endScript records operations on one partition, one after the other.
type endScript struct {
	recorder *histories.Recorder
	now      histories.Time
	level    api.Isolation
	written  int
}

func (s *endScript) do(call histories.Call, answer histories.Answer) {
	if call.Op != histories.EndTxn {
		call.Topic = "t"
	}
	process := s.recorder.NewProcess()
	s.recorder.Invoke(s.now, process, call)
	s.recorder.Ok(s.now, process, answer)
}

func (s *endScript) write(txn histories.Txn) {
	s.written++
	call := histories.Call{Op: histories.Produce, Values: []histories.Value{histories.Value(s.written)}, Txn: txn}
	s.do(call, histories.Answer{Offset: api.Offset(s.written - 1)})
}

func (s *endScript) commit() {
	s.level = api.Isolation_READ_COMMITTED
	s.write(1)
	s.do(histories.Call{Op: histories.EndTxn, Txn: 1, Commit: true}, histories.Answer{})
}

func (s *endScript) read() {
	answer := histories.Answer{Records: []histories.Record{{Offset: 0, Value: 1}}, HighWatermark: 1}
	s.do(histories.Call{Op: histories.Fetch, Isolation: s.level}, answer)
}

func (s *endScript) end(offset api.Offset, term int32) {
	call := histories.Call{Op: histories.ListOffsets, Spec: api.OffsetSpec_LATEST, Isolation: s.level}
	s.do(call, histories.Answer{Offset: offset, Term: term})
}

func (s *endScript) outOfRange() {
	process := s.recorder.NewProcess()
	s.recorder.Invoke(s.now, process, histories.Call{Op: histories.Fetch, Topic: "t", Offset: 1, Isolation: s.level})
	s.recorder.Fail(s.now, process, api.Code_OFFSET_OUT_OF_RANGE)
}

func (s *endScript) elect(partition api.Partition, term api.Term) {
	s.recorder.Note(s.now, histories.Note{Op: histories.Leader, Topic: "t", Partition: partition, Term: term})
}

func (s *endScript) wait(d time.Duration) { s.now += histories.Time(d) }

func TestOldEndIsExcusedOnlyWhereKafkaHasOne(t *testing.T) {
	const transient, unreplicated, always = checker.Transient, checker.Unreplicated, ""
	type script = *endScript
	for name, c := range map[string]struct {
		limits  []string
		steps   func(script)
		excused bool
	}{
		"in calm":              {[]string{transient}, func(s script) { s.write(0); s.end(0, 0) }, false},
		"without a limit":      {[]string{always}, func(s script) { s.write(0); s.end(0, 0) }, true},
		"one note has none":    {[]string{always, transient}, func(s script) { s.write(0); s.end(0, 0) }, true},
		"out of range":         {[]string{transient}, func(s script) { s.write(0); s.outOfRange() }, false},
		"after an election":    {[]string{transient}, func(s script) { s.write(0); s.elect(0, 1); s.end(0, 1) }, true},
		"election noted later": {[]string{transient}, func(s script) { s.write(0); s.end(0, 0); s.wait(time.Second); s.elect(0, 1) }, true},
		"election much later":  {[]string{transient}, func(s script) { s.write(0); s.end(0, 0); s.wait(time.Minute); s.elect(0, 1) }, false},
		"election elsewhere":   {[]string{transient}, func(s script) { s.write(0); s.elect(1, 0); s.elect(1, 1); s.end(0, 0) }, false},
		"from a former leader": {[]string{transient}, func(s script) { s.write(0); s.elect(0, 2); s.wait(time.Minute); s.end(0, 1) }, true},
		"excused, then not": {[]string{transient}, func(s script) {
			s.write(0)
			s.elect(0, 1)
			s.end(0, 1)
			s.write(0)
			s.wait(time.Minute)
			s.end(1, 1)
		}, false},
		"before the markers":    {[]string{transient}, func(s script) { s.commit(); s.wait(time.Minute); s.end(0, 0) }, true},
		"after the markers":     {[]string{transient}, func(s script) { s.commit(); s.read(); s.end(0, 0) }, false},
		"acks=1":                {[]string{transient, unreplicated}, func(s script) { s.write(0); s.end(0, 0) }, true},
		"acks=1, but it's read": {[]string{transient, unreplicated}, func(s script) { s.write(0); s.read(); s.end(0, 0) }, false},
	} {
		var h histories.History
		s := &endScript{recorder: histories.NewRecorder(h.Append), level: api.Isolation_READ_UNCOMMITTED}
		s.elect(0, 0)
		c.steps(s)
		s.recorder.Note(s.now, histories.Note{Op: histories.Allowed, Name: string(checker.StaleRead)})
		for _, limit := range c.limits {
			s.recorder.Note(s.now, histories.Note{Op: histories.Allowed, Name: string(checker.EndOffsetRegress), Target: limit})
		}
		var file bytes.Buffer
		if err := h.Write(&file); err != nil {
			t.Fatal(err)
		}
		saved, err := histories.Read(&file)
		if err != nil {
			t.Fatal(err)
		}
		r := checker.Check(saved, nil, checker.Options{})
		found, other := r.Anomalies, r.Allowed
		if c.excused {
			found, other = other, found
		}
		isOldEnd := func(a checker.Anomaly) bool { return a.Name == checker.EndOffsetRegress }
		if !slices.ContainsFunc(found, isOldEnd) || len(other) > 0 {
			t.Errorf("%s: found %v; allowed are %v", name, r.Anomalies, r.Allowed)
		}
	}
}
