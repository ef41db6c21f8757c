package recovery

import (
	"math"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// The second entry of the segments is destroyed. What is kept of the journal must have its true offsets.
func TestDuplicateOfADestroyedEntryShiftsNoOffset(t *testing.T) {
	plain, first, second := write(t, 0, 0, 0, 0), write(t, 7, 0, 0, 0), write(t, 7, 0, 1, 0)
	abort := marker(7, 1, false)
	for _, c := range []struct {
		name    string
		entries [5][]byte // three in the segments, and two in the journal
		kept    api.Index
	}{
		{"duplicate", [...][]byte{first, second, plain, second, plain}, 3},
		{"duplicate of a first batch", [...][]byte{plain, first, plain, plain, first}, 4},
		{"fenced batch", [...][]byte{first, write(t, 7, 1, 0, 0), plain, second, plain}, 3},
		{"repeated marker", [...][]byte{write(t, 7, 0, 0, 1), abort, plain, abort, plain}, 3},
		{"batch behind its marker", [...][]byte{write(t, 7, 0, 0, 1), abort, plain, write(t, 7, 0, 1, 1), plain}, 3},
		{"producer that wrote again", [...][]byte{plain, first, second, second, write(t, 7, 0, 2, 0)}, 5},
	} {
		if r, ends := salvage(c.entries[:3], c.entries[3:]); r.Last != c.kept || r.End != ends[r.Last] {
			t.Errorf("%s: entry %d ends at offset %d; want entry %d, and the ends %v", c.name, r.Last, r.End, c.kept, ends)
		}
	}
}

// The first entry is a transaction's batch, and the second is destroyed. Only a marker of that
// transaction decides it, because a rebuilt log keeps the batch only if it has committed.
func TestSalvageFollowsMarkers(t *testing.T) {
	plain, first, second := write(t, 0, 0, 0, 0), write(t, 7, 0, 0, 1), write(t, 7, 0, 1, 1)
	for _, c := range []struct {
		name    string
		entries [][]byte
		// ended is empty if the transaction stays open.
		ended    []outcome
		doubtful []partition.Gap
	}{
		{"commit", [][]byte{first, plain, marker(7, 1, true)}, []outcome{{1, true}}, nil},
		{"abort", [][]byte{first, plain, marker(7, 1, false)}, []outcome{{1, false}}, nil},
		{"marker in the lost journal", [][]byte{first, plain, second}, nil, []partition.Gap{{From: 0, To: 1}, {From: 2, To: 3}}},
		{"destroyed marker", [][]byte{first, marker(7, 1, true), plain}, nil, []partition.Gap{{From: 0, To: 1}}},
		{"marker of another producer", [][]byte{first, write(t, 8, 0, 0, 1), marker(8, 1, true)}, nil, []partition.Gap{{From: 0, To: 1}}},
	} {
		r, _ := salvage(c.entries, nil)
		if !slices.Equal(r.markers[7], c.ended) {
			t.Errorf("%s: the outcomes are %v, want %v", c.name, r.markers[7], c.ended)
		}
		if got, want := r.sources[0].fate.committed, slices.Contains(c.ended, outcome{1, true}); got != want {
			t.Errorf("%s: the first batch is committed: %t, want %t", c.name, got, want)
		}
		var open []openTransaction
		if c.ended == nil {
			open = []openTransaction{{Producer: 7, Number: 1}}
		}
		if doubtful := slices.Concat(r.Doubtful...); !slices.Equal(r.Open, open) || !slices.Equal(doubtful, c.doubtful) {
			t.Errorf("%s: %v are open, with the doubtful offsets %v; want %v and %v", c.name, r.Open, doubtful, open, c.doubtful)
		}
	}
}

// salvage returns what is left of a log whose second entry is destroyed. ends has the true end of
// the log after each index.
func salvage(inSegments, inJournal [][]byte) (r *remains, ends []api.Offset) {
	whole, ends := partition.New(api.HighestLevel, math.MaxInt32), []api.Offset{0}
	r = &remains{state: partition.New(api.HighestLevel, math.MaxInt32), exact: true, markers: outcomes{}, current: map[api.ProducerID]bool{}}
	for i, data := range slices.Concat(inSegments, inJournal) {
		fr := segment.Frame{Kind: segment.KindRecords, Index: api.Index(i + 1), Base: whole.End(), Data: data}
		whole.ApplyAt(fr.Index, data)
		if ends = append(ends, whole.End()); i == 1 {
			fr.Data = nil
		}
		if i < len(inSegments) {
			r.visit(segment.Found{Frame: fr, Next: whole.End(), Intact: fr.Data != nil})
		} else {
			r.journaled = append(r.journaled, fr)
		}
	}
	r.finish()
	return r, ends
}

// write returns the command that appends one record. Producer 0 is none, and number 0 is no transaction.
func write(t *testing.T, id api.ProducerID, epoch api.Epoch, sequence api.Sequence, number uint64) []byte {
	p := batch.Producer{ID: id, Epoch: epoch, Sequence: sequence, Transactional: number != 0}
	if id == 0 {
		p = batch.NoProducer
	}
	data, err := batch.Encode([]batch.Record{{}}, p, batch.Plain{})
	if err != nil {
		t.Fatal(err)
	}
	if number == 0 {
		return partition.EncodeProduce(command.Tag{}, 0, 0, data)
	}
	return partition.EncodeTransactional(command.Tag{}, 0, 0, partition.Write{Number: number, Batch: data})
}

// marker returns the command that appends the marker of a transaction.
func marker(id api.ProducerID, number uint64, commit bool) []byte {
	data := batch.EncodeMarker(batch.Marker{Producer: id, Commit: commit}, 0)
	return partition.EncodeTransactional(command.Tag{}, 0, 0, partition.Write{Number: number, Batch: data})
}
