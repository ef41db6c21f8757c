package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// offsetDelete forgets committed offsets, except in topics that a member subscribes to.
func offsetDelete(x *exchange, q *kmsg.OffsetDeleteRequest, out *kmsg.OffsetDeleteResponse) {
	var names []string
	for _, t := range q.Topics {
		names = append(names, t.Topic)
	}
	x.withAllowedTopics(api.Acl_READ, names, func(v *view) {
		request := &api.DeleteOffsetsRequest{Shard: groupsRef, Group: q.Group, Partitions: deletableOffsets(v, q.Topics)}
		x.askGroup(request, func(r *api.Response, code int16) {
			if out.ErrorCode = code; code != codeNone {
				return
			}
			for _, t := range q.Topics {
				out.Topics = append(out.Topics, deletedOffsets(v, t, r.GetDeleteOffsets().GetSubscribed()))
			}
		})
	})
}

func deletableOffsets(v *view, topics []kmsg.OffsetDeleteRequestTopic) (list []*api.GroupPartition) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			if at, code := v.groupPartition(t.Topic, p.Partition); code == codeNone {
				list = append(list, at)
			}
		}
	}
	return list
}

func deletedOffsets(v *view, t kmsg.OffsetDeleteRequestTopic, subscribed []uint64) kmsg.OffsetDeleteResponseTopic {
	out := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
	for _, p := range t.Partitions {
		at, code := v.groupPartition(t.Topic, p.Partition)
		if _, kept := slices.BinarySearch(subscribed, at.GetTopicId()); kept {
			code = codeGroupSubscribedToTopic
		}
		out.Partitions = append(out.Partitions, kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
	}
	return out
}
