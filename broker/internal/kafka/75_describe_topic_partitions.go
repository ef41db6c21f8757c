package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxPagePartitions limits the partitions of one answer, as Kafka does by default.
const maxPagePartitions = 2000

// describeTopicPartitions answers with a page of the metadata, in the order of the topics' names.
func describeTopicPartitions(x *exchange, q *kmsg.DescribeTopicPartitionsRequest, out *kmsg.DescribeTopicPartitionsResponse) {
	from := cmp.Or(q.Cursor, &kmsg.DescribeTopicPartitionsRequestCursor{})
	names := mapped(q.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) string { return t.Topic })
	if from.Partition < 0 || q.Cursor != nil && len(names) > 0 && !slices.Contains(names, from.Topic) {
		out.Topics = defaults[kmsg.DescribeTopicPartitionsResponseTopic](len(names))
		for i := range names {
			out.Topics[i].Topic, out.Topics[i].ErrorCode = &names[i], codeInvalidRequest
		}
		return
	}
	ask, all := &kmsg.MetadataRequest{Version: served[kmsg.Metadata].highest, IncludeTopicAuthorizedOperations: true}, &kmsg.MetadataResponse{}
	for i := range names {
		ask.Topics = append(ask.Topics, kmsg.MetadataRequestTopic{Topic: &names[i]})
	}
	metadata(x, ask, all)
	x.then(func() {
		topics := slices.DeleteFunc(slices.Clone(all.Topics), func(t kmsg.MetadataResponseTopic) bool {
			return *t.Topic < from.Topic || len(names) == 0 && t.ErrorCode == codeTopicAuthorizationFailed
		})
		slices.SortFunc(topics, func(a, b kmsg.MetadataResponseTopic) int { return cmp.Compare(*a.Topic, *b.Topic) })
		fillPage(out, topics, from, min(max(int(q.ResponsePartitionLimit), 1), maxPagePartitions))
	})
}

// fillPage adds topics until the answer has so many partitions.
func fillPage(out *kmsg.DescribeTopicPartitionsResponse, topics []kmsg.MetadataResponseTopic, from *kmsg.DescribeTopicPartitionsRequestCursor, limit int) {
	for _, t := range topics {
		if limit == 0 {
			out.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: *t.Topic}
			return
		}
		rest := t.Partitions
		if *t.Topic == from.Topic {
			rest = rest[min(int(from.Partition), len(rest)):]
		}
		n := min(limit, len(rest))
		out.Topics = append(out.Topics, kmsg.DescribeTopicPartitionsResponseTopic{
			ErrorCode: t.ErrorCode, Topic: t.Topic, TopicID: t.TopicID, IsInternal: t.IsInternal,
			Partitions: mapped(rest[:n], pagedPartition), AuthorizedOperations: t.AuthorizedOperations,
		})
		if limit -= n; n < len(rest) {
			out.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: *t.Topic, Partition: rest[n].Partition}
			return
		}
	}
}

// pagedPartition has empty lists of eligible leaders, because Java's client fails on null.
func pagedPartition(p kmsg.MetadataResponseTopicPartition) kmsg.DescribeTopicPartitionsResponseTopicPartition {
	return kmsg.DescribeTopicPartitionsResponseTopicPartition{
		Partition: p.Partition, LeaderID: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR,
		OfflineReplicas: p.OfflineReplicas, EligibleLeaderReplicas: []int32{}, LastKnownELR: []int32{},
	}
}
