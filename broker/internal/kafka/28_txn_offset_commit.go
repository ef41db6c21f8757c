package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// txnOffsetCommit stages offsets at the coordinator of their group.
func txnOffsetCommit(x *exchange, q *kmsg.TxnOffsetCommitRequest, out *kmsg.TxnOffsetCommitResponse) {
	topics := make([]kmsg.OffsetCommitRequestTopic, len(q.Topics))
	for i, t := range q.Topics {
		topics[i].Topic = t.Topic
		for _, p := range t.Partitions {
			offset := kmsg.OffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata}
			topics[i].Partitions = append(topics[i].Partitions, offset)
		}
	}
	commit := &api.CommitOffsetsRequest{
		Shard: groupsRef, Group: q.Group, Kafka: groupMember(q.MemberID, q.InstanceID, q.Generation),
		Transactor: x.transactor(q.TransactionalID, q.ProducerID, q.ProducerEpoch),
	}
	x.commitOffsets(commit, topics, func(answers []kmsg.OffsetCommitResponseTopic) {
		for _, t := range answers {
			out.Topics = append(out.Topics, stagedTopic(t))
		}
	})
}

func stagedTopic(t kmsg.OffsetCommitResponseTopic) kmsg.TxnOffsetCommitResponseTopic {
	out := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic}
	for _, p := range t.Partitions {
		if p.ErrorCode == codeStaleMemberEpoch {
			p.ErrorCode = codeIllegalGeneration // producers know only the errors of classic groups
		}
		out.Partitions = append(out.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition(p))
	}
	return out
}
