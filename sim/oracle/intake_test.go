package oracle

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// A plain batch is stored with the header of one that a client has sent compressed. That is wrong only in the
// topic that the client has named.
func TestAnOfferCountsOnlyForItsTopic(t *testing.T) {
	orders, letters := &Topic{ID: 1, Name: "orders"}, &Topic{ID: 2, Name: "dlq.orders"}
	sent, stored := make([]byte, batch.Overhead), make([]byte, batch.Overhead)
	sent[atFlags] = byte(batch.Gzip)
	for _, named := range []*api.TopicRef{{Name: "orders"}, {Id: 1}} {
		o, leader := New(stoppedWorld{}), &host{}
		o.orders.defaults = map[string]int64{compressionType: 0}
		o.noteOffer(leader, named, sent)
		if in := o.intakeOf(orders, leader, stored); len(in.offers) != 1 || in.wrongCodec(stored) == "" {
			t.Errorf("%v: the changed codec passes, with the offers %v", named, in.offers)
		}
		if in := o.intakeOf(letters, leader, stored); len(in.offers) != 0 {
			t.Errorf("%v: another topic has the offers %v", named, in.offers)
		}
	}
}
