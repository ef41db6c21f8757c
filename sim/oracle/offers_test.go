package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/batch"
)

// A client has offered a compressed batch, and a leader stores an uncompressed one with the same label.
func TestABatchIsJudgedByTheOffersToItsTopic(t *testing.T) {
	stored := make([]byte, batch.Overhead)
	for offeredTo, judged := range map[string]bool{"log": true, "other": false} {
		l := &logs{offers: map[label][]offer{labelOf(stored): {{codec: 1, topicName: offeredTo}}}}
		in := l.intakeOf(&Topic{Name: "log", ID: 1}, &host{}, stored)
		if got := len(in.offers) > 0; got != judged {
			t.Errorf("offered to %q: the batch is judged: %t, want %t", offeredTo, got, judged)
		}
	}
}
