package kafka

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxAutoCreated limits the topics that one request creates. The client's next request creates more.
const maxAutoCreated = 100

// autoCreateWait limits the wait for the leader of such a topic.
const autoCreateWait = 2 * env.Second

// metadata describes the nodes, and all topics or those that the request names. As in Kafka, names
// are ignored if the request has a UUID.
func metadata(x *exchange, q *kmsg.MetadataRequest, out *kmsg.MetadataResponse) {
	var names []string
	var uuids [][16]byte
	for _, t := range q.Topics {
		if t.Topic == nil || t.TopicID != [16]byte{} {
			uuids = append(uuids, t.TopicID)
			x.noteNamed(t.TopicID)
		} else {
			names = append(names, *t.Topic)
		}
	}
	if q.IncludeClusterAuthorizedOperations {
		x.fillOperations(api.Acl_CLUSTER, access.ClusterName, &out.AuthorizedOperations)
	}
	if q.IncludeTopicAuthorizedOperations || x.conn.cfg.EnforcesACLs {
		x.then(func() { x.authorizeTopics(q, len(uuids) > 0, out) })
	}
	answer := func(v *view, topics []kmsg.MetadataResponseTopic) {
		x.describeNodes(v, out)
		if out.Topics = topics; slices.ContainsFunc(topics, v.doubtsTopic) {
			x.inVain()
		}
	}
	switch {
	case wantsAllTopics(q):
		x.allTopics(func(v *view) {
			answer(v, mapped(v.Topics, func(t *api.TopicInfo) kmsg.MetadataResponseTopic { return x.describeTopic(v, t) }))
		})
	case len(uuids) > 0:
		x.allTopics(func(v *view) { answer(v, x.describeByUUID(v, distinct(uuids))) })
	default:
		x.topics(names, func(v *view) {
			answer(v, x.describeByName(v, distinct(names)))
			if x.createsTopics(v) && (q.AllowAutoTopicCreation || q.Version < 4) {
				x.createUnknown(out.Topics, v.defaultPartitions())
			}
		})
	}
}

func wantsAllTopics(q *kmsg.MetadataRequest) bool {
	return q.Topics == nil || q.Version == 0 && len(q.Topics) == 0
}

// authorizeTopics adds the authorized operations, and hides the topics that the client may not
// describe. The node shows more than these, such as offsetsTopic, because other requests need them.
func (x *exchange) authorizeTopics(q *kmsg.MetadataRequest, byUUID bool, out *kmsg.MetadataResponse) {
	names := mapped(out.Topics, func(t kmsg.MetadataResponseTopic) string { return topicRef(*cmp.Or(t.Topic, new(""))).Name })
	x.operationsOn(api.Acl_TOPIC, names, func(i int, set operationSet) {
		switch t := &out.Topics[i]; {
		case t.Topic == nil, t.ErrorCode == codeLeaderNotAvailable: // the node could not tell
		case !mayDescribe(set) && byUUID:
			x.reportDenied(api.Acl_DESCRIBE, names[i])
			t.ErrorCode, t.Topic, t.IsInternal, t.Partitions = codeUnknownTopicID, nil, false, nil
		case !mayDescribe(set):
			if !wantsAllTopics(q) {
				x.reportDenied(api.Acl_DESCRIBE, names[i])
			}
			t.ErrorCode, t.TopicID, t.IsInternal, t.Partitions = codeTopicAuthorizationFailed, [16]byte{}, false, nil
		case q.IncludeTopicAuthorizedOperations:
			t.AuthorizedOperations = set
		}
	})
	if wantsAllTopics(q) {
		x.then(func() {
			out.Topics = slices.DeleteFunc(out.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode == codeTopicAuthorizationFailed })
		})
	}
}

// distinct returns a list without its repetitions, by which a small request could ask for a huge
// answer.
func distinct[T comparable](list []T) []T {
	seen := make(map[T]bool)
	return slices.DeleteFunc(slices.Clone(list), func(element T) (repeated bool) {
		repeated, seen[element] = seen[element], true
		return repeated
	})
}

func (x *exchange) describeNodes(v *view, out *kmsg.MetadataResponse) {
	out.ClusterID, out.ControllerID = new(v.GetClusterId()), x.controller(v)
	for _, node := range v.GetNodes() {
		// librdkafka waits forever for a cached coordinator that has left this list, so it needs time to find
		// the next one. Other clients are better off without the node, because their admin calls ask all.
		if v.isUp(node.GetId()) || node.GetJustDown() && x.conn.librdkafka {
			out.Brokers = append(out.Brokers, brokerOf(node))
		}
	}
}

func brokerOf(node *api.NodeInfo) kmsg.MetadataResponseBroker {
	host, port := splitAddress(node.GetAddress())
	return kmsg.MetadataResponseBroker{NodeID: brokerID(node), Host: host, Port: port, Rack: rackOf(node)}
}

// rackOf returns a node's rack, or nil if it has none.
func rackOf(node *api.NodeInfo) *string {
	if node.GetRack() == "" {
		return nil
	}
	return new(node.GetRack())
}

// splitAddress splits HOST:PORT. An IPv6 address loses its brackets.
func splitAddress(address string) (host string, port int32) {
	colon := strings.LastIndexByte(address, ':')
	number, err := strconv.ParseUint(address[colon+1:], 10, 16)
	if colon < 0 || err != nil {
		return address, 0
	}
	return strings.Trim(address[:colon], "[]"), int32(number)
}

func (x *exchange) describeByUUID(v *view, uuids [][16]byte) []kmsg.MetadataResponseTopic {
	out := defaults[kmsg.MetadataResponseTopic](len(uuids))
	for i, id := range uuids {
		out[i].TopicID, out[i].ErrorCode = id, codeUnknownTopicID
		if t := v.byUUID[id]; t != nil {
			out[i] = x.describeTopic(v, t)
		}
	}
	return out
}

func (x *exchange) describeByName(v *view, names []string) []kmsg.MetadataResponseTopic {
	out := defaults[kmsg.MetadataResponseTopic](len(names))
	for i, name := range names {
		switch t, e := v.topic(name); {
		case e == nil:
			out[i] = x.describeTopic(v, t)
		case !meta.ValidName(name):
			out[i].Topic, out[i].ErrorCode = &name, codeInvalidTopic
		default:
			out[i].Topic, out[i].ErrorCode = &name, errorCodeOr(e, codeLeaderNotAvailable)
		}
	}
	return out
}

// createUnknown creates the unknown topics of an answer.
func (x *exchange) createUnknown(topics []kmsg.MetadataResponseTopic, partitions int32) {
	for i, created := 0, 0; i < len(topics) && created < maxAutoCreated; i++ {
		if t := &topics[i]; t.ErrorCode == codeUnknownTopicOrPartition && *t.Topic != api.GroupsTopic {
			created++
			x.autoCreate(t, partitions)
		}
	}
}

// autoCreate waits for the new topic's leader, so that the client's next request finds it. The answer
// is LEADER_NOT_AVAILABLE, as from Kafka with ZooKeeper. Kafka 4 calls the topic unknown, which
// KafkaJS and kafka-go's groups take as final. An eager node describes the topic instead, because clients
// pause for up to a second after an error.
func (x *exchange) autoCreate(out *kmsg.MetadataResponseTopic, partitions int32) {
	x.change(&api.CreateTopicRequest{Name: *out.Topic, Spare: true, Partitions: partitions}, func(r *api.Response) {
		if e := r.GetError(); e != nil && e.GetCode() != api.Code_TOPIC_ALREADY_EXISTS {
			out.ErrorCode = errorCodeOr(e, codeLeaderNotAvailable)
			return
		}
		x.watch([]string{*out.Topic}, x.conn.now+autoCreateWait, (*view).isLed, func(v *view) {
			out.ErrorCode = codeLeaderNotAvailable
			if t, e := v.topic(*out.Topic); e == nil && x.conn.cfg.Eager {
				*out = x.describeTopic(v, t)
			}
		})
	})
}

func (x *exchange) describeTopic(v *view, t *api.TopicInfo) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.TopicID, out.IsInternal = new(topicName(t.GetName())), x.topicUUID(t.GetId()), t.GetName() == api.GroupsTopic
	for _, p := range t.GetPartitions() {
		out.Partitions = append(out.Partitions, describePartition(v, p))
	}
	return out
}

// describePartition gives raft's term as the leader epoch. The in-sync replicas are the voters that
// are up and have caught up.
func describePartition(v *view, p *api.PartitionInfo) kmsg.MetadataResponseTopicPartition {
	out := kmsg.MetadataResponseTopicPartition{Partition: p.GetPartition(), Leader: v.brokerID(p.GetLeader()), LeaderEpoch: int32(p.GetLeaderTerm())}
	if !v.isUp(p.GetLeader()) {
		out.Leader, out.ErrorCode = -1, codeLeaderNotAvailable
	}
	if p.GetLeader() == 0 && v.GetCutOff() {
		// Clients ignore an answer with an older epoch than they know, and would return to their old leader.
		out.LeaderEpoch = -1
	}
	for _, r := range v.listed(p) {
		node := v.brokerID(r.GetNode())
		if slices.Contains(out.Replicas, node) {
			continue // a replica that is being renewed is listed twice
		}
		out.Replicas = append(out.Replicas, node)
		switch {
		case !v.isUp(r.GetNode()):
			out.OfflineReplicas = append(out.OfflineReplicas, node)
		case !r.GetAdding() && !r.GetBehind():
			out.ISR = append(out.ISR, node)
		}
	}
	return out
}
