package partition

import (
	"bytes"
	"math"
	"testing"
)

func TestPreparedCommandsAreEqualAndNoCopies(t *testing.T) {
	const most = math.MaxInt64 - 1 // for the longest heads
	tag := Tag{Origin: most, Number: most}
	w, p := Write{Number: most, Batch: []byte("b")}, Piece{most, most, most, most, []byte("b"), nil}
	check := func(got, want, batches []byte) {
		t.Helper()
		if copied := &got[len(got)-1] != &batches[0]; copied || !bytes.Equal(got, want) {
			t.Errorf("got %x, want %x; copied: %t", got, want, copied)
		}
	}
	write, piece := w.Prepare(), p.Prepare()
	check(EncodeTransactional(tag, most, most, write), EncodeTransactional(tag, most, most, w), write.Batch)
	check(EncodePiece(tag, most, most, piece), EncodePiece(tag, most, most, p), piece.Batches)
}
