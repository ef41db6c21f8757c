package promises

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
)

// A reader may pass the offsets that a recovery has left out without an error, and not one more.
func TestReaderSkipsOnlyTheLeap(t *testing.T) {
	for i, skipped := range []api.Offset{0, 1, 0, 1} {
		s := newScript(t)
		first := excusetest.Leap(t, s.Cluster, "n1:1")
		p := core.TopicPartition{Topic: excusetest.LostTopic, ID: s.Oracle.Meta().TopicByName(excusetest.LostTopic).ID}
		r := s.newReader("c1", core.ReadRequest{Topic: p.Topic, Start: core.Start{From: core.StartOffset}})
		if hasBegun := i < 2; hasBegun {
			r.next[p] = 0
		}
		r.handed(&core.ConsumedRecord{TopicPartition: p, Record: core.Record{Offset: first + skipped}})
		if v := s.run.Violation(); (v != nil) != (skipped > 0) || v != nil && v.Name != Misread {
			t.Errorf("after %d skipped records, the violation is %+v", skipped, v)
		}
	}
}
