package effects

import (
	"bytes"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// The states of a classic group with members, by Kafka's names.
const (
	preparing  = "PreparingRebalance"
	completing = "CompletingRebalance"
	stable     = "Stable"
)

// rebalances reports whether the group waits for joins after the entry, or has just had them all.
func (s *shardStep) rebalances() bool {
	return s.is.Generation != s.was.Generation || s.after.Mode(s.group).GetState() == preparing
}

func (s *shardStep) classicJoin(who *api.KafkaMember, admission api.ClassicJoinRequest_Admission) {
	switch m, state := first(s.is.Members, calling(who)), s.before.Mode(s.group).GetState(); {
	case admission == api.ClassicJoinRequest_RESERVE:
	case m == nil:
		s.fail("%q has joined, and is no member", who.Id)
	case s.wasMixed():
		s.guestJoin(who, m)
	case s.rebalances():
		s.member(m.ID).joined = true
	case state == completing && s.find(calling(who)) == nil:
		s.fail("%q joins without a rebalance, while the leader assigns to the ids that it was told", who.Id)
	}
}

func (s *shardStep) classicSync(who *api.KafkaMember, r fields) {
	m, state := s.find(calling(who)), s.before.Mode(s.group).GetState()
	if m == nil || who.Generation != m.Kafka.Member.Generation || state == preparing {
		s.fail("%q syncs in generation %d, but is no member of that, or the group is past it", who.Id, who.Generation)
		return
	}
	if s.wasMixed() {
		s.guestSync(who, m)
		return
	}
	if s.member(m.ID).synced = true; state == s.after.Mode(s.group).GetState() {
		return
	}
	if s.before.Joined(s.group, who).GetClassicJoin().GetLeader() != who.Id {
		s.fail("%q assigns, but is not the leader", who.Id)
	}
	_, _ = r.Bytes(), r.Bytes() // protocol type and protocol
	assigned := make(map[string][]byte)
	for range r.Count(1) {
		id := r.String()
		assigned[id] = r.Bytes()
	}
	for _, m := range s.is.Members {
		if !bytes.Equal(m.Kafka.Assignment, assigned[m.Kafka.Member.Id]) {
			s.fail("member %d has another assignment than the leader has sent", m.ID)
		}
	}
}

// timeout removes the members that the group still waits for. A static one need not join.
func (s *shardStep) timeout(generation consumergroup.Generation, joins bool) {
	if mode := s.before.Mode(s.group); !mode.GetClassic() || generation != s.was.Generation || joins != (mode.State == preparing) {
		return
	}
	for _, m := range s.was.Members {
		if known := s.member(m.ID); joins && !known.joined && m.Instance == "" || !joins && !known.synced {
			s.remove(&m)
		}
	}
}

// checkBarrier checks that members and assignments change only by a rebalance, which waits for all.
func (s *shardStep) checkBarrier() {
	if len(s.is.Members) != len(s.was.Members) && !s.rebalances() {
		s.fail("the number of members goes from %d to %d without a rebalance", len(s.was.Members), len(s.is.Members))
	}
	begins := s.is.Generation != s.was.Generation && s.after.Mode(s.group).State != preparing
	stays := s.before.Mode(s.group).GetState() == stable && !s.rebalances()
	for _, m := range s.is.Members {
		switch old := s.find(withID(m.ID)); {
		case begins && !s.member(m.ID).joined && (m.Instance == "" || s.kind != kindTimeout):
			s.fail("generation %d begins before member %d has joined", s.is.Generation, m.ID)
		case begins:
			sequence := s.member(m.ID).sequence
			delete(s.members, m.ID)
			s.member(m.ID).sequence = sequence
		case stays && old != nil && !bytes.Equal(old.Kafka.Assignment, m.Kafka.Assignment):
			s.fail("the assignment of member %d changes within generation %d", m.ID, s.is.Generation)
		}
	}
}
