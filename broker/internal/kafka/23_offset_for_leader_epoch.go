package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// offsetForLeaderEpoch tells a consumer up to which offset the records that it has read in an epoch
// are still valid: up to the first batch of a later epoch. A consumer is beyond that only if a
// recovery has lost records that it had read.
func offsetForLeaderEpoch(x *exchange, q *kmsg.OffsetForLeaderEpochRequest, out *kmsg.OffsetForLeaderEpochResponse) {
	out.Topics = defaults[kmsg.OffsetForLeaderEpochResponseTopic](len(q.Topics))
	for i, t := range q.Topics {
		answers := defaults[kmsg.OffsetForLeaderEpochResponseTopicPartition](len(t.Partitions))
		out.Topics[i].Topic, out.Topics[i].Partitions = t.Topic, answers
		for j, p := range t.Partitions {
			// A negative epoch becomes a term of the future, which needs no search.
			list := &api.ListOffsetsRequest{Topic: topicRef(t.Topic), Partition: p.Partition, WithTerm: true, Spec: api.OffsetSpec_END_OF_TERM, Term: uint64(p.LeaderEpoch)}
			x.ask(list, func(r *api.Response) {
				end, answer := r.GetListOffsets(), &answers[j]
				answer.Partition, answer.ErrorCode = p.Partition, readCode(r.GetError(), p.CurrentLeaderEpoch, end.GetLeaderTerm())
				if answer.ErrorCode == codeNone && p.LeaderEpoch >= 0 && uint64(p.LeaderEpoch) <= end.GetLeaderTerm() {
					answer.LeaderEpoch, answer.EndOffset = p.LeaderEpoch, end.GetOffset()
				}
			})
		}
	}
}
