package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// createPartitions adds partitions to topics, and waits for their leaders as createTopics does.
func createPartitions(x *exchange, q *kmsg.CreatePartitionsRequest, out *kmsg.CreatePartitionsResponse) {
	x.withBrokerIDs(func(ids brokerIDs) { x.extendEach(ids, q, out) })
}

func (x *exchange) extendEach(ids brokerIDs, q *kmsg.CreatePartitionsRequest, out *kmsg.CreatePartitionsResponse) {
	topics, refusals := onceEach(q.Topics, func(t kmsg.CreatePartitionsRequestTopic) string { return t.Topic })
	out.Topics = defaults[kmsg.CreatePartitionsResponseTopic](len(topics))
	deadline := x.leaderDeadline(q.TimeoutMillis)
	var extended []string
	for i, t := range topics {
		body := &api.AddPartitionsRequest{Topic: topicRef(t.Topic), Partitions: t.Count, ValidateOnly: q.ValidateOnly}
		for _, a := range t.Assignment {
			body.Assignments = append(body.Assignments, assignmentOf(a.Replicas))
		}
		refusal := cmp.Or(refusals[i], ids.toNodes(body.Assignments...))
		x.changeUnless(refusal, body, func(r *api.Response) {
			out.Topics[i] = kmsg.CreatePartitionsResponseTopic{Topic: t.Topic, ErrorCode: errorCode(r.Error), ErrorMessage: errorMessage(r.Error)}
			if r.Error == nil && !q.ValidateOnly {
				extended = append(extended, t.Topic)
			}
		})
	}
	x.then(func() { x.watch(extended, deadline, (*view).isLed, func(*view) {}) })
}
