package checker_test

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

var withFinalRead = checker.Options{Thresholds: checker.Thresholds{FinalRead: true, Read: true, AllowUnjudged: true}}

func accountOf(t *testing.T, h *histories.History, r *checker.Report) string {
	t.Helper()
	var text strings.Builder
	if err := checker.Explain(&text, h, r); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestLegalTransactions(t *testing.T) {
	for seed := range uint64(400) {
		h, facts := (&txnModel{trims: seed%2 == 0}).run(seed, 1+int(seed%23))
		for _, f := range []*checker.Facts{nil, facts} {
			if r := checker.Check(h, f, withFinalRead); r.Verdict != checker.Pass {
				t.Fatalf("seed %d, facts %v: %s", seed, f != nil, accountOf(t, h, &r))
			}
		}
	}
}

// Each bug of the model gets its name in at least a quarter of the runs, with a proof.
func TestTransactionAnomalies(t *testing.T) {
	for _, c := range []struct {
		bug  string
		want checker.Name
	}{
		{"forgets an abort", checker.G1a},
		{"keeps aborted offsets", checker.G1a},
		{"keeps aborted offsets", checker.Unprocessed},
		{"reads open transactions", checker.PrecommittedRead},
		{"reads open transactions", checker.UncommittedRead},
		{"aborts one partition", checker.LostWrite},
		{"aborts one partition", checker.TornTransaction},
		{"drops offsets", checker.TornTransaction},
		{"drops offsets", checker.Duplicate},
		{"does not rewind", checker.Unprocessed},
		{"answers before the markers", checker.StaleRead},
		{"loses a marker", checker.Stuck},
	} {
		const runs = 12
		found := 0
		for seed := range uint64(runs) {
			h, facts := (&txnModel{bug: c.bug}).run(seed, 60)
			r := checker.Check(h, []*checker.Facts{nil, facts}[seed%2], withFinalRead)
			i := slices.IndexFunc(r.Anomalies, func(a checker.Anomaly) bool { return a.Name == c.want })
			if i < 0 {
				continue
			}
			if found++; r.Anomalies[i].WrongEvent(h) == histories.Never || r.Anomalies[0].Name == checker.JudgesDisagree {
				t.Errorf("%s, seed %d: %s", c.bug, seed, accountOf(t, h, &r))
			}
		}
		if found < runs/4 {
			t.Errorf("%s: %s in %d of %d runs", c.bug, c.want, found, runs)
		}
	}
}

// Whatever offsets and values the answers have, the checker explains and draws the history, and its
// judges agree.
func TestGarbledTransactions(t *testing.T) {
	for seed := range uint64(200) {
		m := &txnModel{trims: seed%2 == 0, compacts: seed%5 < 2}
		h, _ := m.run(seed, 3)
		if seed%3 == 0 {
			m.recorder.Note(histories.Time(len(h.Events)), histories.Note{Op: histories.Jepsen})
		}
		for range 1 + seed%12 {
			a := h.Events[m.below(len(h.Events))].Answer
			switch offset := []api.Offset{api.Offset(m.below(30)), math.MaxInt64}[m.below(10)/9]; {
			case a == nil:
			case len(a.Records) > 0:
				a.Records[0] = histories.Record{Offset: offset, Value: histories.Value(m.below(30))}
			default:
				a.Offset, a.Next = offset, offset
			}
		}
		r := checker.Check(h, nil, withFinalRead)
		if text := accountOf(t, h, &r); strings.Contains(text, string(checker.JudgesDisagree)) {
			t.Fatalf("seed %d: %s", seed, text)
		}
		if err := checker.Visualize(io.Discard, h, checker.Key{Topic: "in"}, &r); err != nil {
			t.Fatal(err)
		}
	}
}

func BenchmarkTransactions(b *testing.B) {
	for _, rounds := range []int{1000, 10_000} {
		h, _ := (&txnModel{}).run(1, rounds)
		b.Run(fmt.Sprint(len(h.Events), "events"), func(b *testing.B) {
			for b.Loop() {
				if r := checker.Check(h, nil, withFinalRead); r.Verdict != checker.Pass {
					b.Fatal(r.Verdict, r.Reasons)
				}
			}
		})
	}
}
