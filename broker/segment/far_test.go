package segment

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// Indexes, terms and offsets pass 2^32 within one log. It is opened again and read from the disk.
func TestNumbersBeyond32Bits(t *testing.T) {
	d, first := disktest.New(1), firstState
	first.Index, first.Term, first.Next = 1<<32-30, 1<<32-1, 1<<32-50
	s := Create(logOn(d), first)
	for n := range 60 {
		term := first.Term
		if n >= 40 {
			term++
		}
		appendRecords(s, term)
		if s.Full(2_000) {
			s.Roll(stateOf(s))
		}
	}
	again, _ := opened(t, d, checkpointed(t, d, s))
	if term, _ := again.Term(s.Last()); again.Last() != s.Last() || again.Next() != s.Next() || term != 1<<32 {
		t.Fatalf("the log ends at index %d, term %d, offset %d", again.Last(), term, again.Next())
	}
	again.tail.empty()
	for from := first.Next; from < s.Next(); from++ {
		got := read(t, d, again, from, 1)[0]
		if got.Base != from-(from-first.Next)%3 || !bytes.Equal(got.Data, dataOf(got.Index)) {
			t.Fatalf("offset %d is read from entry %d at offset %d", from, got.Index, got.Base)
		}
	}
}
