package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// deleteRecords raises the log start of partitions that this node leads.
func deleteRecords(x *exchange, q *kmsg.DeleteRecordsRequest, out *kmsg.DeleteRecordsResponse) {
	out.Topics = defaults[kmsg.DeleteRecordsResponseTopic](len(q.Topics))
	x.topics(mapped(q.Topics, func(t kmsg.DeleteRecordsRequestTopic) string { return t.Topic }), func(v *view) {
		for i, t := range q.Topics {
			answers := defaults[kmsg.DeleteRecordsResponseTopicPartition](len(t.Partitions))
			out.Topics[i].Topic, out.Topics[i].Partitions = t.Topic, answers
			for j, p := range t.Partitions {
				x.deleteRecordsOf(v, t.Topic, &p, &answers[j])
			}
		}
	})
}

func (x *exchange) deleteRecordsOf(v *view, topic string, p *kmsg.DeleteRecordsRequestTopicPartition, out *kmsg.DeleteRecordsResponseTopicPartition) {
	out.Partition, out.LowWatermark = p.Partition, -1
	switch t, e := v.topic(topic); {
	case e != nil:
		out.ErrorCode = errorCodeOr(e, codeNotLeaderOrFollower)
	case topic == offsetsTopic:
		out.ErrorCode = codeInvalidTopic
	case slices.ContainsFunc(t.Configs, func(c *api.TopicConfig) bool { return c.Name == "cleanup.policy" && c.Value == "compact" }):
		out.ErrorCode = codePolicyViolation // the oldest records may be the last values of their keys
	case p.Offset < -1:
		out.ErrorCode = codeOffsetOutOfRange
	default:
		x.ask(&api.DeleteRecordsRequest{Topic: topicRef(topic), Partition: p.Partition, Before: p.Offset}, func(r *api.Response) {
			if out.ErrorCode = errorCodeOr(r.Error, codeNotLeaderOrFollower); r.Error == nil {
				out.LowWatermark = r.GetDeleteRecords().GetLogStart()
			}
		})
	}
}
