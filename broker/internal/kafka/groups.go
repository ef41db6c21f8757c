package kafka

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// groupsRef names the topic of the groups in every request to a coordinator.
var groupsRef = &api.TopicRef{Name: api.GroupsTopic}

type groupRequest interface {
	api.RequestBody
	GetGroup() string
}

// askGroup sends a request to the node, which should be the group's coordinator. The callback also
// gets the answer's error code. Nothing is retried, because the client has to find the next
// coordinator itself.
func (x *exchange) askGroup(q groupRequest, done func(r *api.Response, code int16)) {
	if n := len(q.GetGroup()); n == 0 || n > consumergroup.MaxName {
		done(&api.Response{Error: api.Errorf(api.Code_INVALID_REQUEST, "a group id has 1 to %d bytes, not %d", consumergroup.MaxName, n)}, codeInvalidGroupID)
		return
	}
	x.ask(q, func(r *api.Response) { done(r, groupCode(r.GetError())) })
}

// groupCode translates the error of a request about a group.
func groupCode(e *api.Error) int16 {
	switch code := e.GetCode(); {
	case code == api.Code_NOT_LEADER, code == api.Code_LEADERSHIP_LOST, code == api.Code_SHUTTING_DOWN:
		return codeNotCoordinator
	case code == api.Code_UNKNOWN_TOPIC_OR_PARTITION:
		// The topic of the groups does not exist yet, or another was deleted a moment ago.
		return codeNotCoordinator
	case code == api.Code_COORDINATOR_UNAVAILABLE:
		return codeCoordinatorLoadInProgress // the client repeats the request on the same connection
	case code.Retriable():
		return codeCoordinatorNotAvailable
	}
	return errorCode(e)
}

// groupMessage returns the message of an error, unless the client only has to ask another node.
func groupMessage(e *api.Error) *string {
	if groupCode(e) == codeNotCoordinator {
		return nil
	}
	return errorMessage(e)
}

// shards looks up the coordinators: the node that leads each shard, or nil. It waits for some seconds
// until they are enough for the caller, unless the node is cut off. The first lookup in a cluster creates
// the shards.
func (x *exchange) shards(enough func(leaders []*api.NodeInfo) bool, done func(v *view, leaders []*api.NodeInfo)) {
	deadline := x.conn.now + retryTime
	pause := maxPause / 2
	if x.conn.cfg.Eager {
		pause = minPause
	}
	var attempt func()
	attempt = func() {
		x.topics([]string{offsetsTopic}, func(v *view) {
			if leaders := shardLeaders(v); len(leaders) > 0 && enough(leaders) || v.GetCutOff() || x.conn.now >= deadline {
				done(v, leaders)
				return
			}
			x.after(pause, attempt)
			pause = min(2*pause, maxPause/2)
		})
	}
	attempt()
}

func allLed(leaders []*api.NodeInfo) bool { return len(leaders) > 0 && !slices.Contains(leaders, nil) }

// listShards asks each shard that this node leads for a list. A client asks every node. While a shard
// has no leader, code is set, because the sum of the lists would silently lack that shard.
func (x *exchange) listShards(request func(shard int32) api.RequestBody, code *int16, add func(*api.Response)) {
	x.shards(allLed, func(v *view, leaders []*api.NodeInfo) {
		if !allLed(leaders) {
			if *code = codeCoordinatorNotAvailable; v.GetCutOff() {
				x.inVain()
			}
		}
		for shard := range int32(len(leaders)) {
			x.ask(request(shard), func(r *api.Response) {
				add(r)
				if e := r.GetError(); e != nil && e.GetLeaderId() == 0 {
					*code = errorCodeOr(e, codeCoordinatorNotAvailable)
				}
			})
		}
	})
}

func shardLeaders(v *view) (leaders []*api.NodeInfo) {
	up := make(map[uint64]*api.NodeInfo)
	for _, node := range v.GetNodes() {
		if v.isUp(node.GetId()) {
			up[node.GetId()] = node
		}
	}
	for _, p := range v.byName[offsetsTopic].GetPartitions() {
		leaders = append(leaders, up[p.GetLeader()])
	}
	return leaders
}

// withAllowedTopics prepares a request to a coordinator. The callback gets a view in which the
// topics fail that the client may not use for the operation. Its topics list no partitions, or the commits
// to a large topic would wait for each other's memory, and so for each other's fsync.
func (x *exchange) withAllowedTopics(operation api.Acl_Operation, names []string, done func(*view)) {
	x.countsPartitions = true
	x.topics(names, func(v *view) {
		for _, name := range distinct(names) {
			x.retry(&api.AuthorizeRequest{Resource: api.Acl_TOPIC, Names: []string{topicRef(name).Name}, Operation: operation}, func(r *api.Response) {
				if r.GetError() != nil {
					v.byName[name], v.failed[name] = nil, r.GetError()
				}
			})
		}
		x.then(func() { done(v) })
	})
}

// groupPartition returns a partition as coordinators name it, or an error code.
func (v *view) groupPartition(topic string, number int32) (*api.GroupPartition, int16) {
	switch t, e := v.topic(topic); {
	case e.GetCode().Retriable() || e.GetCode() == api.Code_TOPIC_AUTHORIZATION_FAILED:
		return nil, groupCode(e)
	case number >= 0 && int(number) < v.partitions[t.GetId()]:
		return &api.GroupPartition{TopicId: t.GetId(), Topic: t.GetName(), Partition: number}, codeNone
	}
	return nil, codeUnknownTopicOrPartition
}

// assignedTopics sorts a list of partitions, and gathers them by topic.
func (x *exchange) assignedTopics(list []*api.GroupPartition) (topics []kmsg.AssignmentTopicPartition) {
	slices.SortStableFunc(list, func(a, b *api.GroupPartition) int {
		return cmp.Or(cmp.Compare(a.GetTopicId(), b.GetTopicId()), cmp.Compare(a.GetPartition(), b.GetPartition()))
	})
	for i, p := range list {
		if i == 0 || p.GetTopicId() != list[i-1].GetTopicId() {
			topics = append(topics, kmsg.AssignmentTopicPartition{TopicID: x.topicUUID(p.GetTopicId()), Topic: topicName(p.GetTopic())})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.GetPartition())
	}
	return topics
}

func groupMember(id string, instance *string, generation int32) *api.KafkaMember {
	return &api.KafkaMember{Id: id, Instance: emptyIfNull(instance), Generation: generation}
}

// groupClient describes the client to its group. Kafka writes a slash before the address.
func (x *exchange) groupClient(rack *string) *api.KafkaClient {
	return &api.KafkaClient{Id: clipName(x.clientID), Host: clipName("/" + x.conn.cfg.Host), Rack: clipName(emptyIfNull(rack))}
}

func clipName(s string) string {
	return strings.ToValidUTF8(s[:min(len(s), consumergroup.MaxName)], "")
}

func emptyIfNull(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func nullIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
