package checker_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// findsStart: a client reads the log start, unless start is NoOffset.
func (r *reading) findsStart(start api.Offset) {
	if start != histories.NoOffset {
		r.do(r.producer, histories.Call{Op: histories.ListOffsets, Topic: topicOfGroup, Spec: api.OffsetSpec_EARLIEST}, histories.Answer{Offset: start})
	}
}

// A member processes two records, and commits five. Only a later read of the log start can tell
// whether retention had deleted the other three.
func TestCommitPastRetention(t *testing.T) {
	const unread = histories.NoOffset
	skipped := []checker.Name{checker.CommitAhead, checker.Unprocessed}
	for name, test := range map[string]struct {
		retained      string
		before, after api.Offset
		want          []checker.Name
		unjudged      int
	}{
		"the start is never read":     {topicOfGroup, unread, unread, nil, 3},
		"the start is read too early": {topicOfGroup, 0, unread, nil, 3},
		"all three were deleted":      {topicOfGroup, 0, 5, nil, 0},
		"one is still there":          {topicOfGroup, 0, 4, skipped, 0},
		"the topic has no retention":  {"another", unread, unread, skipped, 0},
	} {
		r := newReading()
		r.recorder.Note(0, histories.Note{Op: histories.Retention, Topic: test.retained})
		r.produce(6)
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.findsStart(test.before)
		r.commits(1, 5)
		r.findsStart(test.after)
		unjudged := checker.Check(&r.h, nil, checker.Options{}).Groups[0].Unjudged
		if got := r.names(); !slices.Equal(got, test.want) || unjudged != test.unjudged {
			t.Errorf("%s: found %v and %d unjudged, want %v and %d", name, got, unjudged, test.want, test.unjudged)
		}
	}
}

// A cluster can be lost at any moment, so no prefix of a legal history may fail. Here retention
// deletes a pipeline's input, and fetches do not show the log start, as in a client library's polls.
func TestPrefixesOfLegalHistories(t *testing.T) {
	for seed := range uint64(100) {
		h, _ := (&txnModel{trims: true, expiresInput: true}).run(seed, 12)
		for _, e := range h.Events {
			if e.Op == histories.Fetch && e.Answer != nil {
				e.Answer.LogStart = histories.NoOffset
			}
		}
		for n := len(h.Events); n > 0; n -= 23 {
			h.Events = h.Events[:n]
			if r := checker.Check(h, nil, checker.Options{}); r.Verdict == checker.Fail {
				t.Fatalf("seed %d, %d events: %s", seed, n, accountOf(t, h, &r))
			}
		}
	}
}

// fetches: the producer's process reads the records from one offset up to another, and gets their values.
func (r *reading) fetches(from, to api.Offset, final bool) (values []histories.Value) {
	all := r.h.Events[slices.IndexFunc(r.h.Events, func(e histories.Event) bool { return e.Op == histories.Produce })].Call.Values
	a := histories.Answer{LogStart: histories.NoOffset, HighWatermark: api.Offset(len(all))}
	for offset := from; offset < to; offset++ {
		a.Records = append(a.Records, histories.Record{Offset: offset, Value: all[offset]})
	}
	r.do(r.producer, histories.Call{Op: histories.Fetch, Topic: topicOfGroup, Offset: from, Final: final}, a)
	return all[from:to]
}

func TestFinalReadShowsWhatRetentionKept(t *testing.T) {
	for from, want := range [][]checker.Name{{checker.CommitAhead, checker.Unprocessed}, nil} {
		r := newReading()
		r.recorder.Note(0, histories.Note{Op: histories.Retention, Topic: topicOfGroup})
		r.produce(6)
		r.assigned(1, 0, false)
		r.takes(1, 2)
		r.commits(1, 5)
		if r.fetches(api.Offset(4+from), 6, true); !slices.Equal(r.names(), want) {
			t.Errorf("with a final read from offset %d: found %v, want %v", 4+from, r.names(), want)
		}
	}
}

// A step commits past two inputs, and has an output only for the second.
func TestLostOutputUnderRetention(t *testing.T) {
	for name, test := range map[string]struct {
		fetchesFrom []api.Offset
		final       bool
		start       api.Offset
		lost        bool
		unjudged    int
	}{
		"fetched together":             {fetchesFrom: []api.Offset{0}, start: histories.NoOffset, lost: true},
		"fetched together, and gone":   {fetchesFrom: []api.Offset{0}, start: 2, lost: true},
		"in the final read":            {fetchesFrom: []api.Offset{1}, start: histories.NoOffset, final: true, lost: true},
		"perhaps deleted":              {fetchesFrom: []api.Offset{1}, start: histories.NoOffset, unjudged: 1},
		"missing from a second fetch":  {fetchesFrom: []api.Offset{0, 1}, start: 1, unjudged: 1},
		"deleted before anyone had it": {fetchesFrom: []api.Offset{1}, start: 1},
	} {
		r := newReading()
		r.produce(2)
		var inputs []histories.Value
		for _, from := range test.fetchesFrom {
			inputs = r.fetches(from, 2, false)
		}
		r.do(r.producer, histories.Call{Op: histories.Produce, Topic: "out", Values: []histories.Value{900}, From: inputs[len(inputs)-1:], Txn: 1}, histories.Answer{})
		commit := r.commitCall(0, 2)
		commit.Txn = 1
		r.do(r.producer, commit, histories.Answer{})
		r.do(r.producer, histories.Call{Op: histories.EndTxn, Txn: 1, Commit: true}, histories.Answer{})
		if r.findsStart(test.start); test.final {
			r.fetches(0, 2, true)
		}
		report := checker.Check(&r.h, nil, checker.Options{Retention: true})
		lost := slices.ContainsFunc(report.Anomalies, func(a checker.Anomaly) bool { return a.Name == checker.Unprocessed })
		if lost != test.lost || report.Groups[0].Unjudged != test.unjudged {
			t.Errorf("%s: found %v and %d unjudged", name, report.Anomalies, report.Groups[0].Unjudged)
		}
	}
}
