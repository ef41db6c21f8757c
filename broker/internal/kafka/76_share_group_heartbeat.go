package kafka

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// shareGroupHeartbeat is the one request by which a member of a share group joins, subscribes, learns its
// assignment, and leaves.
func shareGroupHeartbeat(x *exchange, q *kmsg.ShareGroupHeartbeatRequest, out *kmsg.ShareGroupHeartbeatResponse) {
	if why := checkShareBeat(q); why != "" {
		out.ErrorCode, out.ErrorMessage = codeInvalidRequest, &why
		return
	}
	x.askGroup(&api.ConsumerBeatRequest{
		Shard: groupsRef, Group: q.GroupID, Share: true, Member: groupMember(q.MemberID, nil, q.MemberEpoch),
		Client: x.groupClient(q.RackID), Names: subscribedNames(q.SubscribedTopicNames),
	}, func(r *api.Response, code int16) {
		told := r.GetConsumerBeat()
		if told == nil {
			out.ErrorCode, out.ErrorMessage = beatCode(code), groupMessage(r.GetError())
			return
		}
		if out.MemberID, out.MemberEpoch = &q.MemberID, told.Epoch; told.Epoch < 0 {
			return
		}
		if out.HeartbeatIntervalMillis = told.HeartbeatMs; q.SubscribedTopicNames == nil && told.Epoch == q.MemberEpoch {
			return
		}
		out.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range x.assignedTopics(told.Keeps) {
			topic := kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.TopicID, Partitions: t.Partitions}
			out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions, topic)
		}
	})
}

func checkShareBeat(q *kmsg.ShareGroupHeartbeatRequest) (why string) {
	switch {
	case isBlank(&q.GroupID) || isBlank(&q.MemberID) || isBlank(q.RackID):
		return "the ids of the group, the member and its rack must not be empty"
	case len(q.MemberID) > maxShareMemberBytes:
		return "a member id has at most 36 bytes"
	case q.MemberEpoch == consumergroup.JoinEpoch && len(q.SubscribedTopicNames) == 0:
		return "a member joins with a list of topics"
	case q.MemberEpoch < consumergroup.LeaveEpoch:
		return "a member's epoch is at least -1"
	}
	return ""
}

func isBlank(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
