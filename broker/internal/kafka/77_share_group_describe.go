package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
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
		x.askGroup(&api.DescribeGroupRequest{Shard: groupsRef, Group: name, WithoutOffsets: true}, func(r *api.Response, code int16) {
			switch d := r.GetDescribeGroup(); {
			case d == nil:
				g.ErrorCode, g.ErrorMessage = code, groupMessage(r.GetError())
			case !d.Mode.GetShare():
				g.ErrorCode, g.ErrorMessage = codeGroupIDNotFound, new(fmt.Sprintf("group %q is a %s group", name, groupType(d.Mode)))
			case slices.ContainsFunc(d.Members, access.HasHiddenPartitions):
				g.ErrorCode = codeTopicAuthorizationFailed
			default:
				epoch := consumergroup.Generation(d.Generation).Kafka()
				g.GroupState, g.GroupEpoch, g.AssignmentEpoch = d.Mode.State, epoch, epoch
				g.Assignor, g.Members = "simple", mapped(d.Members, x.describeShareMember)
			}
			if q.IncludeAuthorizedOperations && g.ErrorCode == codeNone {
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
