package checker_test

import (
	"runtime"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// The memory that the checker needs grows linearly with the length of the history, not with its
// square. Keeping a bit set of all 60,000 operations for each operation would cost 7,500 bytes per
// operation, and so break the limit.
func TestMemory(t *testing.T) {
	const operations, each = 60_000, 4 << 10 // each: the bytes allowed per operation
	r := newReading()
	for range operations {
		r.produce(1)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	report := checker.Check(&r.h, nil, checker.Options{})
	runtime.ReadMemStats(&after)
	per := (after.TotalAlloc - before.TotalAlloc) / operations
	if report.Verdict != checker.Pass || per > each {
		t.Errorf("%v, %d bytes for each operation, want pass and at most %d", report.Verdict, per, each)
	}
	t.Logf("%d bytes for each operation", per)
}

// The checker cuts a long history into pieces for porcupine's linearizability search. That must
// work even if some operation is under way at every moment. The test checks four legal histories:
//   - a single fetch spans the whole run;
//   - each read overlaps the next, and the log grows;
//   - each read overlaps the next, and the log stays the same;
//   - each read overlaps the next, and a produce stays unanswered.
func TestSearchOfWhatIsNeverQuiet(t *testing.T) {
	const n = 50_000
	ends := func(r *reading) histories.Process {
		p := r.recorder.NewProcess()
		r.recorder.Invoke(0, p, histories.Call{Op: histories.ListOffsets, Topic: topicOfGroup, Spec: api.OffsetSpec_LATEST})
		return p
	}
	told := func(r *reading, p histories.Process) { r.recorder.Ok(0, p, histories.Answer{Offset: r.end}) }
	// inTurn makes each reader begin before the previous reader ends.
	inTurn := func(r *reading, between func()) {
		last := ends(r)
		for range n {
			between()
			p := ends(r)
			told(r, last)
			last = p
		}
		told(r, last)
	}
	for name, run := range map[string]func(*reading){
		"a slow fetch": func(r *reading) {
			slow := r.recorder.NewProcess()
			r.recorder.Invoke(0, slow, histories.Call{Op: histories.Fetch, Topic: topicOfGroup})
			for range n {
				r.produce(1)
			}
			r.recorder.Ok(0, slow, histories.Answer{Records: []histories.Record{{Offset: 0, Value: 100}}, HighWatermark: 1})
		},
		"readers in turn": func(r *reading) {
			inTurn(r, func() { r.produce(1) })
		},
		"one end": func(r *reading) {
			r.produce(1)
			inTurn(r, func() {})
		},
		"an append in doubt": func(r *reading) {
			doubt := r.recorder.NewProcess()
			r.recorder.Invoke(0, doubt, histories.Call{Op: histories.Produce, Topic: topicOfGroup, Values: []histories.Value{99}})
			inTurn(r, func() {})
			r.do(r.recorder.NewProcess(), histories.Call{Op: histories.Fetch, Topic: topicOfGroup},
				histories.Answer{Records: []histories.Record{{Offset: 0, Value: 99}}, HighWatermark: 1})
		},
	} {
		r := newReading()
		run(r)
		report := checker.Check(&r.h, nil, checker.Options{})
		p := report.Partitions[0]
		if report.Verdict != checker.Pass || p.Porcupine != checker.Linearizable {
			t.Errorf("%s: %v, the search says %v: %v", name, report.Verdict, p.Porcupine, report.Reasons)
		}
	}
}

// A history whose operations all overlap cannot be split up for porcupine's linearizability search.
// Above 40,000 such operations (mostPiece) the checker skips the search, and the verdict must be
// Unknown, not Pass.
func TestSearchOfWhatIsAtOnce(t *testing.T) {
	for n, want := range map[int]checker.Verdict{1_000: checker.Pass, 41_000: checker.Unknown} {
		r := newReading()
		var all []histories.Process
		for range n {
			p := r.recorder.NewProcess()
			r.recorder.Invoke(0, p, histories.Call{Op: histories.ListOffsets, Topic: topicOfGroup, Spec: api.OffsetSpec_LATEST})
			all = append(all, p)
		}
		r.produce(1)
		for _, p := range all {
			r.recorder.Ok(0, p, histories.Answer{Offset: r.end})
		}
		if report := checker.Check(&r.h, nil, checker.Options{}); report.Verdict != want {
			t.Errorf("%d reads at once: %v, want %v: %v", n, report.Verdict, want, report.Reasons)
		}
	}
}

// Many fetches wait for an append, and one late read still sees the log without it.
func TestSearchOfManyReadsAroundAnAppend(t *testing.T) {
	r := newReading()
	invoke := func(call histories.Call) histories.Process {
		p := r.recorder.NewProcess()
		call.Topic = topicOfGroup
		r.recorder.Invoke(0, p, call)
		return p
	}
	latest := histories.Call{Op: histories.ListOffsets, Spec: api.OffsetSpec_LATEST}
	var waiting []histories.Process
	for range 150 {
		waiting = append(waiting, invoke(latest))
	}
	producer := invoke(histories.Call{Op: histories.Produce, Values: []histories.Value{1}})
	r.recorder.Ok(0, invoke(latest), histories.Answer{})
	r.recorder.Ok(0, producer, histories.Answer{})
	for _, p := range waiting {
		r.recorder.Ok(0, p, histories.Answer{Offset: 1})
	}
	if p := checker.Check(&r.h, nil, checker.Options{}).Partitions[0]; p.Porcupine != checker.Linearizable {
		t.Errorf("%+v", p)
	}
}
