package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// byDefault stands for a number of partitions or replicas that the cluster chooses.
const byDefault = -1

// createTopics answers when the new partitions have leaders, so that the client's first produce
// succeeds. A topic counts as created even if they take too long.
func createTopics(x *exchange, q *kmsg.CreateTopicsRequest, out *kmsg.CreateTopicsResponse) {
	x.withBrokerIDs(func(ids brokerIDs) { x.createEach(ids, q, out) })
}

func (x *exchange) createEach(ids brokerIDs, q *kmsg.CreateTopicsRequest, out *kmsg.CreateTopicsResponse) {
	topics, refusals := onceEach(q.Topics, func(t kmsg.CreateTopicsRequestTopic) string { return t.Topic })
	out.Topics = defaults[kmsg.CreateTopicsResponseTopic](len(topics))
	deadline := x.leaderDeadline(q.TimeoutMillis)
	var created []string
	for i, t := range topics {
		answer := &out.Topics[i]
		body, refusal := creationOf(&t)
		refusal = cmp.Or(refusal, ids.toNodes(body.Assignments...))
		body.ValidateOnly, body.Spare = q.ValidateOnly, true
		x.createUnless(cmp.Or(refusals[i], refusal), body, t.NumPartitions == byDefault && len(t.ReplicaAssignment) == 0, func(r *api.Response) {
			answer.Topic, answer.ErrorCode, answer.ErrorMessage = t.Topic, errorCode(r.Error), errorMessage(r.Error)
			switch got := r.GetCreateTopic(); {
			case got == nil:
				answer.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
			case q.ValidateOnly:
				x.describeCreated(answer, int(body.Partitions), int(got.ReplicationFactor), meta.AllConfigs(got.Configs, int(got.ReplicationFactor)))
			default:
				answer.TopicID, created = x.topicUUID(got.Id), append(created, t.Topic)
			}
		})
	}
	x.then(func() {
		x.watch(created, deadline, (*view).isLed, func(v *view) {
			for i := range out.Topics {
				answer := &out.Topics[i]
				answer.ConfigErrorCode = cmp.Or(answer.ConfigErrorCode, errorCode(v.failed[answer.Topic]))
				if t := v.byName[answer.Topic]; t != nil {
					x.describeCreated(answer, len(t.Partitions), len(v.listed(t.Partitions[0])), topicConfigs(t))
				}
			}
		})
	})
}

// createUnless is changeUnless for a topic that may leave its number of partitions to the cluster's settings.
func (x *exchange) createUnless(refusal *api.Error, q *api.CreateTopicRequest, defaultPartitions bool, done func(*api.Response)) {
	if refusal != nil || !defaultPartitions {
		x.changeUnless(refusal, q, done)
		return
	}
	x.retry(&api.MetadataRequest{OnlyNamed: true, Linearizable: true}, func(r *api.Response) {
		partitions, _ := meta.DefaultPartitions.In(r.GetMetadata().GetSettings())
		q.Partitions = int32(partitions)
		x.changeUnless(r.GetError(), q, done)
	})
}

// creationOf translates a topic of the request, and checks what only Kafka's form can get wrong.
func creationOf(t *kmsg.CreateTopicsRequestTopic) (*api.CreateTopicRequest, *api.Error) {
	q := &api.CreateTopicRequest{Name: topicRef(t.Topic).Name, Partitions: t.NumPartitions, ReplicationFactor: int32(max(t.ReplicationFactor, 0))}
	switch assigned := len(t.ReplicaAssignment); {
	case assigned > 0 && (t.NumPartitions != byDefault || t.ReplicationFactor != byDefault):
		return q, invalidRequest("with an assignment of replicas, the numbers of partitions and replicas must be -1")
	case t.ReplicationFactor < 1 && t.ReplicationFactor != byDefault:
		return q, api.Errorf(api.Code_INVALID_REPLICATION_FACTOR, "a partition has at least 1 replica, not %d; -1 takes the default", t.ReplicationFactor)
	case t.NumPartitions == byDefault:
		q.Partitions, q.Assignments = int32(max(assigned, 1)), make([]*api.Assignment, assigned)
	}
	for _, a := range t.ReplicaAssignment {
		if a.Partition < 0 || a.Partition >= q.Partitions || q.Assignments[a.Partition] != nil {
			return q, api.Errorf(api.Code_INVALID_REPLICA_ASSIGNMENT, "assign each of the partitions 0 to %d once", q.Partitions-1)
		}
		q.Assignments[a.Partition] = assignmentOf(a.Replicas)
	}
	for _, c := range t.Configs {
		if c.Value == nil {
			return q, nullConfig(api.Code_INVALID_CONFIG, c.Name)
		}
		q.Configs = append(q.Configs, configOf(c.Name, *c.Value))
	}
	return q, nil
}

// describeCreated adds what the topic has, if the client may see its configs.
func (x *exchange) describeCreated(out *kmsg.CreateTopicsResponseTopic, partitions, replicas int, configs []meta.ConfigInfo) {
	x.checkConfigAccess(api.Acl_DESCRIBE_CONFIGS, configResource{kmsg.ConfigResourceTypeTopic, out.Topic}, func(denied *api.Error) {
		if out.ConfigErrorCode = errorCode(denied); denied != nil {
			return
		}
		out.NumPartitions, out.ReplicationFactor = int32(partitions), int16(replicas)
		for _, c := range configs {
			out.Configs = append(out.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: c.Name, Value: new(c.Value), Source: int8(sourceOf(c))})
		}
	})
}
