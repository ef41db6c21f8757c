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
