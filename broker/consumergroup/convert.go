package consumergroup

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// This file converts a classic group with members to KIP-848, and back. It needs api.SettingsLevel.

// checkConversion returns an error unless a heartbeat of KIP-848 may convert a classic group.
func (s *State) checkConversion(name string, who *api.KafkaMember) *api.Error {
	g, why := s.groups[name], ""
	switch wants, known := g.subscriptions(); {
	case s.level < api.SettingsLevel:
		why = "protocols mix only once all nodes are upgraded"
	case who.GetGeneration() != JoinEpoch:
		return api.Errorf(api.Code_UNKNOWN_GROUP, "group %q is a classic group now; join again", name)
	case !known || slices.ContainsFunc(g.sortedMembers(), func(m *member) bool { return !m.kafka.subscription().valid }):
		why = "they are not consumers"
	case g.classic.custom || g.hasCustomAssignment():
		why = "their assignor sends data of its own"
	case len(wants) > s.bounds().topics:
		why = "they subscribe to too many topics"
	default:
		return nil
	}
	return api.Errorf(api.Code_UNKNOWN_GROUP, "the members of group %q use the classic protocol, and %s; stop them first, or use another group", name, why)
}

// hasCustomAssignment reports whether the leader has sent more than partitions, as Kafka Streams does.
// The coordinator could not take its place.
func (g *group) hasCustomAssignment() bool {
	return slices.ContainsFunc(g.sortedMembers(), func(m *member) bool { return !isPlainAssignment(m.kafka.assignment) })
}

// convertAndJoin applies the first join by KIP-848. If that is refused, the group stays classic.
func (s *State) convertAndJoin(name string, q *api.ConsumerBeatRequest, out *Outcome) {
	g := s.groups[name]
	before := *g
	if g.toConsumer(); !s.exceedsMemory(g.size(name)-g.otherBytes, out) {
		s.consumerBeat(name, q, out)
	}
	if out.Code != api.Code_OK {
		*g = before
		return
	}
	g.tokens[q.GetMember().GetId()].beats = 1 // a static member's successor waits for its partitions, too
	out.Topics, out.Due = true, true
}

// toConsumer makes all members guests. It copies what it changes, so that the caller can undo it.
func (g *group) toConsumer() {
	members := g.sortedMembers()
	g.kind, g.classic, g.due = consumerGroup, classicState{reserved: g.classic.reserved}, true
	g.members, g.tokens, g.wants = map[MemberID]*member{}, map[string]*member{}, map[string]int{}
	for _, old := range members {
		m := new(*old)
		m.kafka = new(*old.kafka)
		m.kafka.ready = false
		g.members[m.id], g.tokens[m.token] = m, m
		g.setTopics(m, m.kafka.subscription().topics)
	}
}

// inherit makes guests the owners of the free partitions that they may be reading: first what the
// last leader assigned, then what their joins claim, the newest claim first.
//
// Guests know topics by name, and the group may learn of a topic or a partition later than they did.
// So inherit runs before every assignment, not just the first.
func (g *group) inherit(guests []*member) {
	topics, claimed := g.topicsByName(), make(map[*member]int32)
	for _, m := range guests {
		g.grant(m, topics.resolve(newConsumerReader(m.kafka.assignment).partitions()))
		claimed[m] = m.kafka.subscription().generation
	}
	newestFirst := func(a, b *member) int { return cmp.Compare(claimed[b], claimed[a]) }
	for _, m := range slices.SortedStableFunc(slices.Values(guests), newestFirst) {
		g.grant(m, m.kafka.claims(topics))
	}
}

// revertIfAllGuests makes a group classic again when only guests are left. It begins a rebalance,
// because only a member that knows that it leads watches the topics for new partitions.
func (g *group) revertIfAllGuests() {
	guests := g.guests()
	if len(guests) == 0 || len(guests) < len(g.members) {
		return
	}
	for _, m := range guests {
		k := m.kafka
		if k.acked != 0 { // otherwise it still reads what the last leader assigned
			k.assignment = g.encodeAssignment(m, m.partitions())
		}
		k.acked, k.guestMember = 0, guestMember{}
		g.setTopics(m, nil)
		clear(m.owned)
	}
	clear(g.owners)
	clear(g.targets)
	g.kind, g.due, g.topics = classicGroup, false, nil
	g.classic.phase, g.classic.protocolType = preparing, consumerProtocol
	g.completeIfReady()
}

// convertedSinceJoin reports whether the group was converted, in either direction, since it last answered a
// classic member's join. A conversion discards the protocol that this answer named.
func (g *group) convertedSinceJoin(m *member) bool {
	if g.isGuest(m) {
		return m.kafka.acked == 0
	}
	return g.classic.phase == preparing && g.classic.protocol == ""
}
