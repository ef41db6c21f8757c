package partition

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
)

const farStart = 1 << 61

func gapCommand(source uint64, from, to api.Offset) []byte {
	return EncodeRange(Tag{}, 0, 0, Range{Source: source, From: from, To: to, LogStart: farStart, Batches: Filler(to)})
}

// restoreExample restores a gap, and two records that end at farStart+10.
func restoreExample() [][]byte {
	records := headerOnlyBatch(1, 0, 0, 2)
	batch.SetBaseOffset(records, farStart+8)
	return [][]byte{
		command.EncodeLevel(Tag{}, 0, api.OperationsLevel),
		gapCommand(1, 0, farStart),
		EncodeRange(Tag{}, 0, 0, Range{Source: 1, From: farStart, To: farStart + 10, Batches: records}),
	}
}

// Each step starts from a saved state. Offsets count from farStart.
func TestRangesAreTakenOnceAndInOrder(t *testing.T) {
	gap := func(source uint64, from, to api.Offset) []byte { return gapCommand(source, farStart+from, farStart+to) }
	s := apply(restoreExample()...)
	for _, step := range []struct {
		name           string
		command        []byte
		code           api.Code
		committed, end api.Offset
	}{
		{"early", gap(1, 20, 30), api.Code_OVERLOADED, 10, 10},
		{"of another source", gap(2, 10, 20), api.Code_RESTORE_CONFLICT, 10, 10},
		{"next", gap(1, 10, 20), api.Code_OK, 10, 20},
		{"overlapping", gap(1, 10, 30), api.Code_RESTORE_CONFLICT, 10, 20},
		{"a produce", EncodeProduce(Tag{}, 0, 0, headerOnlyBatch(1, 0, 0, 10)), api.Code_OK, 30, 30},
		{"repeated", gap(1, 10, 20), api.Code_OK, 30, 30},
		{"in the place of the produce", gap(1, 20, 30), api.Code_RESTORE_CONFLICT, 30, 30},
		{"after the produce", gap(1, 30, 40), api.Code_RESTORE_CONFLICT, 30, 30},
	} {
		if err := s.Restore(s.Save()); err != nil {
			t.Fatal(err)
		}
		out := s.Apply(step.command)
		if out.Code != step.code || s.LogStart() != farStart || s.CommittedEnd() != farStart+step.committed || s.End() != farStart+step.end {
			t.Fatalf("%s: %+v, with committed end %d and end %d", step.name, out, s.CommittedEnd()-farStart, s.End()-farStart)
		}
	}
}

func TestDeletedOffsetsOfARestoreAreNoGap(t *testing.T) {
	if got := apply(restoreExample()[:2]...).Skip(5); got != 5 {
		t.Errorf("a reader at offset 5 silently skips to %d", got)
	}
}
