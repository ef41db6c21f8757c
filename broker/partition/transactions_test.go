package partition

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// write returns the command for a batch of n records. number is 0 for a plain one.
func write(number uint64, p batch.Producer, n int) []byte {
	p.Transactional = number != 0
	data, _ := batch.Encode(make([]batch.Record, n), p, batch.Plain{})
	return EncodeTransactional(Tag{}, 0, 0, Write{Number: number, Batch: data})
}

func marker(number uint64, m batch.Marker) []byte {
	return EncodeTransactional(Tag{}, 0, 0, Write{Number: number, Batch: batch.EncodeMarker(m, 0)})
}

// transactionExample fills every part of a ledger.
func transactionExample() [][]byte {
	return [][]byte{
		command.EncodeLevel(Tag{}, 0, api.TransactionLevel),
		write(0, batch.NoProducer, 1),
		write(1, batch.Producer{ID: 7}, 20), marker(1, batch.Marker{Producer: 7, Epoch: 1}),
		write(2, batch.Producer{ID: 7, Epoch: 1}, 2), EncodeRoll(Tag{}, 0),
	}
}

func restored(t rapid.TB, s *State) *State {
	back := New(0, 0)
	if err := statediff.Restore(s, back); err != nil || !bytes.Equal(back.Save(), s.Save()) {
		t.Fatalf("%x is restored as %x: %v", s.Save(), back.Save(), err)
	}
	return back
}

func TestLateBatchesAndMarkers(t *testing.T) {
	const invalid = api.Code_INVALID_TRANSACTION_STATE
	s := New(api.TransactionLevel-1, 1<<20)
	for _, step := range []struct {
		what        string
		command     []byte
		code        api.Code
		stable, end api.Offset
	}{
		{"a batch below the level", write(1, batch.Producer{ID: 7}, 1), api.Code_INVALID_REQUEST, 0, 0},
		{"the level", command.EncodeLevel(Tag{}, 0, api.TransactionLevel), 0, 0, 0},
		{"a marker without batches", marker(1, batch.Marker{Producer: 7}), 0, 0, 0},
		{"its late batch", write(1, batch.Producer{ID: 7}, 1), invalid, 0, 0},
		{"the next transaction", write(2, batch.Producer{ID: 7}, 1), 0, 0, 1},
		{"a duplicate", write(2, batch.Producer{ID: 7}, 1), 0, 0, 1},
		{"the old marker", marker(1, batch.Marker{Producer: 7}), 0, 0, 1},
		{"a plain batch", write(0, batch.Producer{ID: 7, Sequence: 1}, 1), invalid, 0, 1},
		{"another epoch", write(2, batch.Producer{ID: 7, Epoch: 1}, 1), invalid, 0, 1},
		{"a marker without a number", marker(0, batch.Marker{Producer: 7}), api.Code_CORRUPT_BATCH, 0, 1},
		{"the marker", marker(2, batch.Marker{Producer: 7, Epoch: 1}), 0, 2, 2},
		{"the marker again", marker(2, batch.Marker{Producer: 7, Epoch: 1}), 0, 2, 2},
		{"a late batch of the old epoch", write(2, batch.Producer{ID: 7, Sequence: 1}, 1), api.Code_COORDINATOR_UNAVAILABLE, 2, 2},
		{"the old epoch", write(3, batch.Producer{ID: 7, Sequence: 1}, 1), api.Code_PRODUCER_FENCED, 2, 2},
	} {
		out := s.Apply(step.command)
		if s = restored(t, s); out.Code != step.code || s.Stable() != step.stable || s.End() != step.end {
			t.Fatalf("%s: %+v, stable offset %d, end %d", step.what, out, s.Stable(), s.End())
		}
	}
}

func TestOpenTransactionsAreLimitedAndListedFirst(t *testing.T) {
	s := New(api.TransactionLevel, 1<<20)
	for id := range api.ProducerID(MaxOpenTransactions + 1) {
		out := s.Apply(write(1, batch.Producer{ID: id + 1}, 1))
		if (out.Code == api.Code_TRANSACTIONS_FULL) != (id == MaxOpenTransactions) {
			t.Fatalf("transaction %d: %+v", id+1, out)
		}
	}
	s.Apply(marker(1, batch.Marker{Producer: 1}))
	if p := restored(t, s).Producers(1, 0); len(p) != 1 || p[0].ID != 2 || *p[0].TransactionStart != 1 || p[0].LastSequence != 0 {
		t.Errorf("the producer that holds the stable offset back is %+v", p)
	}
}

func TestRollArchivesAbortedTransactions(t *testing.T) {
	s := apply(transactionExample()...)
	frame, err := ReadLedger(s.Save())
	if err != nil || !slices.Equal(frame.Aborted(), []Aborted{{7, 1, 21}}) || frame.HasEnded(22) {
		t.Fatalf("the state frame has %+v: %v", frame, err)
	}
	s = restored(t, s)
	s.Apply(write(0, batch.NoProducer, 1))
	if l := s.Ledger(); len(l.Aborted()) != 0 || l.ArchivedEnd() != 22 || s.Skip(1) != 22 {
		t.Errorf("the next state has %+v", l)
	}
}

func TestGapsKeepTheLongest(t *testing.T) {
	g := Gaps{{0, 50}}
	for i := range api.Offset(2 * maxGaps) {
		g = g.Add(Gap{100 + 10*i, 105 + 10*i})
	}
	if g = g.Add(Gap{50, 60}); len(g) != maxGaps || g.Skip(3) != 60 || g.Skip(61) != 61 {
		t.Errorf("gaps: %v", g)
	}
}

// offsetModel has for each offset the producer of its open transaction, or visible or hidden.
type offsetModel []api.ProducerID

const visible, hidden api.ProducerID = 0, -1

func (m offsetModel) end(id, as api.ProducerID) offsetModel {
	if !slices.Contains(m, id) {
		return m
	}
	for i := range m {
		if m[i] == id {
			m[i] = as
		}
	}
	return append(m, hidden)
}

func (m offsetModel) check(t *rapid.T, s *State) {
	var stable, committedEnd api.Offset
	for ; int(stable) < len(m) && m[stable] <= visible; stable++ {
		if m[stable] == visible {
			committedEnd = stable + 1
		}
	}
	if start := s.LogStart(); int(s.End()) != len(m) || s.Stable() != max(start, stable) || s.CommittedEnd() != max(start, committedEnd) {
		t.Fatalf("%v has stable offset %d, committed end %d", m, s.Stable(), s.CommittedEnd())
	}
	for o := range s.End() {
		if slices.ContainsFunc(m[o:s.Skip(o)], func(id api.ProducerID) bool { return id != hidden }) {
			t.Fatalf("%v: skipped from %d to %d", m, o, s.Skip(o))
		}
	}
}

func TestLedgerAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, m := New(api.TransactionLevel, 1<<20), offsetModel{}
		var sequences [4]api.Sequence
		numbers := [4]uint64{0, 1, 1, 1}
		for range 80 {
			id, n := api.ProducerID(rapid.IntRange(0, 3).Draw(t, "producer")), rapid.IntRange(1, 9).Draw(t, "records")
			switch action := rapid.IntRange(0, 15).Draw(t, "action"); {
			case action == 12:
				s.Apply(EncodeTrim(Tag{}, 0, s.End()/api.Offset(n)))
			case id == 0:
				s.Apply(write(0, batch.NoProducer, 1))
				m = append(m, visible)
			case action > 12:
				s.Apply(marker(numbers[id], batch.Marker{Producer: id, Commit: n%2 == 0}))
				m = m.end(id, []api.ProducerID{visible, hidden}[n%2])
				numbers[id]++
			default:
				s.Apply(write(numbers[id], batch.Producer{ID: id, Sequence: sequences[id]}, n))
				m = append(m, slices.Repeat(offsetModel{id}, n)...)
				sequences[id] += api.Sequence(n)
			}
			s = restored(t, s)
			m.check(t, s)
		}
	})
}
