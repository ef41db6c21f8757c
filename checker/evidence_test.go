package checker_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// encodeEvents returns a text for each event of a history, by which a change of it shows.
func encodeEvents(t *testing.T, h *histories.History) (all []string) {
	for _, e := range h.Events {
		answer, err := json.Marshal(e.Answer)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(answer))
	}
	return all
}

// checkCulprits checks that the anomalies of a mutated history blame no answer that the legal history
// had, too. It skips those in which either of two answers may be wrong, or which a mutation causes by
// changing a request or the log.
func checkCulprits(t *testing.T, h *histories.History, r *checker.Report, legal []string) {
	skipped := names(checker.Moved, checker.Swapped, checker.G1a, checker.NonmonotonicSend, checker.IntNonmonotonicSend, checker.FutureRead)
	if slices.ContainsFunc(r.Anomalies, func(a checker.Anomaly) bool { return slices.Contains(skipped, a.Name) }) {
		return
	}
	mutated := encodeEvents(t, h)
	for _, a := range r.Anomalies {
		// If a fetch has lost its last record, the wrong step is the next one, which jumps over it.
		if last := h.Events[slices.Max(a.Witness)].Call; last.Continue && (a.Name == checker.PollSkip || last.Offset > a.Offset) {
			continue
		}
		if i := a.WrongEvent(h); i < histories.Index(len(legal)) && mutated[i] == legal[i] {
			t.Errorf("%s blames event %d, which is correct: %s", a.Name, i, a.Message)
		}
	}
}

// Each history begins with a produce of six records, in the events 0 and 1.
func TestProofs(t *testing.T) {
	type events = []histories.Index
	for name, c := range map[checker.Name]struct {
		run   func(*reading)
		proof events
		wrong histories.Index
	}{
		checker.FutureRead:     {func(r *reading) { r.fetched(6, 7); r.sends(6, 7) }, events{3, 5}, 3},
		checker.FutureEnd:      {func(r *reading) { r.latest(7); r.sends(6, 7) }, events{3, 5}, 3},
		checker.EndInsideBatch: {func(r *reading) { r.latest(7); r.sends(6, 7, 8) }, events{3, 5}, 3},
		checker.MisorderedSend: {func(r *reading) { r.sends(7, 7); r.sends(6, 8) }, events{3, 5}, 5},
		checker.Swapped:        {func(r *reading) { r.sends(6, 7); r.fetched(5, 7, 105) }, events{1, 3, 5}, 5},
		checker.TwoOwners:      {func(r *reading) { r.assigned(1, 0, false); r.assigned(2, 0, false); r.revoked(1) }, events{2, 3, 4}, 3},
		checker.NotOwner:       {func(r *reading) { r.assigned(1, 0, false); r.revoked(1); r.takes(1, 1) }, events{2, 3, 5}, 5},
		checker.CommitAhead:    {func(r *reading) { r.assigned(1, 0, false); r.takes(1, 1); r.commits(1, 3) }, events{4, 6}, 6},
		checker.PollSkip:       {func(r *reading) { r.assigned(1, 0, false); r.jumps(1, 2); r.takes(1, 1) }, events{2, 4}, 4},
		checker.StartAhead:     {func(r *reading) { r.assigned(1, 0, false); r.lost(1); r.assigned(2, 3, false) }, events{2, 4}, 4},
		checker.StartBehind:    {func(r *reading) { r.commits(0, 3); r.assigned(1, 0, false) }, events{3, 4}, 4},
		checker.CommitRegress:  {func(r *reading) { r.commits(0, 3); r.asks(2) }, events{3, 5}, 5},
	} {
		r := newReading()
		r.produce(6)
		c.run(r)
		all := checker.Check(&r.h, nil, checker.Options{}).Anomalies
		i := slices.IndexFunc(all, func(a checker.Anomaly) bool { return a.Name == name })
		if i < 0 {
			t.Errorf("%s is not among %+v", name, all)
		} else if proof, wrong := all[i].Proof(&r.h), all[i].WrongEvent(&r.h); !slices.Equal(proof, c.proof) || wrong != c.wrong {
			t.Errorf("%s: event %d of %v is wrong, want %d of %v", name, wrong, proof, c.wrong, c.proof)
		}
	}
}
