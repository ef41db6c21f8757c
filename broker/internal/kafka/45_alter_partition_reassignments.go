package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// alterPartitionReassignments gives partitions new lists of replicas, or for null cancels that. The
// replicas move in the background.
func alterPartitionReassignments(x *exchange, q *kmsg.AlterPartitionAssignmentsRequest, out *kmsg.AlterPartitionAssignmentsResponse) {
	out.AllowReplicationFactorChange = q.AllowReplicationFactorChange
	x.checkCluster(api.Acl_ALTER, func(refusal *api.Error) {
		partitions := 0
		for _, t := range q.Topics {
			partitions += len(t.Partitions)
		}
		if partitions > maxResources {
			refusal = cmp.Or(refusal, errTooMany)
		}
		out.ErrorCode, out.ErrorMessage = errorCode(refusal), errorMessage(refusal)
		x.confirmed(nil, func(v *view, stale *api.Error) {
			for _, t := range q.Topics {
				out.Topics = append(out.Topics, x.reassign(v, &t, !q.AllowReplicationFactorChange, cmp.Or(refusal, stale)))
			}
		})
	})
}

func (x *exchange) reassign(v *view, t *kmsg.AlterPartitionAssignmentsRequestTopic, keepFactor bool, refusal *api.Error) kmsg.AlterPartitionAssignmentsResponseTopic {
	answers := defaults[kmsg.AlterPartitionAssignmentsResponseTopicPartition](len(t.Partitions))
	for i, p := range t.Partitions {
		q := &api.ReassignRequest{Topic: topicRef(t.Topic), Partition: p.Partition, KeepReplicationFactor: keepFactor}
		var unknown *api.Error
		if p.Replicas != nil {
			q.Target = assignmentOf(p.Replicas)
			unknown = brokerIDsOf(v.MetadataResponse).toNodes(q.Target)
			v.keepSpare(q)
		}
		x.changeUnless(cmp.Or(refusal, unknown), q, func(r *api.Response) {
			answers[i].Partition, answers[i].ErrorCode, answers[i].ErrorMessage = p.Partition, errorCode(r.Error), errorMessage(r.Error)
		})
	}
	return kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic, Partitions: answers}
}
