package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// offsetCommit commits offsets outside a transaction.
func offsetCommit(x *exchange, q *kmsg.OffsetCommitRequest, out *kmsg.OffsetCommitResponse) {
	commit := &api.CommitOffsetsRequest{Shard: groupsRef, Group: q.Group, Kafka: groupMember(q.MemberID, q.InstanceID, q.Generation)}
	x.commitOffsets(commit, q.Topics, func(answers []kmsg.OffsetCommitResponseTopic) { out.Topics = answers })
}

// commitOffsets refuses partitions one by one, and commits the others together.
func (x *exchange) commitOffsets(commit *api.CommitOffsetsRequest, topics []kmsg.OffsetCommitRequestTopic, done func([]kmsg.OffsetCommitResponseTopic)) {
	var names []string
	for _, t := range topics {
		names = append(names, t.Topic)
	}
	x.withAllowedTopics(api.Acl_READ, names, func(v *view) {
		var answers []kmsg.OffsetCommitResponseTopic
		for _, t := range topics {
			answers = append(answers, addOffsets(commit, v, t))
		}
		// Even a commit without offsets is sent, because the group's ACLs go before all other errors.
		x.askGroup(commit, func(r *api.Response, code int16) {
			code = commitCode(code, x.request.GetVersion(), commit.GetKafka().GetGeneration())
			setCommitCode(answers, transactionCode(x.request, r.GetError(), code))
			done(answers)
		})
	})
}

// addOffsets adds the valid offsets of a topic to a commit, and returns the errors of the others.
func addOffsets(commit *api.CommitOffsetsRequest, v *view, t kmsg.OffsetCommitRequestTopic) kmsg.OffsetCommitResponseTopic {
	out := kmsg.OffsetCommitResponseTopic{Topic: t.Topic}
	for _, p := range t.Partitions {
		at, code := v.groupPartition(t.Topic, p.Partition)
		switch metadata := emptyIfNull(p.Metadata); {
		case code != codeNone:
		case len(metadata) > consumergroup.MaxMetadata:
			code = codeOffsetMetadataTooLarge
		default:
			commit.Offsets = append(commit.Offsets, &api.GroupOffset{Partition: at, Offset: p.Offset, Metadata: metadata, LeaderEpoch: new(p.LeaderEpoch)})
		}
		out.Partitions = append(out.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
	}
	return out
}

func commitCode(code, version int16, generation int32) int16 {
	switch {
	case code == codeGroupIDNotFound && version < 9 && generation >= 0: // and so in every version of TxnOffsetCommit
		return codeIllegalGeneration
	case code == codeInvalidRequest, code == codeGroupMaxSizeReached:
		return codeInvalidCommitOffsetSize // all else was checked here
	}
	return code
}

func setCommitCode(topics []kmsg.OffsetCommitResponseTopic, code int16) {
	denied := code == codeGroupAuthorizationFailed || code == codeTransactionalIDAuthorizationFailed
	for _, t := range topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.ErrorCode == codeNone || denied {
				p.ErrorCode = code
			}
		}
	}
}
