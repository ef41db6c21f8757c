package checker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// standing returns the state and the occasions of a promise, as in "kept 2".
func standing(r *checker.Report, promise string) string {
	p := r.Promises[slices.IndexFunc(r.Promises, func(p checker.PromiseReport) bool { return p.Name == promise })]
	return fmt.Sprint(p.State, " ", p.Occasions)
}

// playLog records steps in one partition. A number after a colon is a member or an epoch.
func playLog(steps string) *histories.History {
	r := newReading()
	for step := range strings.FieldsSeq(steps) {
		verb, number, _ := strings.Cut(step, ":")
		var n uint64
		_, _ = fmt.Sscan(number, &n) // most steps have none
		r.play(verb, n)
	}
	return &r.h
}

func (r *reading) play(verb string, n uint64) {
	p := r.recorder.NewProcess()
	refused := func(c histories.Call, code api.Code) {
		r.recorder.Invoke(0, p, c)
		r.recorder.Info(0, p, code)
	}
	fault := func(phase histories.Phase) {
		r.recorder.Note(0, histories.Note{Op: histories.Fault, Name: "kill", Phase: phase})
	}
	offsets := []histories.GroupOffset{{Topic: topicOfGroup, Offset: r.at[n]}}
	commit := histories.Call{Op: histories.Commit, Group: "g", Member: n, Offsets: offsets}
	write := histories.Call{Op: histories.Produce, Topic: topicOfGroup, Values: []histories.Value{1}, Producer: 9}
	write.Epoch = api.Epoch(n)
	all := histories.Answer{HighWatermark: r.end}
	for offset := range r.end {
		all.Records = append(all.Records, histories.Record{Offset: offset, Value: histories.Value(offset) + 100})
	}
	switch verb {
	case "write":
		r.produce(1)
	case "read", "final":
		r.do(p, histories.Call{Op: histories.Fetch, Topic: topicOfGroup, Final: verb == "final"}, all)
	case "end":
		latest := histories.Call{Op: histories.ListOffsets, Topic: topicOfGroup, Spec: api.OffsetSpec_LATEST}
		r.do(p, latest, histories.Answer{Offset: r.end})
	case "repeat":
		r.recorder.Note(0, histories.Note{Op: histories.Occasion, Name: checker.PromiseUnique, Target: fmt.Sprint(n)})
	case "allow":
		r.recorder.Note(0, histories.Note{Op: histories.Allowed, Name: string(checker.Duplicate)})
	case "join":
		r.assigned(n, max(r.at[n-1], 0), n > 1)
	case "take":
		r.takes(n, 1)
	case "lose":
		r.lost(n)
	case "commit":
		r.do(p, commit, histories.Answer{})
	case "commit-fenced":
		refused(commit, api.Code_ILLEGAL_GENERATION)
	case "commit-timeout":
		refused(commit, api.Code_TIMED_OUT)
	case "init":
		r.do(p, histories.Call{Op: histories.InitProducer}, histories.Answer{Producer: 9, Epoch: api.Epoch(n)})
	case "write-in":
		write.Values = []histories.Value{2}
		r.do(p, write, histories.Answer{})
	case "write-fenced":
		refused(write, api.Code_PRODUCER_FENCED)
	case "begin":
		fault(histories.Begin)
	case "heal":
		fault(histories.End)
	default:
		panic(verb)
	}
}

// Each script leaves its promise untested with the first text in the place of its *, and tests it with the second.
func TestOccasions(t *testing.T) {
	const handover = "write join:1 take:1 commit:1 lose:1 "
	for _, c := range []struct{ promise, script, idle, real, want string }{
		{checker.PromiseIntact, "*", "read write", "write read read", "kept 2"},
		{checker.PromiseDurable, "write write *", "end", "read read", "kept 2"},
		{checker.PromiseUnique, "write * read", "write", "repeat repeat", "kept 2"},
		{checker.PromiseUnique, "write * read", "", "repeat allow", "not promised 1"},
		{checker.PromiseOrdered, "write * read", "", "write", "kept 1"},
		{checker.PromiseCommitted, handover + "*", "", "join:2", "kept 1"},
		{checker.PromiseFenced, handover + "join:2 *", "commit-timeout:1", "commit-fenced:1", "kept 1"},
		{checker.PromiseFenced, handover + "* commit-fenced:1", "", "join:2", "kept 1"},
		{checker.PromiseFenced, handover + "join:2 *", "commit:2", "commit:1", "broken 1"},
		{checker.PromiseFenced, "init:0 init:1 * write-fenced:0", "", "write-in:1", "kept 1"},
		{checker.PromiseLinearizable, "*", "end write", "write end", "kept 1"},
	} {
		for text, want := range map[string]string{c.idle: "untested 0", c.real: c.want} {
			r := checker.Check(playLog(strings.Replace(c.script, "*", text, 1)), nil, checker.Options{})
			if got := standing(&r, c.promise); got != want {
				t.Errorf("%q with %q: %s is %s, want %s", c.script, text, c.promise, got, want)
			}
		}
	}
}

func TestOccasionsOfQueuesAndTransactions(t *testing.T) {
	for _, c := range []struct{ promise, script, want string }{
		{checker.PromiseQueued, "A:poll", "untested 0"},
		{checker.PromiseQueued, "A:get A:release B:get2", "kept 2"},
		{checker.PromiseCounted, "A:get A:accept", "untested 0"},
		{checker.PromiseCounted, "A:get A:release B:get2", "kept 1"},
		{checker.PromiseAtomic, "P:stage P:commit", "untested 0"},
		{checker.PromiseAtomic, "P:stage P:abort", "untested 0"},
		{checker.PromiseAtomic, "P:stage P:commit A:get", "kept 1"},
		{checker.PromiseAtomic, "P:stage P:abort A:get", "broken 1"},
	} {
		r := checker.Check(playQueue(c.script), nil, checker.Options{})
		if got := standing(&r, c.promise); got != c.want {
			t.Errorf("%q: %s is %s, want %s", c.script, c.promise, got, c.want)
		}
	}
}

func TestRecordedHistoryMustTestAPromise(t *testing.T) {
	for script, want := range map[string]string{
		"read end":         "weak untested 0",
		"write read":       "pass kept 1",
		"write read write": "weak unproven 1",
	} {
		r := checker.Check(playLog(script), nil, checker.Options{Thresholds: checker.Recorded()})
		if got := fmt.Sprint(r.Verdict, " ", standing(&r, checker.PromiseDurable)); got != want {
			t.Errorf("%q: got %s, want %s", script, got, want)
		}
	}
}

func TestKindsOfOccasionsAreLimited(t *testing.T) {
	var script strings.Builder
	for i := range 100 {
		fmt.Fprintf(&script, "repeat:%d ", i)
	}
	for _, p := range checker.Check(playLog(script.String()), nil, checker.Options{}).Promises {
		if p.Name == checker.PromiseUnique && (p.Occasions != 100 || len(p.Tallies) > 20) {
			t.Errorf("%d occasions of %d kinds", p.Occasions, len(p.Tallies))
		}
	}
}

func TestFaultsCountOnlyDuringWork(t *testing.T) {
	for script, want := range map[string]int{
		"begin write heal":       1,
		"write begin read heal":  1,
		"begin heal write":       0,
		"begin read heal write":  0,
		"write begin heal read":  0,
		"write begin final heal": 0,
	} {
		c := checker.Check(playLog(script), nil, checker.Options{}).Counts
		if c.Faults != want || c.IdleFaults != 1-want {
			t.Errorf("%q: %d faults count and %d do not, want %d that count", script, c.Faults, c.IdleFaults, want)
		}
	}
}

// Three records are acknowledged, and the final read gets only the first.
func TestHeldBackRecordsAreNotLost(t *testing.T) {
	for name, c := range map[string]struct {
		stable, watermark api.Offset
		want              string
	}{
		"the stable offset is stuck":       {1, 3, "[stuck], 2 held back, durable unproven 1"},
		"it is stuck, and the end is gone": {1, 2, "[stuck unseen], 1 held back, durable broken 1"},
	} {
		r := newReading()
		r.do(r.producer, histories.Call{Op: histories.Produce, Topic: "t", Values: []histories.Value{7}, Txn: 1}, histories.Answer{})
		r.do(r.producer, histories.Call{Op: histories.EndTxn, Txn: 1, Commit: true}, histories.Answer{})
		r.end = 1
		r.produce(2)
		fetch := histories.Call{Op: histories.Fetch, Topic: "t", Final: true, Isolation: api.Isolation_READ_COMMITTED}
		answer := histories.Answer{Records: []histories.Record{{Value: 7}}, HighWatermark: c.watermark, Stable: &c.stable}
		r.do(r.producer, fetch, answer)
		fetch.Offset = 1
		answer.Records = nil
		r.do(r.producer, fetch, answer)

		report := checker.Check(&r.h, nil, checker.Options{})
		var names []checker.Name
		for _, a := range report.Anomalies {
			if checker.PromiseOf(&a).Name != checker.PromiseLinearizable && a.Name != checker.EndInsideBatch {
				names = append(names, a.Name)
			}
		}
		durable := standing(&report, checker.PromiseDurable)
		if got := fmt.Sprintf("%v, %d held back, durable %s", names, report.Partitions[0].HeldBack, durable); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// A share group gets and accepts the first of two records, and never the second.
func TestSkippedRecordIsNoPass(t *testing.T) {
	for script, want := range map[string]checker.Verdict{
		"A:get A:accept drained":                 checker.Fail,
		"X:reset A:get A:accept drained":         checker.Fail,
		"X:reset? A:get A:accept drained":        checker.Weak,
		"X:reset A:get A:accept? drained":        checker.Weak,
		"A:get A:accept X:reset drained":         checker.Weak,
		"B:poll? C:poll? A:get A:accept drained": checker.Weak,
	} {
		h := playQueue(script)
		h.Events[1].Call.Values = []histories.Value{7, 8}
		h.Events[len(h.Events)-1].Note.Offset = 2
		r := checker.Check(h, nil, checker.Options{Thresholds: checker.Thresholds{Delivered: true}})
		if r.Verdict != want {
			t.Errorf("%q: want %s: %s", script, want, accountOf(t, h, &r))
		}
	}
}
