package kafkaclient

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// classic is the protocol of JoinGroup, SyncGroup and Heartbeat, in which a member assigns the
// partitions.
type classic struct {
	*membership
	cooperative bool
	// joins counts the joins. It is part of the subscription, so that each of them starts a rebalance.
	joins uint64
	// covered is how many partitions the last assignment gave out. While the topics have more, members join
	// again: one has grown, or partitions are on their way between cooperative members.
	covered int32
}

const consumerProtocol = "consumer"

// leaderVersion is the version of a leader's assignments. It adds classic.covered at their end, because
// user data would keep the group from changing to KIP-848.
const leaderVersion = 100

func (m *classic) beat(done func()) {
	if m.generation == 0 || m.covered != int32(len(m.all())) {
		m.rejoin(done)
		return
	}
	q, renew := &kmsg.HeartbeatRequest{Group: m.coordinator.name, Generation: m.generation, MemberID: m.id, InstanceID: m.instance}, m.renewal()
	askCoordinator(&m.coordinator, q, func(a *kmsg.HeartbeatResponse) int16 { return a.ErrorCode }, func(_ *kmsg.HeartbeatResponse, e code) {
		if m.succeeded(kmsg.Heartbeat, e, done) {
			renew()
			done()
		}
	})
}

// succeeded reports whether an answer has no error. If it has one, succeeded handles it, and calls done.
func (m *classic) succeeded(key kmsg.Key, e code, done func()) bool {
	switch e {
	case none:
	case rebalanceInProgress:
		m.rejoin(done)
	default:
		m.expelled(key, e)
		done()
	}
	return e == none
}

func (m *classic) rejoin(done func()) {
	if m.joins++; m.cooperative {
		m.join(done)
		return
	}
	m.owner.revoke(nil, func() { m.join(done) })
}

func (m *classic) join(done func()) {
	subscription := kmsg.ConsumerMemberMetadata{
		Version: 1, Topics: m.topics, UserData: binary.AppendUvarint(nil, m.joins),
		OwnedPartitions: nest(m.owner.partitions(), func(name string, list []int32) kmsg.ConsumerMemberMetadataOwnedPartition {
			return kmsg.ConsumerMemberMetadataOwnedPartition{Topic: name, Partitions: list}
		}, justNumber),
	}
	q := &kmsg.JoinGroupRequest{
		Group: m.coordinator.name, MemberID: m.id, InstanceID: m.instance, ProtocolType: consumerProtocol,
		SessionTimeoutMillis: int32(session / env.Millisecond), RebalanceTimeoutMillis: int32(m.rebalanceTimeout / env.Millisecond),
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "simulated", Metadata: subscription.AppendTo(nil)}},
	}
	askCoordinator(&m.coordinator, q, func(a *kmsg.JoinGroupResponse) int16 { return a.ErrorCode }, func(a *kmsg.JoinGroupResponse, e code) {
		if e == memberIDRequired {
			m.identify(a.MemberID)
			m.join(done)
		} else if m.succeeded(kmsg.JoinGroup, e, done) {
			m.sync(a, done)
		}
	})
}

func (m *classic) sync(joined *kmsg.JoinGroupResponse, done func()) {
	if m.mayHaveMissedGeneration(joined) {
		m.owner.lose() // in the generations that the member has missed, others may have had its partitions
	}
	m.identify(joined.MemberID)
	m.generation = joined.Generation
	m.note("joins generation %d as %s, and its leader is %s", m.generation, m.id, joined.LeaderID)
	q := &kmsg.SyncGroupRequest{
		Group: m.coordinator.name, Generation: m.generation, MemberID: m.id, InstanceID: m.instance,
		ProtocolType: kmsg.StringPtr(consumerProtocol), Protocol: joined.Protocol,
	}
	if joined.LeaderID == m.id && !joined.SkipAssignment {
		q.GroupAssignment = m.assign(joined.Members)
	}
	renew := m.renewal()
	askCoordinator(&m.coordinator, q, func(a *kmsg.SyncGroupResponse) int16 { return a.ErrorCode }, func(a *kmsg.SyncGroupResponse, e code) {
		if !m.succeeded(kmsg.SyncGroup, e, done) {
			return
		}
		var own kmsg.ConsumerMemberAssignment
		if own.ReadFrom(a.MemberAssignment) != nil || own.Version != leaderVersion && !m.migrates {
			m.fail(WrongAnswer, oracle.About(oracle.KafkaGroup, oracle.Consumers), "in generation %d it gets the assignment %q, which no leader has sent", m.generation, a.MemberAssignment)
			return
		}
		renew()
		if m.covered = int32(len(m.all())); own.Version == leaderVersion {
			m.covered = int32(binary.BigEndian.Uint32(a.MemberAssignment[len(a.MemberAssignment)-4:]))
		}
		var share []place
		for _, t := range own.Topics {
			share = append(share, placesOf(t.Topic, t.Partitions)...)
		}
		m.owner.adopt(share, done)
	})
}

// mayHaveMissedGeneration reports whether a generation may have begun without the member since its last one.
//
// In a classic group each join begins a generation, so the numbers tell. A guest of a group that uses KIP-848
// has no leader, and is told the present generation, which may be the very one that it has missed. So a guest
// goes by its timeouts.
func (m *classic) mayHaveMissedGeneration(joined *kmsg.JoinGroupResponse) bool {
	if joined.Generation != m.generation+1 {
		return joined.Generation > m.generation
	}
	isGuest := joined.LeaderID == ""
	return isGuest && len(m.owner.partitions()) > 0 && mayHaveExpired(m.Run, m.safeUntil)
}

// assign deals the partitions out in turn. Among eager members they move in each generation. A partition
// that another member still claims goes to nobody, until that member has given it up and joins again.
func (m *classic) assign(members []kmsg.JoinGroupResponseMember) (all []kmsg.SyncGroupRequestGroupAssignment) {
	slices.SortFunc(members, func(a, b kmsg.JoinGroupResponseMember) int { return cmp.Compare(a.MemberID, b.MemberID) })
	shift, claims := int(m.generation), m.claims(members)
	if m.cooperative {
		shift = 0
	}
	shares, covered := make([][]place, len(members)), uint32(0)
	for i, p := range m.all() {
		if to := (i + shift) % len(members); !slices.ContainsFunc(claims[p], func(by int) bool { return by != to }) {
			shares[to] = append(shares[to], p)
			covered++
		}
	}
	for i, share := range shares {
		a := kmsg.ConsumerMemberAssignment{
			Topics: nest(share, func(name string, list []int32) kmsg.ConsumerMemberAssignmentTopic {
				return kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: list}
			}, justNumber),
			Version: leaderVersion,
		}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: members[i].MemberID, MemberAssignment: binary.BigEndian.AppendUint32(a.AppendTo(nil), covered)})
	}
	return all
}

// claims returns for each partition the indexes of the members that say that they own it.
func (m *classic) claims(members []kmsg.JoinGroupResponseMember) map[place][]int {
	claims := make(map[place][]int)
	for i, other := range members {
		var s kmsg.ConsumerMemberMetadata
		if s.ReadFrom(other.ProtocolMetadata) != nil || !slices.Equal(s.Topics, m.topics) {
			m.fail(WrongAnswer, oracle.About(oracle.KafkaGroup, oracle.Consumers), "it gets the subscription %q, which member %s has not sent", other.ProtocolMetadata, other.MemberID)
			continue
		}
		for _, t := range s.OwnedPartitions {
			for _, p := range placesOf(t.Topic, t.Partitions) {
				claims[p] = append(claims[p], i)
			}
		}
	}
	return claims
}

// fences: in a migrating group, an older generation may still commit what the member has kept (KIP-1251).
func (m *classic) fences(old *kmsg.OffsetCommitRequest, passedOn bool) bool {
	return (old.MemberID != m.id || old.Generation < m.generation) && (passedOn || !m.migrates)
}

func (m *classic) leave(restarts bool, done func()) {
	if restarts {
		done()
		return
	}
	q := &kmsg.LeaveGroupRequest{Group: m.coordinator.name, MemberID: m.id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id, InstanceID: m.instance}}}
	askCoordinator(&m.coordinator, q, func(a *kmsg.LeaveGroupResponse) int16 { return a.ErrorCode }, func(_ *kmsg.LeaveGroupResponse, e code) {
		if e != none {
			m.expelled(kmsg.LeaveGroup, e)
		}
		done()
	})
}
