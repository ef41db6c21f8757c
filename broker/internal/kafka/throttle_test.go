package kafka

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/quota"
)

// The node admits two produces, each with a pause of a minute.
func TestOnlyTheFirstProduceWaitsForItsOwnPause(t *testing.T) {
	for _, one := range []struct {
		version, acks int16
		timeoutMillis int32
		wait          env.Time
	}{{3, -1, 2000, env.Second}, {9, 1, 2000, env.Second}, {9, -1, 30_000, quota.MaxPause}, {9, 0, 2000, quota.MaxPause}, {3, 1, -1, quota.MaxPause}} {
		c, q := NewConn(Config{}), produceBytes(0, 1)
		q.Version, q.Acks, q.TimeoutMillis = one.version, one.acks, one.timeoutMillis
		frame := frameOf(q, 0)
		admit := func(now env.Time) {
			c.Admit(now, frame, len(frame))
			c.Answer(now, &api.Response{Id: c.Take().Requests[0].Id, ThrottleMs: 60_000})
		}
		admit(0)
		if at := c.Take().WakeAt; c.HasRoom() || at != one.wait || !c.WasThrottled() || c.AwaitsAcks() != (one.acks != 0) {
			t.Fatalf("%+v: the first produce waits until %d; %+v", one, at, c.admission)
		}
		c.Wake(one.wait)
		c.Receive(one.wait, frame)
		c.Take()
		if admit(one.wait); !c.HasRoom() {
			t.Errorf("%+v: the second produce waits", one)
		}
	}
}
