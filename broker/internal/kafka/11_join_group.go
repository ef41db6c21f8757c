package kafka

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// joinGroup joins a classic group. The answer waits until the next generation begins.
func joinGroup(x *exchange, q *kmsg.JoinGroupRequest, out *kmsg.JoinGroupResponse) {
	join := x.classicJoin(q)
	x.askGroup(join, func(r *api.Response, code int16) {
		out.ErrorCode, out.Generation, out.MemberID = code, -1, q.MemberID
		if code == codeNone || code == codeMemberIDRequired {
			out.MemberID = join.Member.Id
		}
		joined := r.GetClassicJoin()
		if joined == nil {
			return
		}
		out.Generation, out.ProtocolType, out.Protocol, out.LeaderID = joined.Generation, &q.ProtocolType, &joined.Protocol, joined.Leader
		if out.SkipAssignment = joined.FormerLeader != ""; out.SkipAssignment && q.Version < 9 {
			out.LeaderID = joined.FormerLeader // the only way to keep an older client from assigning
			return
		}
		for _, m := range joined.Members {
			out.Members = append(out.Members, kmsg.JoinGroupResponseMember{
				MemberID: m.Member.GetId(), InstanceID: nullIfEmpty(m.Member.GetInstance()), ProtocolMetadata: m.Metadata,
			})
		}
	})
}

// classicJoin translates a join, and gives a new member its id.
func (x *exchange) classicJoin(q *kmsg.JoinGroupRequest) *api.ClassicJoinRequest {
	who := groupMember(q.MemberID, q.InstanceID, 0)
	join := &api.ClassicJoinRequest{
		Shard: groupsRef, Group: q.Group, Member: who, Client: x.groupClient(nil), ProtocolType: q.ProtocolType,
		SessionMs: q.SessionTimeoutMillis, RebalanceMs: cmp.Or(max(0, q.RebalanceTimeoutMillis), q.SessionTimeoutMillis),
	}
	for _, p := range q.Protocols {
		join.Protocols = append(join.Protocols, &api.NamedBytes{Name: p.Name, Data: p.Metadata})
	}
	if who.Id == "" {
		t := x.token()
		who.Id = fmt.Sprintf("%s-%x-%x-%x-%x-%x", clipName(cmp.Or(who.Instance, x.clientID)), t[:4], t[4:6], t[6:8], t[8:10], t[10:])
		if join.Admission = api.ClassicJoinRequest_NEW; q.Version >= 4 && who.Instance == "" {
			join.Admission = api.ClassicJoinRequest_RESERVE
		}
	}
	return join
}
