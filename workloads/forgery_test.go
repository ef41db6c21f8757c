package workloads

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/histories"
)

// A forged record is a valid record for the checker, and its filling is a valid batch for a journal.
func TestForgedRecord(t *testing.T) {
	op := Op{Client: 1, Number: 2, Size: forgedSize, Forged: true}
	payload := op.Payload(3)
	if r := histories.ParsePayload(0, payload); r.Corrupt || r.Value != op.Value(3) {
		t.Errorf("the record reads as %+v", r)
	}
	if b, _, err := journal.DecodeBatch(payload[histories.MinPayload:]); err != nil || b.Number != 1 {
		t.Errorf("the filling reads as %+v, %v", b, err)
	}
}
