package kafkaclient

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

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
	target []place
	// reported are the partitions of the last heartbeat that was answered.
	reported []place
	// byPattern: the member subscribes by a regular expression.
	byPattern bool
}

// The epochs by which a member leaves. With awayEpoch, a static one keeps its partitions.
const leaveEpoch, awayEpoch = -1, -2

func newAssigned(m *membership) *assigned {
	a := &assigned{membership: m, byPattern: m.varies(1, 3)}
	if m.floors[kmsg.OffsetCommit] = 9; a.byPattern {
		m.floors[kmsg.ConsumerGroupHeartbeat] = 1
	}
	if len(m.topics) > 1 {
		m.floors[kmsg.Metadata] = 10 // for the ids of topics
	}
	return a
}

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
func (m *assigned) request(owned []place) *kmsg.ConsumerGroupHeartbeatRequest {
	q := &kmsg.ConsumerGroupHeartbeatRequest{
		Group: m.coordinator.name, MemberID: m.id, MemberEpoch: m.generation, InstanceID: m.instance, RebalanceTimeoutMillis: -1,
	}
	if m.target == nil {
		q.RebalanceTimeoutMillis = int32(m.rebalanceTimeout / env.Millisecond)
		subscribe(q, m.topics, m.byPattern)
	}
	if m.target == nil || !slices.Equal(owned, m.reported) {
		q.Topics = m.ownedTopics(owned)
	}
	return q
}

func subscribe(q *kmsg.ConsumerGroupHeartbeatRequest, topics []string, byPattern bool) {
	if q.SubscribedTopicNames = topics; byPattern {
		q.SubscribedTopicNames, q.SubscribedTopicRegex = []string{}, new(strings.Join(mapped(topics, regexp.QuoteMeta), "|"))
	}
}

func (r *router) ownedTopics(owned []place) []kmsg.ConsumerGroupHeartbeatRequestTopic {
	return nest(owned, func(name string, list []int32) kmsg.ConsumerGroupHeartbeatRequestTopic {
		return kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: r.topicIDs[name], Partitions: list}
	}, justNumber)
}

func (m *assigned) answered(a *kmsg.ConsumerGroupHeartbeatResponse, renew, done func()) {
	renew()
	if m.generation = a.MemberEpoch; a.Assignment == nil {
		m.owner.adopt(m.target, done)
		return
	}
	m.resolve(a.Assignment, func(target []place) {
		m.target = target
		m.note("is assigned the partitions %v in epoch %d", m.target, m.generation)
		m.owner.adopt(m.target, done)
	})
}

// fences: an older epoch may still commit a partition that the member has owned ever since (KIP-1251).
func (m *assigned) fences(old *kmsg.OffsetCommitRequest, passedOn bool) bool {
	return old.Generation < m.generation && passedOn
}

func (m *assigned) leave(restarts bool, done func()) {
	m.target = nil
	q := &kmsg.ConsumerGroupHeartbeatRequest{Group: m.coordinator.name, MemberID: m.id, MemberEpoch: leaveEpoch, RebalanceTimeoutMillis: -1}
	if restarts {
		q.MemberEpoch, q.InstanceID = awayEpoch, m.instance
	}
	codeOf := func(a *kmsg.ConsumerGroupHeartbeatResponse) int16 { return a.ErrorCode }
	askCoordinator(&m.coordinator, q, codeOf, func(_ *kmsg.ConsumerGroupHeartbeatResponse, e code) {
		if e != none {
			m.expelled(kmsg.ConsumerGroupHeartbeat, e)
		}
		done()
	})
}
