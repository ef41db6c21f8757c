package batch

import (
	"encoding/hex"
	"errors"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// sparseExample has empty records at the offsets 1, 3, 4 and 7.
func sparseExample() []byte {
	data, _ := Encode(make([]Record, 9), NoProducer, Plain{})
	var run Run
	for d, _ := NewDecoder(data, NewCodecs()); d.More(); {
		if r, _ := d.DecodeRaw(); slices.Contains([]api.Offset{1, 3, 4, 7}, r.Offset) {
			run.Add(r)
		}
	}
	return run.Flush(nil, 5, Plain{})
}

func offsetsIn(batches []byte) (offsets []api.Offset, err error) {
	for data, rest, _ := Next(batches); data != nil && err == nil; data, rest, _ = Next(rest) {
		err = Visit(data, NewCodecs(), func(offset api.Offset, _ Record) { offsets = append(offsets, offset) })
	}
	return offsets, err
}

func TestSparseBatch(t *testing.T) {
	data := sparseExample()
	ClearProducer(data)
	const records = "00000004" + "0c000000010100" + "0c000004010100" + "0c000006010100" + "0c00000c010100"
	if got := hex.EncodeToString(data[atCount:]); got != records || lastDelta(data) != 6 {
		t.Errorf("the batch is %x", data)
	}
	if got, err := offsetsIn(data); err != nil || !slices.Equal(got, []api.Offset{1, 3, 4, 7}) {
		t.Errorf("it has the offsets %v: %v", got, err)
	}
	if _, err := (&Checker{Codecs: NewCodecs()}).Check(data, MaxBytes); !errors.Is(err, ErrInvalid) {
		t.Errorf("a producer that sends it gets %v", err)
	}
}

// The checker and the decoder accept the same batches. Their offsets ascend to End, and survive a split.
func FuzzSparseBatch(f *testing.F) {
	for at := range sparseExample() {
		data := sparseExample()
		data[at] ^= 2
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, rest, err := Next(data); err != nil || len(rest) > 0 || IsControl(data) {
			return
		}
		seal(data)
		offsets, err := offsetsIn(data)
		if _, refused := (&Checker{Codecs: NewCodecs()}).CheckStored(data, MaxBytes); (err == nil) != (refused == nil) {
			t.Fatalf("the decoder says %v, and the checker %v", err, refused)
		} else if err != nil {
			return
		}
		dense, _ := AppendDense(nil, data, NewCodecs(), 0, MaxBytes)
		split, err := offsetsIn(dense)
		if err != nil || !slices.IsSorted(split) || !slices.Equal(offsets, slices.Compact(split)) || slices.Max(offsets) != End(data)-1 {
			t.Fatalf("a batch up to %d has %v, and %v after a split: %v", End(data), offsets, split, err)
		}
	})
}
