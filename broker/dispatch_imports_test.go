package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestQueueRefusesRangesThatUndoWork(t *testing.T) {
	c := newWorkQueue(t, lone)
	c.add(6)
	upTo := func(next, first, last int64) *api.AlterShareRequest {
		return &api.AlterShareRequest{Topic: topic("t"), Group: "q", Next: next, Ranges: []*api.ShareRange{{First: first, Last: last, Deliveries: 1}}}
	}
	c.must(upTo(5, 1, 3))
	c.must(upTo(5, 1, 3))
	c.expect(acquireFor("a", 9), "1-3:2 5-5:1")
	c.expectRefusal(upTo(5, 1, 3), api.Code_GROUP_NOT_EMPTY)
	c.accept("a", 2, 2)
	c.accept("a", 5, 5)
	c.must(&api.AcknowledgeRequest{Topic: topic("t"), Group: "q", Member: "a", ReleaseRest: true})
	c.expectRefusal(upTo(6, 1, 3), api.Code_GROUP_NOT_EMPTY)
	c.expectRefusal(upTo(5, 3, 3), api.Code_GROUP_NOT_EMPTY)
	c.must(upTo(6, 3, 3))
	c.expectLag(3, 1)
}
