package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// alterShareGroupOffsets sets the start offsets of a share group without members.
func alterShareGroupOffsets(x *exchange, q *kmsg.AlterShareGroupOffsetsRequest, out *kmsg.AlterShareGroupOffsetsResponse) {
	names := mapped(q.Topics, func(t kmsg.AlterShareGroupOffsetsRequestTopic) string { return t.Topic })
	x.withAllowedTopics(api.Acl_READ, names, func(v *view) {
		request := &api.ResetOffsetsRequest{Shard: groupsRef, Group: q.GroupID, Share: true}
		for _, t := range q.Topics {
			topic := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: x.uuidIn(v, t.Topic)}
			for _, p := range t.Partitions {
				at, code := v.groupPartition(t.Topic, p.Partition)
				if code == codeNone {
					request.Offsets = append(request.Offsets, &api.GroupOffset{Partition: at, Offset: p.StartOffset})
				}
				topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{
					Partition: p.Partition, ErrorCode: code, ErrorMessage: partitionMessages[code],
				})
			}
			out.Topics = append(out.Topics, topic)
		}
		x.askGroup(request, func(r *api.Response, code int16) {
			if code != codeNone {
				out.ErrorCode, out.ErrorMessage, out.Topics = code, groupMessage(r.GetError()), nil
			}
		})
	})
}

// partitionMessages explains the codes of view.groupPartition. A request may name a million partitions, so
// they share their texts.
var partitionMessages = map[int16]*string{
	codeUnknownTopicOrPartition:  new("no such topic or partition"),
	codeTopicAuthorizationFailed: new("not allowed to read the topic"),
}
