package segment

import (
	"errors"
	"math"
	"testing"

	"github.com/reprise-mq/reprise/broker/codec"
)

// A state frame stores the starts of terms and the raft ids as steps from one to the next.
func TestStepsOfAStateFrame(t *testing.T) {
	for _, c := range []struct {
		name           string
		starts, voters []uint64
		want           error
	}{
		{"ascending", []uint64{1, 1, 1, 1}, []uint64{1, 1}, nil},
		{"two terms at one index", []uint64{1, 1, 0, 1}, []uint64{1, 1}, ErrFrame},
		{"one term twice", []uint64{1, 2, 1, 0}, []uint64{1, 1}, ErrFrame},
		{"an index that wraps", []uint64{2, 1, math.MaxUint64, 1}, []uint64{1, 1}, ErrFrame},
		{"one voter twice", []uint64{1, 1, 1, 1}, []uint64{1, 0}, ErrFrame},
		{"an id that wraps", []uint64{1, 1, 1, 1}, []uint64{2, math.MaxUint64}, ErrFrame},
	} {
		var data []byte
		for _, steps := range [][]uint64{c.starts, c.voters} {
			data = codec.AppendUvarint(data, 2)
			for _, step := range steps {
				data = codec.AppendUvarint(data, step)
			}
		}
		data = append(data, 0, 0, 0, 0, 0) // three empty lists of ids, no auto-leave, an empty machine
		frame := Frame{Kind: KindState, Index: 9, Term: 3, Data: data}
		if _, _, err := decodeState(&frame, termStart{index: 4, term: 1}); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}
