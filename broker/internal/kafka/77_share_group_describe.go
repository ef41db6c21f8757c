package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// shareGroupDescribe describes a share group to a client that may describe all its assigned topics.
func shareGroupDescribe(x *exchange, q *kmsg.ShareGroupDescribeRequest, out *kmsg.ShareGroupDescribeResponse) {
	names := distinct(q.GroupIDs)
	out.Groups = defaults[kmsg.ShareGroupDescribeResponseGroup](len(names))
	for i, name := range names {
		g := &out.Groups[i]
		g.GroupID = name
		refuse := func(code int16, message *string) { g.ErrorCode, g.ErrorMessage = code, message }
		x.describeAssigned(name, "share", refuse, func(d *api.DescribeGroupResponse) {
			epoch := consumergroup.Generation(d.Generation).Kafka()
			g.GroupState, g.GroupEpoch, g.AssignmentEpoch = d.Mode.GetState(), epoch, epoch
			g.Assignor, g.Members = "simple", mapped(d.Members, x.describeShareMember)
			if q.IncludeAuthorizedOperations {
				x.fillOperations(api.Acl_GROUP, name, &g.AuthorizedOperations)
			}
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
