package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

type (
	describedShares = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	describedShare  = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

// describeShareGroupOffsets returns start offsets and lags. A group that is named twice is answered once,
// because each of its partitions costs a request.
func describeShareGroupOffsets(x *exchange, q *kmsg.DescribeShareGroupOffsetsRequest, out *kmsg.DescribeShareGroupOffsetsResponse) {
	var names []string
	var groups []kmsg.DescribeShareGroupOffsetsRequestGroup
	seen := make(map[string]bool)
	for _, g := range q.Groups {
		if !seen[g.GroupID] {
			seen[g.GroupID], groups = true, append(groups, g)
		}
		for _, t := range g.Topics {
			names = append(names, t.Topic)
		}
	}
	out.Groups = make([]kmsg.DescribeShareGroupOffsetsResponseGroup, len(groups))
	x.withAllowedTopics(api.Acl_DESCRIBE, names, func(v *view) {
		for i, g := range groups {
			x.describeShares(v, g, &out.Groups[i])
		}
	})
}

func (x *exchange) describeShares(v *view, q kmsg.DescribeShareGroupOffsetsRequestGroup, out *kmsg.DescribeShareGroupOffsetsResponseGroup) {
	request := &api.FetchOffsetsRequest{Shard: groupsRef, Group: q.GroupID, Share: true}
	places := make(map[topicPartition][]*describedShare)
	for _, t := range q.Topics {
		topic := describedShares{Topic: t.Topic, TopicID: x.uuidIn(v, t.Topic), Partitions: make([]describedShare, len(t.Partitions))}
		for i, number := range t.Partitions {
			topic.Partitions[i] = describedShare{Partition: number, StartOffset: -1, Lag: -1}
			key := topicPartition{t.Topic, number}
			switch at, code := v.groupPartition(t.Topic, number); {
			case code == codeNone && places[key] == nil:
				request.Partitions = append(request.Partitions, at)
			case code != codeUnknownTopicOrPartition:
				topic.Partitions[i].ErrorCode = code
			}
			places[key] = append(places[key], &topic.Partitions[i])
		}
		out.Topics = append(out.Topics, topic)
	}
	x.askGroup(request, func(r *api.Response, code int16) {
		out.GroupID, out.ErrorCode, out.ErrorMessage = q.GroupID, code, groupMessage(r.GetError())
		offsets := r.GetFetchOffsets().GetOffsets()
		if code != codeNone || q.Topics == nil {
			out.Topics = x.allShares(offsets)
		}
		for _, o := range offsets {
			for _, p := range places[topicPartition{o.Partition.GetTopic(), o.Partition.GetPartition()}] {
				*p = describeShare(o)
			}
		}
	})
}

// allShares gathers sorted shares by topic. Those of a topic that was just deleted have no name.
func (x *exchange) allShares(offsets []*api.GroupOffset) (topics []describedShares) {
	for _, o := range offsets {
		name := o.Partition.GetTopic()
		if name == "" {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != name {
			topics = append(topics, describedShares{Topic: name, TopicID: x.topicUUID(o.Partition.GetTopicId())})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, describeShare(o))
	}
	return topics
}

func describeShare(o *api.GroupOffset) describedShare {
	p := describedShare{Partition: o.Partition.GetPartition(), StartOffset: o.Offset, Lag: o.Lag}
	if o.Unavailable {
		p.ErrorCode, p.ErrorMessage = codeLeaderNotAvailable, new("the partition has no leader that answers")
	}
	return p
}

// uuidIn returns the id of a topic, or zero if the view lacks it.
func (x *exchange) uuidIn(v *view, topic string) (id [16]byte) {
	if t, _ := v.topic(topic); t != nil {
		id = x.topicUUID(t.GetId())
	}
	return id
}
