package partition

import (
	"math"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// One producer writes more than 2^32 records, so its sequence wraps twice. Each batch gets the next
// offset, and is recognised as a duplicate after a restore.
func TestOffsetsBeyond32Bits(t *testing.T) {
	const count = maxRecords - 1
	s := New(0, 0)
	for end := int64(0); end < 1<<32+2*count; end += count {
		produce := EncodeProduce(Tag{}, 0, 0, headerOnlyBatch(1, 0, end&math.MaxInt32, count))
		first := s.Apply(produce)
		if err := s.Restore(s.Save()); err != nil {
			t.Fatalf("at offset %d: %v", end, err)
		}
		again := s.Apply(produce)
		if first.Base != api.Offset(end) || first.Duplicate || again.Base != first.Base || !again.Duplicate {
			t.Fatalf("the batch at offset %d is answered %+v, and then %+v", end, first, again)
		}
	}
	s.Apply(EncodeTrim(Tag{}, 0, 1<<32+1))
	if err := s.Restore(s.Save()); err != nil || s.LogStart() != 1<<32+1 {
		t.Errorf("the log starts at %d: %v", s.LogStart(), err)
	}
}
