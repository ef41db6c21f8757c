package recovery

import (
	"math"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// The second entry of the segments is destroyed. What is kept of the journal must have its true offsets.
func TestDuplicateOfADestroyedEntryShiftsNoOffset(t *testing.T) {
	write := func(id api.ProducerID, epoch api.Epoch, sequence api.Sequence, number uint64) []byte {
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
	plain, first, second := write(0, 0, 0, 0), write(7, 0, 0, 0), write(7, 0, 1, 0)
	marker := partition.EncodeTransactional(command.Tag{}, 0, 0, partition.Write{Number: 1, Batch: batch.EncodeMarker(batch.Marker{Producer: 7}, 0)})
	for _, c := range []struct {
		name    string
		entries [5][]byte // three in the segments, and two in the journal
		kept    api.Index
	}{
		{"duplicate", [...][]byte{first, second, plain, second, plain}, 3},
		{"duplicate of a first batch", [...][]byte{plain, first, plain, plain, first}, 4},
		{"fenced batch", [...][]byte{first, write(7, 1, 0, 0), plain, second, plain}, 3},
		{"repeated marker", [...][]byte{write(7, 0, 0, 1), marker, plain, marker, plain}, 3},
		{"batch behind its marker", [...][]byte{write(7, 0, 0, 1), marker, plain, write(7, 0, 1, 1), plain}, 3},
		{"producer that wrote again", [...][]byte{plain, first, second, second, write(7, 0, 2, 0)}, 5},
	} {
		whole, ends := partition.New(api.HighestLevel, math.MaxInt32), []api.Offset{0}
		r := &remains{state: partition.New(api.HighestLevel, math.MaxInt32), exact: true, markers: outcomes{}, current: map[api.ProducerID]bool{}}
		for i, data := range c.entries {
			fr := segment.Frame{Kind: segment.KindRecords, Index: api.Index(i + 1), Base: whole.End(), Data: data}
			whole.ApplyAt(fr.Index, data)
			if ends = append(ends, whole.End()); i == 1 {
				fr.Data = nil
			}
			if i < 3 {
				r.visit(segment.Found{Frame: fr, Next: whole.End(), Intact: fr.Data != nil})
			} else {
				r.journaled = append(r.journaled, fr)
			}
		}
		if r.finish(); r.Last != c.kept || r.End != ends[r.Last] {
			t.Errorf("%s: entry %d ends at offset %d; want entry %d, and the ends %v", c.name, r.Last, r.End, c.kept, ends)
		}
	}
}
