package kafkaserver_test

import (
	"crypto/tls"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/batch"
)

// shareFetch begins a share session on topic t.
func (g *guarded) shareFetch() *kmsg.ShareFetchRequest {
	return &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: new("m"), MaxRecords: 1, MinBytes: 1, MaxBytes: 1, Topics: []kmsg.ShareFetchRequestTopic{
		{TopicID: g.topicID(), Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}},
	}}
}

// askAsAnn sends a sample, after the request that it has to follow.
func (g *guarded) askAsAnn(q kmsg.Request) kmsg.Response {
	if q.Key() == kmsg.ShareAcknowledge.Int16() {
		g.ann.ask(g.shareFetch())
	}
	return g.ann.ask(q)
}

func TestClosedConnectionEndsItsShareFetchAndItsLocks(t *testing.T) {
	t.Parallel()
	g := startGuarded(t)
	g.permit([]string{"read topic", "read group"})
	await(t, "the assignment", func() bool {
		joined := g.ann.ask(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{"t"}})
		assigned := joined.(*kmsg.ShareGroupHeartbeatResponse).Assignment
		return assigned != nil && len(assigned.TopicPartitions) > 0
	})
	q := g.shareFetch()
	succeed[kmsg.Response](g.ann, q)
	g.admin.ask(produce(-1, batchOf(t, nil, batch.Plain{})))
	q.MaxWaitMillis = int32(patience.Milliseconds())
	expect := func(w wire, deliveries int16) {
		t.Helper()
		if got := succeed[*kmsg.ShareFetchResponse](w, q).Topics[0].Partitions[0].AcquiredRecords; len(got) != 1 || got[0].DeliveryCount != deliveries {
			t.Fatalf("got %+v, want delivery %d", got, deliveries)
		}
	}
	expect(g.ann, 1)
	g.ann.send(encode(q))
	check(t, g.ann.Conn.(*tls.Conn).CloseWrite())
	if rest, _ := io.ReadAll(g.ann); len(rest) > 0 {
		t.Errorf("the fetch is answered with %q", rest)
	}
	q.MemberID = new("other")
	expect(g.admin, 2)
}
