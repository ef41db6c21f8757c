package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// syncGroup returns a member's assignment, once the leader's own sync has brought all of them.
func syncGroup(x *exchange, q *kmsg.SyncGroupRequest, out *kmsg.SyncGroupResponse) {
	if q.Version >= 5 && (q.ProtocolType == nil || q.Protocol == nil) {
		out.ErrorCode = codeInconsistentGroupProtocol
		return
	}
	request := &api.ClassicSyncRequest{
		Shard: groupsRef, Group: q.Group, Member: groupMember(q.MemberID, q.InstanceID, q.Generation),
		ProtocolType: emptyIfNull(q.ProtocolType), Protocol: emptyIfNull(q.Protocol),
	}
	for _, a := range q.GroupAssignment {
		request.Assignments = append(request.Assignments, &api.NamedBytes{Name: a.MemberID, Data: a.MemberAssignment})
	}
	x.askGroup(request, func(r *api.Response, code int16) {
		out.ErrorCode = code
		if synced := r.GetClassicSync(); synced != nil {
			out.ProtocolType, out.Protocol, out.MemberAssignment = &synced.ProtocolType, &synced.Protocol, synced.Assignment
		}
	})
}
