package effects

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// This file judges groups in which classic members, the guests, work beside members by KIP-848.

// isGuest is for the members of a group that is not classic.
func isGuest(m memberInfo) bool { return len(m.Kafka.GetMetadata()) > 0 }

// wasMixed reports whether a classic request has met a group whose coordinator assigns.
func (s *shardStep) wasMixed() bool {
	return len(s.was.Members) > 0 && !s.before.Mode(s.group).Classic
}

// converts reports whether a group with members has become classic, or has ceased to be.
func (s *shardStep) converts() bool {
	return len(s.was.Members) > 0 && len(s.is.Members) > 0 && s.before.Mode(s.group).Classic != s.after.Mode(s.group).Classic
}

// guestJoin lets a guest give up the partitions that it has to, and no longer claims.
func (s *shardStep) guestJoin(who *api.KafkaMember, now *memberInfo) {
	s.mayReplace(who.Instance)
	s.member(now.ID).joined = s.converts() || s.after.Due(s.group)
	if old := s.find(calling(who)); old != nil {
		s.member(old.ID).ended[old.Kafka.Member.Generation] = old.Epoch
		s.released = without(old.Gives, s.mayRead(*now)...)
	}
}

// guestSync checks that a guest is told no more than it may keep.
func (s *shardStep) guestSync(who *api.KafkaMember, m *memberInfo) {
	told := s.assignedBy(s.after.Synced(s.group, who).GetClassicSync().GetAssignment())
	if others := without(told, m.Keeps...); len(others) > 0 {
		s.fail("%q is told to read %+v, which it may not keep", who.Id, others)
	}
}

// checkConverted checks that a member can go on in its generation, unless the next one has begun.
func (s *shardStep) checkConverted(old, now *memberInfo) {
	known := s.member(now.ID)
	known.since, known.joined = nil, known.joined && s.wasMixed()
	if was, is := old.Kafka.GetMember(), now.Kafka.GetMember(); was.GetGeneration() != is.GetGeneration() && !known.joined && (s.wasMixed() || isGuest(*now)) {
		s.fail("the conversion takes member %d from generation %d to %d", now.ID, was.GetGeneration(), is.GetGeneration())
	}
	if !s.wasMixed() && isGuest(*now) {
		s.checkNewGuest(old, now)
	}
}

// checkNewGuest checks that a classic member keeps what it has joined with, and what it was assigned.
func (s *shardStep) checkNewGuest(old, now *memberInfo) {
	// A classic group shows no metadata until it has chosen a protocol.
	sameMetadata := len(old.Kafka.Metadata) == 0 || slices.Equal(old.Kafka.Metadata, now.Kafka.Metadata)
	switch {
	case !slices.Equal(old.Kafka.Assignment, now.Kafka.Assignment):
		s.fail("the conversion forgets what the leader has assigned to member %d", now.ID)
	case !sameMetadata || len(without(old.Topics, now.Topics...)) > 0:
		s.fail("the conversion forgets what member %d subscribes to, or what it claims", now.ID)
	case old.Instance != now.Instance || old.Session != now.Session || old.Rebalance != now.Rebalance:
		s.fail("the conversion changes the instance name or a timeout of member %d", now.ID)
	}
}

// checkGuests checks that guests are not alone, and that an assignment does not take a partition for
// free while a guest may still read it.
func (s *shardStep) checkGuests() {
	if len(s.is.Members) > 0 && first(s.is.Members, func(m memberInfo) bool { return !isGuest(m) }) == nil {
		s.fail("only classic members are left, and the group is not classic")
	}
	if s.is.Generation == s.was.Generation {
		return
	}
	for _, m := range s.is.Members {
		s.member(m.ID).joined = false
		for _, p := range s.mayRead(m) {
			owns := func(m memberInfo) bool { return slices.Contains(m.Keeps, p) || slices.Contains(m.Gives, p) }
			if next := first(s.is.Members, owns); s.find(owns) == nil && next != nil && !slices.Contains(s.mayRead(*next), p) {
				s.fail("member %d gets %+v, which classic member %d may still read", next.ID, p, m.ID)
			}
		}
	}
}

// mayRead returns what a guest's last join has claimed, and what a leader has assigned to it since.
func (s *shardStep) mayRead(m memberInfo) []consumergroup.Partition {
	var joined kmsg.ConsumerMemberMetadata
	list := s.assignedBy(m.Kafka.GetAssignment())
	if joined.ReadFrom(m.Kafka.GetMetadata()) == nil {
		for _, t := range joined.OwnedPartitions {
			list = append(list, s.named(t.Topic, t.Partitions)...)
		}
	}
	return list
}

func (s *shardStep) assignedBy(data []byte) (list []consumergroup.Partition) {
	var assignment kmsg.ConsumerMemberAssignment
	if assignment.ReadFrom(data) == nil {
		for _, t := range assignment.Topics {
			list = append(list, s.named(t.Topic, t.Partitions)...)
		}
	}
	return list
}

func (s *shardStep) named(topic string, numbers []int32) (list []consumergroup.Partition) {
	for _, t := range s.after.Known(s.group).Topics {
		for _, n := range numbers {
			if t.Name == topic {
				list = append(list, consumergroup.Partition{Topic: t.ID, Number: api.Partition(n)})
			}
		}
	}
	return list
}
