package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// heartbeat renews the session of a classic group's member, and tells it of a rebalance.
func heartbeat(x *exchange, q *kmsg.HeartbeatRequest, out *kmsg.HeartbeatResponse) {
	beat := &api.ClassicBeatRequest{Shard: groupsRef, Group: q.Group, Member: groupMember(q.MemberID, q.InstanceID, q.Generation)}
	x.askGroup(beat, func(_ *api.Response, code int16) { out.ErrorCode = code })
}
