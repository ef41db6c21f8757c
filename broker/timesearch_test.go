package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

func TestSearchByTimeReadsASegmentOnce(t *testing.T) {
	c := newCluster(t, 64, "n1:1")
	c.prepareTopic("n1:1")
	c.setConfig("segment.bytes", "1073741824")
	c.Run(env.Second)
	for _, time := range []api.Milliseconds{10, 20, 50, 30, 40, 60, 70, 80} {
		data, _ := batch.Encode([]batch.Record{{Timestamp: time, Value: make([]byte, 600<<10)}}, batch.NoProducer, batch.Plain{})
		c.ok(func() *api.Request { return produce("t", 0, data) }, "n1:1")
	}
	seen := c.watchReads("n1:1")
	c.Run(env.Second)
	loadsFor := func(time, want int64) int {
		seen.groups = nil
		q := &api.ListOffsetsRequest{Topic: topic("t"), Spec: api.OffsetSpec_AT_TIME, Time: time}
		if got := c.ok(func() *api.Request { return api.NewRequest(q) }, "n1:1").GetListOffsets().GetOffset(); got != want {
			t.Errorf("time %d is at offset %d, want %d", time, got, want)
		}
		return len(seen.groups)
	}
	first := loadsFor(70, 6)
	if later := max(loadsFor(70, 6), loadsFor(60, 5), loadsFor(35, 2)); later > first/3 {
		t.Errorf("the first search takes %d loads, and a later one %d", first, later)
	}
}
