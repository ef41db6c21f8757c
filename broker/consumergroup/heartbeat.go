package consumergroup

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// This file translates the one request of KIP-848 into the joins, syncs and leaves of members.go.
// The heartbeat of a share group is the same request with fewer fields.

// The epochs by which a heartbeat asks for more than its member's partitions.
const (
	JoinEpoch  = 0
	LeaveEpoch = -1
	// AwayEpoch: a static member's client stops, and leaves the partitions to its successor.
	AwayEpoch = -2
)

const (
	// ConsumerSession is stored as the session timeout of a member by KIP-848; see Session.Configured.
	ConsumerSession api.Milliseconds = 45_000
	// MaxPattern limits the bytes of the pattern that a member subscribes by.
	MaxPattern = 32_767
)

type consumerMember struct {
	// named has the topics that the member subscribes to by name, and matched those that its pattern
	// has matched. member.topics is their union.
	named, matched []string
	pattern        string
	// acked is the newest epoch that the client has used. A heartbeat with an older one was delayed.
	// For a guest it is the epoch of its last join, or 0 if that was before the group was converted.
	acked Epoch
	// away: the client has left with AwayEpoch.
	away bool
}

// consumerBeat applies a heartbeat of KIP-848.
func (s *State) consumerBeat(name string, q *api.ConsumerBeatRequest, out *Outcome) {
	m, e := s.findBeater(name, q)
	if out.refused(e) {
		return
	}
	g, epoch := s.groups[name], q.GetMember().GetGeneration()
	switch {
	case g.hasClassicMembers():
		s.convertAndJoin(name, q, out)
	case epoch == AwayEpoch && m.instance != "":
		m.beats++
		m.kafka.away = true
		g.release(m, g.view(m).Gives)
	case epoch < 0:
		g.removeMember(m)
		s.afterLeave(name, out)
	default:
		s.subscribe(name, m, q, out)
	}
}

// findBeater returns the member that sends a heartbeat. For a join it is the member that is replaced,
// or nil.
func (s *State) findBeater(name string, q *api.ConsumerBeatRequest) (*member, *api.Error) {
	g, who := s.groups[name], q.GetMember()
	joins := who.GetGeneration() == JoinEpoch
	switch {
	case who.GetId() == "" || who.GetGeneration() < AwayEpoch || len(q.GetPattern().GetText()) > s.bounds().patternBytes || q.GetAssignor() < 0 || q.GetAssignor() >= assignors:
		return nil, api.Errorf(api.Code_INVALID_REQUEST, "a heartbeat needs a member id, an epoch from %d on, a known assignor, and a pattern of at most %d bytes", AwayEpoch, s.bounds().patternBytes)
	case q.GetShare() && g.checkShare(name, true) != nil:
		return nil, g.checkShare(name, true)
	case !q.GetShare() && g.isShare():
		return nil, takenByShareGroup(api.Code_UNKNOWN_GROUP, name)
	case g.hasClassicMembers():
		return nil, s.checkConversion(name, who)
	case g == nil && joins:
		return nil, nil
	case g == nil:
		return nil, unknownGroup(name)
	case joins && g.tokens[who.GetId()] == nil:
		m := g.staticMember(who.GetInstance())
		if m != nil && m.isClassic() {
			return m, nil // a classic static member sends nothing when it stops
		}
		if m != nil && (m.kafka == nil || !m.kafka.away) {
			return nil, api.Errorf(api.Code_UNRELEASED_INSTANCE, "a member of group %q has the instance name %q and has not left; give each client a name of its own", name, m.instance)
		}
		return m, nil
	}
	m, e := g.find(who)
	if e == nil && !joins && m.isClassic() {
		return nil, unknownMember(who)
	}
	if e == nil && who.GetGeneration() > 0 && (m.kafka.away || m.widen(who.GetGeneration()) < m.kafka.acked) {
		return nil, m.wrongEpoch(who)
	}
	return m, e
}

func (m *member) wrongEpoch(who *api.KafkaMember) *api.Error {
	return api.Errorf(api.Code_MEMBER_FENCED, "member %q is in epoch %d, not %d", m.token, m.epoch.Kafka(), who.GetGeneration())
}

// subscribe applies the heartbeat of a client that joins or stays. old is the result of findBeater.
func (s *State) subscribe(name string, old *member, q *api.ConsumerBeatRequest, out *Outcome) {
	j, k := s.settingsAfter(old, q)
	more := j.size() + k.size()
	if old != nil {
		more -= old.bytes + old.kafka.size()
	}
	if out.refused(checkClient(k.client)) || s.exceedsMemory(more, out) {
		return
	}
	if s.join(name, j, out); out.Code != api.Code_OK {
		return
	}
	g := s.groups[name]
	if g.become(consumerGroup); q.GetShare() {
		g.become(shareGroup)
	}
	m := g.members[out.Member.ID]
	m.kafka = k
	g.release(m, g.unused(m, q))
	k.acked = cmp.Or(m.widen(q.GetMember().GetGeneration()), m.epoch)
	out.Member = MemberView{} // Beaten has the answer
}

// settingsAfter returns a member's settings as a heartbeat leaves them. A join keeps none.
func (s *State) settingsAfter(m *member, q *api.ConsumerBeatRequest) (*Join, *kafkaMember) {
	who := q.GetMember()
	j := &Join{Token: who.GetId(), Instance: who.GetInstance(), Session: ConsumerSession, Rebalance: MinSession}
	k := &kafkaMember{client: q.GetClient()}
	if who.GetGeneration() != JoinEpoch {
		j.Instance, j.Rebalance, j.Assignor, *k = m.instance, m.rebalance, m.assignor, *m.kafka
	}
	if q.GetRebalanceMs() > 0 {
		j.Rebalance = min(max(api.Milliseconds(q.GetRebalanceMs()), MinSession), s.bounds().rebalance)
	}
	if q.Assignor != nil {
		j.Assignor = Assignor(q.GetAssignor())
	}
	if q.GetNames() != nil {
		k.named = sortedSet(q.GetNames().GetTopics())
	}
	if q.GetPattern() != nil {
		k.pattern, k.matched = q.GetPattern().GetText(), sortedSet(q.GetPattern().GetTopics())
	}
	j.Topics = sortedSet(slices.Concat(k.named, k.matched))
	k.measure()
	return j, k
}

// unused returns the partitions that a member has to give up, and that its heartbeat shows it does
// not read. A client lists what it owns only when that changes. So it never reports a partition that
// was granted and revoked between two heartbeats; its epoch shows that it has not heard of it.
func (g *group) unused(m *member, q *api.ConsumerBeatRequest) []Partition {
	epoch, owned := m.widen(q.GetMember().GetGeneration()), make(map[Partition]bool)
	for _, p := range q.GetOwned().GetPartitions() {
		owned[partitionOf(p)] = true
	}
	return slices.DeleteFunc(g.view(m).Gives, func(p Partition) bool {
		return owned[p] || q.GetOwned() == nil && g.owners[p].since <= epoch
	})
}

// BeatChanges reports whether a heartbeat of KIP-848 needs a command, or why it is refused. Most
// heartbeats change nothing, and Beaten answers them at once.
func (s *State) BeatChanges(name string, q *api.ConsumerBeatRequest) (bool, *api.Error) {
	m, e := s.findBeater(name, q)
	if e != nil || q.GetMember().GetGeneration() <= JoinEpoch {
		return e == nil, e
	}
	j, k := s.settingsAfter(m, q)
	same := j.Rebalance == m.rebalance && j.Assignor == m.assignor && k.pattern == m.kafka.pattern &&
		slices.Equal(k.named, m.kafka.named) && slices.Equal(k.matched, m.kafka.matched)
	return !same || m.widen(q.GetMember().GetGeneration()) != k.acked || len(s.groups[name].unused(m, q)) > 0, nil
}

// Beaten returns the response to a heartbeat of KIP-848 that was just applied, or changes nothing.
// Rematch is always the member's pattern. The response is nil while a new member waits for its first
// generation.
func (s *State) Beaten(name string, who *api.KafkaMember) *api.Response {
	g := s.groups[name]
	m, e := g.find(who)
	switch {
	case who.GetGeneration() < 0:
		return api.NewResponse(&api.ConsumerBeatResponse{Epoch: who.GetGeneration()})
	case e != nil:
		return &api.Response{Error: e}
	case g.due && m.beats == 1 && who.GetGeneration() == JoinEpoch:
		return nil
	}
	view := g.view(m)
	out := &api.ConsumerBeatResponse{Epoch: m.epoch.Kafka(), Revoking: len(view.Gives) > 0, Rematch: m.kafka.pattern}
	for _, p := range view.Keeps {
		out.Keeps = append(out.Keeps, &api.GroupPartition{TopicId: uint64(p.Topic), Partition: int32(p.Number)})
	}
	return api.NewResponse(out)
}

// CheckReader returns an error if a client that asks for committed offsets says that it is a member
// by KIP-848, and is not. who is nil for other clients.
func (s *State) CheckReader(name string, who *api.KafkaMember) *api.Error {
	g := s.groups[name]
	if who == nil || g == nil || g.kind != consumerGroup {
		return nil
	}
	m, e := g.find(who)
	if e == nil && !m.isClassic() && m.widen(who.GetGeneration()) == 0 {
		return m.wrongEpoch(who)
	}
	return e
}
