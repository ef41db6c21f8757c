package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// shareGroupDescribe describes a share group to a client that may describe all its assigned topics.
func shareGroupDescribe(x *exchange, q *kmsg.ShareGroupDescribeRequest, out *kmsg.ShareGroupDescribeResponse) {
	names := distinct(q.GroupIDs)
	out.Groups = defaults[kmsg.ShareGroupDescribeResponseGroup](len(names))
	for i, name := range names {
		g := &out.Groups[i]
		g.GroupID = name
		fields := assignedFields{
			code: &g.ErrorCode, message: &g.ErrorMessage, state: &g.GroupState,
			epoch: &g.GroupEpoch, assignmentEpoch: &g.AssignmentEpoch, operations: &g.AuthorizedOperations,
		}
		x.describeAssigned(name, "share", q.IncludeAuthorizedOperations, fields, func(d *api.DescribeGroupResponse) {
			g.Assignor = "simple"
			g.Members = mapped(d.Members, x.describeShareMember)
		})
	}
}

func (x *exchange) describeShareMember(m *api.GroupMember) kmsg.ShareGroupDescribeResponseGroupMember {
	c := x.describeConsumer(m)
	out := kmsg.ShareGroupDescribeResponseGroupMember{
		MemberID: c.MemberID, RackID: c.RackID, MemberEpoch: c.MemberEpoch, ClientID: c.ClientID, ClientHost: c.ClientHost,
		SubscribedTopicNames: c.SubscribedTopics,
	}
	for _, t := range c.Assignment.TopicPartitions {
		out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions, kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition(t))
	}
	return out
}
