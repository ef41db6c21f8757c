package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// hideOrders answers as the session of a client that may do anything, except with topic orders.
func hideOrders(r *api.Response) *api.Response {
	if r.GetDeleteTopic() != nil {
		return &api.Response{Id: r.Id, Error: api.Errorf(api.Code_TOPIC_AUTHORIZATION_FAILED, "orders")}
	}
	return access.Filter(r, func(n access.Need) bool { return n.Name != "orders" })
}

func TestUUIDDoesNotRevealAHiddenName(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	ask := func(topic kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
		q := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{topic}, IncludeTopicAuthorizedOperations: true}
		return roundTrip[*kmsg.MetadataResponse](k, q).Topics[0]
	}
	id := ask(kmsg.MetadataRequestTopic{Topic: new("orders")}).TopicID
	k.filter = hideOrders
	if got := ask(kmsg.MetadataRequestTopic{TopicID: id}); got.Topic != nil || got.TopicID != id || got.ErrorCode != codeUnknownTopicID {
		t.Errorf("Metadata: %+v", got)
	}
	q := &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: 5000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}
	if got := roundTrip[*kmsg.DeleteTopicsResponse](k, q).Topics[0]; got.Topic != nil || got.ErrorCode != codeUnknownTopicID {
		t.Errorf("DeleteTopics: %+v", got)
	}
}

func TestGroupWithAHiddenTopicIsNotDescribed(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 1)
	k := c.coordinator(1)
	k.consume("orders")()
	k.filter = hideOrders
	g := roundTrip[*kmsg.ConsumerGroupDescribeResponse](k, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}).Groups[0]
	if g.ErrorCode != codeTopicAuthorizationFailed || len(g.Members) > 0 {
		t.Errorf("%+v", g)
	}
}
