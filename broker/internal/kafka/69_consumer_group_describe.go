package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// consumerGroupDescribe describes groups whose coordinator assigns, those of our own clients too.
func consumerGroupDescribe(x *exchange, q *kmsg.ConsumerGroupDescribeRequest, out *kmsg.ConsumerGroupDescribeResponse) {
	names := distinct(q.Groups)
	out.Groups = defaults[kmsg.ConsumerGroupDescribeResponseGroup](len(names))
	for i, name := range names {
		g := &out.Groups[i]
		g.Group = name
		fields := assignedFields{
			code: &g.ErrorCode, message: &g.ErrorMessage, state: &g.State,
			epoch: &g.Epoch, assignmentEpoch: &g.AssignmentEpoch, operations: &g.AuthorizedOperations,
		}
		x.describeAssigned(name, "consumer", q.IncludeAuthorizedOperations, fields, func(d *api.DescribeGroupResponse) {
			g.AssignorName = assignorNames[d.Assignor]
			g.Members = mapped(d.Members, x.describeConsumer)
		})
	}
}

// assignedFields points to the fields that the descriptions of a consumer group and of a share group both have.
type assignedFields struct {
	code                               *int16
	message                            **string
	state                              *string
	epoch, assignmentEpoch, operations *int32
}

// describeAssigned fills in the common fields of a group's description. It calls fillRest if the group has the
// wanted type, and the client may describe all its assigned topics.
func (x *exchange) describeAssigned(
	name, wantedType string, withOperations bool, out assignedFields, fillRest func(*api.DescribeGroupResponse),
) {
	x.askGroup(&api.DescribeGroupRequest{Shard: groupsRef, Group: name, WithoutOffsets: true}, func(r *api.Response, code int16) {
		switch d := r.GetDescribeGroup(); {
		case d == nil:
			*out.code = code
			*out.message = groupMessage(r.GetError())
		case groupType(d.Mode) != wantedType:
			*out.code = codeGroupIDNotFound
			*out.message = new(fmt.Sprintf("group %q is a %s group", name, groupType(d.Mode)))
		case slices.ContainsFunc(d.Members, access.HasHiddenPartitions):
			*out.code = codeTopicAuthorizationFailed
			x.reportDenied(api.Acl_DESCRIBE, "") // the answer does not say which topic it hides
		default:
			*out.state = d.Mode.GetState()
			*out.epoch = consumergroup.Generation(d.Generation).Kafka()
			*out.assignmentEpoch = *out.epoch
			fillRest(d)
			if withOperations {
				x.fillOperations(api.Acl_GROUP, name, out.operations)
			}
		}
	})
}

func (x *exchange) describeConsumer(m *api.GroupMember) kmsg.ConsumerGroupDescribeResponseGroupMember {
	const classicMember, consumerMember = 0, 1
	k := m.GetKafka()
	if k == nil {
		k = &api.KafkaMemberInfo{
			Member: groupMember(fmt.Sprint(m.Member), nil, consumergroup.Epoch(m.Epoch).Kafka()),
			Client: &api.KafkaClient{Id: "reprise", Host: m.Client}, Topics: m.Topics,
		}
	}
	assignment := func(list []*api.GroupPartition) kmsg.Assignment {
		isDeleted := func(t kmsg.AssignmentTopicPartition) bool { return t.Topic == "" }
		return kmsg.Assignment{TopicPartitions: slices.DeleteFunc(x.assignedTopics(list), isDeleted)}
	}
	out := kmsg.ConsumerGroupDescribeResponseGroupMember{
		MemberID: k.Member.GetId(), InstanceID: nullIfEmpty(m.Instance), MemberEpoch: k.Member.GetGeneration(), MemberType: consumerMember,
		ClientID: k.Client.GetId(), ClientHost: k.Client.GetHost(), RackID: nullIfEmpty(k.Client.GetRack()),
		SubscribedTopicRegex: &k.Pattern, Assignment: assignment(slices.Concat(m.Keeps, m.Gives)), TargetAssignment: assignment(m.Target),
	}
	if len(k.Metadata) > 0 {
		out.MemberType = classicMember
	}
	for _, name := range k.Topics {
		out.SubscribedTopics = append(out.SubscribedTopics, topicName(name))
	}
	return out
}
