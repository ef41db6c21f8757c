package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// offsetForLeaderEpoch tells a consumer up to which offset the records that it has read in an epoch
// are still valid. Consumers read only replicated records, which raft never truncates. So the answer
// is the end of the log, for every epoch that there was.
func offsetForLeaderEpoch(x *exchange, q *kmsg.OffsetForLeaderEpochRequest, out *kmsg.OffsetForLeaderEpochResponse) {
	out.Topics = defaults[kmsg.OffsetForLeaderEpochResponseTopic](len(q.Topics))
	for i, t := range q.Topics {
		answers := defaults[kmsg.OffsetForLeaderEpochResponseTopicPartition](len(t.Partitions))
		out.Topics[i].Topic, out.Topics[i].Partitions = t.Topic, answers
		for j, p := range t.Partitions {
			x.ask(&api.ListOffsetsRequest{Topic: topicRef(t.Topic), Partition: p.Partition, WithTerm: true, Isolation: api.Isolation_READ_UNCOMMITTED}, func(r *api.Response) {
				end, answer := r.GetListOffsets(), &answers[j]
				answer.Partition, answer.ErrorCode = p.Partition, readCode(r.GetError(), p.CurrentLeaderEpoch, end.GetLeaderTerm())
				if answer.ErrorCode == codeNone && p.LeaderEpoch >= 0 && uint64(p.LeaderEpoch) <= end.GetLeaderTerm() {
					answer.LeaderEpoch, answer.EndOffset = p.LeaderEpoch, end.GetOffset()
				}
			})
		}
	}
}
