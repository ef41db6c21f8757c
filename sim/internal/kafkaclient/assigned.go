package kafkaclient

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
)

// assigned is the protocol of KIP-848, in which the coordinator assigns the partitions. The member's
// epoch takes the place of the generation.
//
// A client keeps its member id across crashes, because the session of an abandoned id would outlast
// the run.
type assigned struct {
	*membership
	// target is the last assignment. It is nil while the client has to send all fields.
	target []int32
	// reported are the partitions of the last heartbeat that was answered.
	reported []int32
	topicID  [16]byte
}

const leaveEpoch = -1

func (m *assigned) beat(done func()) {
	m.identify(string(m.Host.Name))
	m.coordinator.insist(kmsg.ConsumerGroupHeartbeat, func(c *conn, settle func(code) bool) {
		owned, renew := m.owner.partitions(), m.renewal()
		ask(c, m.request(owned), func(a *kmsg.ConsumerGroupHeartbeatResponse) {
			a = cmp.Or(a, &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: int16(networkException)})
			if a.ErrorCode == 0 {
				m.reported = owned
				m.answered(a, renew, done)
			} else if m.target = nil; settle(code(a.ErrorCode)) {
				m.expelled(kmsg.ConsumerGroupHeartbeat, code(a.ErrorCode))
				done()
			}
		})
	})
}

// request returns a heartbeat with the fields that the coordinator may not know yet.
func (m *assigned) request(owned []int32) *kmsg.ConsumerGroupHeartbeatRequest {
	q := &kmsg.ConsumerGroupHeartbeatRequest{
		Group: m.coordinator.name, MemberID: m.id, MemberEpoch: m.generation, InstanceID: m.instance, RebalanceTimeoutMillis: -1,
	}
	if m.target == nil {
		q.RebalanceTimeoutMillis, q.SubscribedTopicNames = int32(m.rebalanceTimeout/env.Millisecond), []string{m.topic}
	}
	switch {
	case m.target != nil && slices.Equal(owned, m.reported):
	case len(owned) == 0:
		q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	default:
		q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: m.topicID, Partitions: owned}}
	}
	return q
}

func (m *assigned) answered(a *kmsg.ConsumerGroupHeartbeatResponse, renew, done func()) {
	if m.generation = a.MemberEpoch; a.Assignment != nil {
		m.target = []int32{}
		for _, t := range a.Assignment.Topics {
			m.topicID, m.target = t.TopicID, append(m.target, t.Partitions...)
		}
		m.note("is assigned the partitions %v in epoch %d", m.target, m.generation)
	}
	renew()
	m.owner.adopt(m.target, done)
}

// fences: an older epoch may still commit a partition that the member has owned ever since (KIP-1251).
func (m *assigned) fences(old *kmsg.OffsetCommitRequest, passedOn bool) bool {
	return old.Generation < m.generation && passedOn
}

func (m *assigned) leave(done func()) {
	m.target = nil
	q := &kmsg.ConsumerGroupHeartbeatRequest{Group: m.coordinator.name, MemberID: m.id, MemberEpoch: leaveEpoch, RebalanceTimeoutMillis: -1}
	codeOf := func(a *kmsg.ConsumerGroupHeartbeatResponse) int16 { return a.ErrorCode }
	askCoordinator(&m.coordinator, q, codeOf, func(_ *kmsg.ConsumerGroupHeartbeatResponse, e code) {
		if e != none {
			m.expelled(kmsg.ConsumerGroupHeartbeat, e)
		}
		done()
	})
}
