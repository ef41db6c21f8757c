package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// describeGroups describes classic groups. As in Kafka, any other group is called dead.
func describeGroups(x *exchange, q *kmsg.DescribeGroupsRequest, out *kmsg.DescribeGroupsResponse) {
	names := distinct(q.Groups)
	out.Groups = defaults[kmsg.DescribeGroupsResponseGroup](len(names))
	for i, name := range names {
		g := &out.Groups[i]
		g.Group = name
		x.askGroup(&api.DescribeGroupRequest{Shard: groupsRef, Group: name, WithoutOffsets: true}, func(r *api.Response, code int16) {
			switch d := r.GetDescribeGroup(); {
			case d.GetMode().GetClassic():
				describeClassic(d, g)
			case code == codeNone, code == codeGroupIDNotFound, code == codeInvalidGroupID:
				g.State = "Dead"
			default:
				g.ErrorCode = code
			}
			if q.IncludeAuthorizedOperations && g.ErrorCode == codeNone {
				x.fillOperations(api.Acl_GROUP, name, &g.AuthorizedOperations)
			}
		})
	}
}

// describeClassic names the protocol only in a stable group, as Kafka does.
func describeClassic(d *api.DescribeGroupResponse, out *kmsg.DescribeGroupsResponseGroup) {
	out.State, out.ProtocolType = d.Mode.State, d.Mode.ProtocolType
	for _, m := range d.Members {
		k := m.GetKafka()
		member := kmsg.DescribeGroupsResponseGroupMember{
			MemberID: k.GetMember().GetId(), InstanceID: nullIfEmpty(m.Instance), ClientID: k.GetClient().GetId(), ClientHost: k.GetClient().GetHost(),
			MemberAssignment: k.GetAssignment(),
		}
		if out.State == "Stable" {
			out.Protocol, member.ProtocolMetadata = d.Mode.Protocol, k.GetMetadata()
		}
		out.Members = append(out.Members, member)
	}
}
