package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// listPartitionReassignments lists the partitions whose replicas are changing, whoever began that.
func listPartitionReassignments(x *exchange, q *kmsg.ListPartitionReassignmentsRequest, out *kmsg.ListPartitionReassignmentsResponse) {
	x.checkCluster(api.Acl_DESCRIBE, func(denied *api.Error) {
		if out.ErrorCode, out.ErrorMessage = errorCode(denied), errorMessage(denied); denied == nil {
			x.latest(nil, func(v *view) { out.Topics = reassignments(q, v) })
		}
	})
}

func reassignments(q *kmsg.ListPartitionReassignmentsRequest, v *view) (out []kmsg.ListPartitionReassignmentsResponseTopic) {
	named := selection(q.Topics)
	for _, t := range v.Topics {
		topic := kmsg.ListPartitionReassignmentsResponseTopic{Topic: topicName(t.Name)}
		for _, p := range t.Partitions {
			if one := reassignmentOf(v, p); len(one.AddingReplicas)+len(one.RemovingReplicas) > 0 && named(t, p) {
				topic.Partitions = append(topic.Partitions, one)
			}
		}
		if len(topic.Partitions) > 0 {
			out = append(out, topic)
		}
	}
	return out
}

func reassignmentOf(v *view, p *api.PartitionInfo) kmsg.ListPartitionReassignmentsResponseTopicPartition {
	out := kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: p.Partition}
	for _, r := range v.listed(p) {
		out.Replicas = append(out.Replicas, v.brokerID(r.Node))
		if r.Removing {
			out.RemovingReplicas = append(out.RemovingReplicas, v.brokerID(r.Node))
		} else if r.Adding {
			out.AddingReplicas = append(out.AddingReplicas, v.brokerID(r.Node))
		}
	}
	return out
}
