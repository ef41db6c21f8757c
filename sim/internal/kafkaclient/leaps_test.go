package kafkaclient

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// A batch may get a second offset only if a recovery has left its first one out.
func TestOnlyALostBatchGetsAnotherOffset(t *testing.T) {
	for _, lost := range []bool{true, false} {
		d, c := newDrill(t)
		first := excusetest.Leap(t, c, soleNode)
		w := &writer{producer: &producer{router: d.router}, partition: place{Topic: excusetest.LostTopic}}
		w.conn = d.connTo(soleNode, 0)
		before := first
		if lost {
			before = first - 1
		}
		w.checkOffset(&pending{offset: before}, first+api.Offset(1))
		if v := d.Run.Violation(); (v == nil) != lost || v != nil && v.Name != oracle.AckMismatch {
			t.Errorf("with the first offset in the leap: %t; the violation is %+v", lost, v)
		}
	}
}
