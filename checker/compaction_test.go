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

// tombstoneEvents is the model's delete.retention.ms. Each event takes one unit of time.
const tombstoneEvents = 150

func keyOf(v histories.Value) histories.Key { return histories.Key(v * 7 % 23) }
func isTombstone(v histories.Value) bool    { return v%5 == 0 && keyOf(v) != 0 }

// compact makes one pass over a log. Like the broker, it keeps the last committed record.
func (m *txnModel) compact(l *txnLog) {
	end, now := l.latest(api.Isolation_COMMITTED_RECORDS), m.recorder.Len()
	if m.errs("cleans open transactions") {
		end = l.end()
	}
	later := map[histories.Key]bool{}
	for o := end - 1; o >= l.start; o-- {
		e := &l.entries[o]
		if e.value == 0 || e.gone {
			continue
		}
		key, aborted := keyOf(e.value), l.aborted[e.txn]
		if e.passed == 0 {
			e.passed = now
		}
		expired := isTombstone(e.value) && o < end-1 && (now-e.passed >= tombstoneEvents || m.errs("drops young tombstones"))
		e.gone = aborted || expired || later[key] && (key != 0 || m.errs("cleans records without keys"))
		e.gone = e.gone && (m.bug != "keeps deleted values" || isTombstone(e.value))
		later[key] = later[key] || !aborted || m.errs("maps aborted records")
	}
}

func TestLegalCompaction(t *testing.T) {
	for seed := range uint64(80) {
		h, facts := (&txnModel{compacts: true, trims: seed%2 == 0}).run(seed, 1+int(seed%37))
		for _, f := range []*checker.Facts{nil, facts} {
			if r := checker.Check(h, f, withFinalRead); r.Verdict != checker.Pass {
				t.Fatalf("seed %d, facts %v: %s", seed, f != nil, accountOf(t, h, &r))
			}
		}
	}
}

// Each bug of the model is a lost write in at least a quarter of the runs, and a fetch gets the blame.
func TestCompactionAnomalies(t *testing.T) {
	for _, bug := range []string{"cleans open transactions", "maps aborted records", "drops young tombstones", "keeps deleted values", "cleans records without keys"} {
		const runs = 12
		found := 0
		for seed := range uint64(runs) {
			h, facts := (&txnModel{compacts: true, bug: bug}).run(seed, 40)
			r := checker.Check(h, []*checker.Facts{nil, facts}[seed%2], withFinalRead)
			if len(r.Anomalies) > 0 && r.Anomalies[0].Name == checker.LostWrite && h.Events[r.Anomalies[0].WrongEvent(h)].Op == histories.Fetch {
				found++
			}
		}
		if found < runs/4 {
			t.Errorf("%s: found in %d of %d runs", bug, found, runs)
		}
	}
}

// compactedHistory builds a history without transactions. Each step is an operation on key 1, after
// a first record with that key.
func compactedHistory(steps string) *histories.History {
	var h histories.History
	r := histories.NewRecorder(h.Append)
	do := func(c histories.Call, a *histories.Answer) {
		process := r.NewProcess()
		c.Topic = "t"
		if r.Invoke(0, process, c); a != nil {
			r.Ok(0, process, *a)
		}
	}
	produce := func(v histories.Value, key histories.Key) histories.Call {
		return histories.Call{Op: histories.Produce, Values: []histories.Value{v}, Keys: []histories.Key{key}, Times: []int64{int64(v)}}
	}
	do(produce(1, 1), &histories.Answer{})
	do(produce(2, 2), &histories.Answer{Offset: 1})
	second := &histories.Answer{Records: []histories.Record{{Offset: 1, Value: 2}}, HighWatermark: 2}
	for step := range strings.FieldsSeq(steps) {
		switch step {
		case "note":
			r.Note(0, histories.Note{Op: histories.Compaction, Topic: "t"})
		case "replace":
			do(produce(3, 1), &histories.Answer{Offset: 2})
		case "try":
			do(produce(3, 1), nil)
		case "skip":
			do(histories.Call{Op: histories.Fetch}, second)
		case "final":
			do(histories.Call{Op: histories.Fetch, Final: true}, second)
			do(histories.Call{Op: histories.Fetch, Final: true, Offset: 2}, &histories.Answer{HighWatermark: 2})
		case "seek":
			do(histories.Call{Op: histories.ListOffsets, Spec: api.OffsetSpec_AT_TIME}, &histories.Answer{Offset: 1, Found: true, Time: 2})
		case "consume":
			r.Note(0, histories.Note{Op: histories.Assigned, Group: "g", Member: 1, Topic: "t"})
			do(histories.Call{Op: histories.Fetch, Group: "g", Member: 1, Offset: 1}, second)
			do(histories.Call{Op: histories.Commit, Group: "g", Member: 1, Offsets: []histories.GroupOffset{{Topic: "t", Offset: 2}}}, &histories.Answer{})
		}
	}
	return &h
}

func TestWhenARecordMayBeGone(t *testing.T) {
	for steps, want := range map[string]checker.Name{
		"note replace skip seek consume": "",
		"note try skip":                  "",
		"note try final":                 checker.LostWrite,
		"note skip replace":              checker.LostWrite,
		"replace skip note":              checker.LostWrite,
		"replace skip":                   checker.PollSkip,
		"note seek replace":              checker.WrongTimeOffset,
		"note consume replace":           checker.Unprocessed,
	} {
		h := compactedHistory(steps)
		r := checker.Check(h, nil, checker.Options{})
		if (want == "") != (r.Verdict == checker.Pass) || want != "" && !slices.ContainsFunc(r.Anomalies, func(a checker.Anomaly) bool { return a.Name == want }) {
			t.Errorf("%s: want %q, got %s", steps, want, accountOf(t, h, &r))
		}
	}
}

func BenchmarkCompaction(b *testing.B) {
	for _, rounds := range []int{500, 5000} {
		h, _ := (&txnModel{compacts: true}).run(1, rounds)
		b.Run(fmt.Sprint(len(h.Events), "events"), func(b *testing.B) {
			for b.Loop() {
				if r := checker.Check(h, nil, withFinalRead); r.Verdict != checker.Pass {
					b.Fatal(r.Verdict, r.Reasons)
				}
			}
		})
	}
}
