package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// offsetFetch returns committed offsets. A group or partition that is named twice is answered once,
// because its metadata may be large.
func offsetFetch(x *exchange, q *kmsg.OffsetFetchRequest, out *kmsg.OffsetFetchResponse) {
	if q.Version < 8 {
		q.Groups = []kmsg.OffsetFetchRequestGroup{soleGroup(q)}
	}
	var names []string
	var groups []kmsg.OffsetFetchRequestGroup
	seen := make(map[string]bool)
	for _, g := range q.Groups {
		if !seen[g.Group] {
			seen[g.Group], groups = true, append(groups, g)
		}
		for _, t := range g.Topics {
			names = append(names, t.Topic)
		}
	}
	out.Groups = make([]kmsg.OffsetFetchResponseGroup, len(groups))
	x.withAllowedTopics(api.Acl_DESCRIBE, names, func(v *view) {
		for i, g := range groups {
			x.fetchOffsets(v, g, q.RequireStable, &out.Groups[i])
		}
		if q.Version < 8 {
			x.then(func() { answerSoleGroup(out) })
		}
	})
}

// soleGroup brings a request from before version 8 into the later form.
func soleGroup(q *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	g := kmsg.OffsetFetchRequestGroup{Group: q.Group}
	if q.Topics != nil {
		g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(q.Topics))
	}
	for i, t := range q.Topics {
		g.Topics[i].Topic, g.Topics[i].Partitions = t.Topic, t.Partitions
	}
	return g
}

// answerSoleGroup brings the answer back. Version 1 has the group's error in each partition.
func answerSoleGroup(out *kmsg.OffsetFetchResponse) {
	out.ErrorCode = out.Groups[0].ErrorCode
	for _, t := range out.Groups[0].Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			if out.Version <= 1 {
				p.ErrorCode = cmp.Or(out.ErrorCode, p.ErrorCode)
			}
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		out.Topics = append(out.Topics, topic)
	}
}

func (x *exchange) fetchOffsets(v *view, q kmsg.OffsetFetchRequestGroup, stable bool, out *kmsg.OffsetFetchResponseGroup) {
	request := &api.FetchOffsetsRequest{Shard: groupsRef, Group: q.Group, Partitions: askedOffsets(v, q.Topics, out), ListStaged: true}
	if id := emptyIfNull(q.MemberID); id != "" {
		request.Kafka = groupMember(id, nil, q.MemberEpoch)
	}
	x.askGroup(request, func(r *api.Response, code int16) {
		out.Group, out.ErrorCode = q.Group, cmp.Or(code, out.ErrorCode)
		switch offsets := r.GetFetchOffsets().GetOffsets(); {
		case x.strandsLibrdkafka(out.ErrorCode):
			withhold(out.Topics, func(topicPartition) bool { return true })
		case out.ErrorCode != codeNone && x.request.GetVersion() > 1:
			out.Topics = nil
		case q.Topics == nil:
			out.Topics = allOffsets(offsets)
		default:
			fillOffsets(out.Topics, offsets)
		}
		if stable {
			markUnstable(out.Topics, r.GetFetchOffsets().GetStaged())
		}
	})
}

// strandsLibrdkafka reports whether the client is librdkafka, and would never repeat the request after
// this error. The library does retry after UNSTABLE_OFFSET_COMMIT, which exists from version 7 on.
func (x *exchange) strandsLibrdkafka(code int16) bool {
	return x.conn.librdkafka && x.request.GetVersion() >= 7 && (code == codeNotCoordinator || code == codeCoordinatorNotAvailable)
}

// markUnstable withholds the offsets that an open transaction may replace. The client asks again.
func markUnstable(topics []kmsg.OffsetFetchResponseGroupTopic, staged []*api.GroupPartition) {
	unstable := make(map[topicPartition]bool)
	for _, p := range staged {
		unstable[topicPartition{topicName(p.GetTopic()), p.GetPartition()}] = true
	}
	withhold(topics, func(p topicPartition) bool { return unstable[p] })
}

func withhold(topics []kmsg.OffsetFetchResponseGroupTopic, unstable func(topicPartition) bool) {
	for _, t := range topics {
		for i, p := range t.Partitions {
			if unstable(topicPartition{t.Topic, p.Partition}) && p.ErrorCode == codeNone {
				t.Partitions[i] = noOffset(p.Partition, codeUnstableOffsetCommit)
			}
		}
	}
}

func noOffset(partition int32, code int16) kmsg.OffsetFetchResponseGroupTopicPartition {
	return kmsg.OffsetFetchResponseGroupTopicPartition{Partition: partition, Offset: -1, LeaderEpoch: -1, Metadata: new(""), ErrorCode: code}
}

// askedOffsets puts the partitions of a request into its answer, without offsets. It returns those to
// ask the coordinator for.
func askedOffsets(v *view, topics []kmsg.OffsetFetchRequestGroupTopic, out *kmsg.OffsetFetchResponseGroup) (ask []*api.GroupPartition) {
	seen := make(map[topicPartition]bool)
	for _, t := range topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		for _, number := range t.Partitions {
			if seen[topicPartition{t.Topic, number}] {
				continue
			}
			seen[topicPartition{t.Topic, number}] = true
			p := noOffset(number, codeNone)
			// Only the topic is looked up, because a former coordinator may have known more partitions.
			switch at, code := v.groupPartition(t.Topic, min(number, 0)); code {
			case codeNone:
				at.Partition, ask = number, append(ask, at)
			case codeUnknownTopicOrPartition:
			case codeTopicAuthorizationFailed:
				p.ErrorCode = code
			default:
				out.ErrorCode = code // "no offset" would make the client reset its position
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		out.Topics = append(out.Topics, topic)
	}
	return ask
}

func fillOffsets(topics []kmsg.OffsetFetchResponseGroupTopic, offsets []*api.GroupOffset) {
	committed := make(map[topicPartition]*api.GroupOffset)
	for _, o := range offsets {
		committed[topicPartition{topicName(o.Partition.GetTopic()), o.Partition.GetPartition()}] = o
	}
	for _, t := range topics {
		for i, p := range t.Partitions {
			if o := committed[topicPartition{t.Topic, p.Partition}]; o != nil {
				t.Partitions[i] = committedOffset(o)
			}
		}
	}
}

// allOffsets gathers sorted offsets by topic. Those of a topic that was just deleted have no name.
func allOffsets(offsets []*api.GroupOffset) (topics []kmsg.OffsetFetchResponseGroupTopic) {
	for _, o := range offsets {
		name := topicName(o.Partition.GetTopic())
		if name == "" {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != name {
			topics = append(topics, kmsg.OffsetFetchResponseGroupTopic{Topic: name})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, committedOffset(o))
	}
	return topics
}

func committedOffset(o *api.GroupOffset) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: o.Partition.GetPartition(), Offset: o.Offset, LeaderEpoch: -1, Metadata: &o.Metadata}
	if o.LeaderEpoch != nil {
		p.LeaderEpoch = *o.LeaderEpoch
	}
	return p
}
