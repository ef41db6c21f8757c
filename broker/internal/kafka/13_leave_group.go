package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// leaveGroup removes the sender from its group, or from version 3 on any members.
func leaveGroup(x *exchange, q *kmsg.LeaveGroupRequest, out *kmsg.LeaveGroupResponse) {
	if q.Version < 3 {
		q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: q.MemberID}}
	}
	remove := &api.RemoveMembersRequest{Shard: groupsRef, Group: q.Group}
	for _, m := range q.Members {
		remove.Members = append(remove.Members, groupMember(m.MemberID, m.InstanceID, 0))
	}
	x.askGroup(remove, func(r *api.Response, code int16) {
		for i, result := range r.GetRemoveMembers().GetCodes() {
			m := q.Members[i]
			out.Members = append(out.Members, kmsg.LeaveGroupResponseMember{MemberID: m.MemberID, InstanceID: m.InstanceID, ErrorCode: codes[result]})
		}
		if out.ErrorCode = code; q.Version < 3 && len(out.Members) > 0 {
			out.ErrorCode = out.Members[0].ErrorCode
		}
	})
}
