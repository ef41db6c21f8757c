package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// deleteShareGroupOffsets deletes the shares that a group without members has in some topics.
func deleteShareGroupOffsets(x *exchange, q *kmsg.DeleteShareGroupOffsetsRequest, out *kmsg.DeleteShareGroupOffsetsResponse) {
	names := distinct(mapped(q.Topics, func(t kmsg.DeleteShareGroupOffsetsRequestTopic) string { return t.Topic }))
	x.withAllowedTopics(api.Acl_READ, names, func(v *view) {
		request := &api.DeleteOffsetsRequest{Shard: groupsRef, Group: q.GroupID, Share: true}
		for _, name := range names {
			if at, code := v.groupPartition(name, 0); code == codeNone {
				request.Partitions = append(request.Partitions, at)
			}
		}
		x.askGroup(request, func(r *api.Response, code int16) {
			if out.ErrorCode, out.ErrorMessage = code, groupMessage(r.GetError()); code != codeNone {
				return
			}
			for _, name := range names {
				out.Topics = append(out.Topics, x.deletedShares(v, name, r.GetDeleteOffsets().GetUnused()))
			}
		})
	})
}

func (x *exchange) deletedShares(v *view, topic string, unused []uint64) kmsg.DeleteShareGroupOffsetsResponseTopic {
	at, code := v.groupPartition(topic, 0)
	if _, found := slices.BinarySearch(unused, at.GetTopicId()); found {
		return kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: topic, ErrorCode: codeUnknownTopicOrPartition, ErrorMessage: new("the group has no offsets in the topic")}
	}
	return kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: topic, TopicID: x.uuidIn(v, topic), ErrorCode: code, ErrorMessage: partitionMessages[code]}
}
