package consumergroup

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// A guest is a classic member of a group whose coordinator assigns. There is no barrier and no leader:
// its heartbeat tells it to join, its join gives up partitions, and its sync gets those that it may read.

func (m *member) isClassic() bool { return m.kafka != nil && len(m.kafka.protocols) > 0 }

func (g *group) isGuest(m *member) bool { return g.kind == consumerGroup && m.isClassic() }

// guests returns the guests, ascending by id.
func (g *group) guests() []*member {
	return slices.DeleteFunc(g.sortedMembers(), func(m *member) bool { return !g.isGuest(m) })
}

// takesGuests reports whether a classic member would join a group as a guest.
func (s *State) takesGuests(g *group) bool {
	return s.level >= api.SettingsLevel && g.kind == consumerGroup && len(g.members) > 0
}

// checkGuest returns the topics of a guest's join, or why the group cannot take it. m is the member that
// the join changes or replaces, or nil.
func (g *group) checkGuest(m *member, q *api.ClassicJoinRequest) ([]string, *api.Error) {
	wish, who := readSubscription(q.GetProtocols()[0].GetData()), q.GetMember()
	switch {
	case q.GetProtocolType() != consumerProtocol || !wish.valid || len(g.commonProtocols(q.GetProtocols(), m)) == 0:
		return nil, api.Errorf(api.Code_INCONSISTENT_PROTOCOL, "the group uses KIP-848, so its classic members must be consumers with one protocol in common")
	case g.topicsWith(&Join{Token: who.GetId(), Instance: who.GetInstance(), Topics: wish.topics}) > MaxTopics:
		return nil, api.Errorf(api.Code_INVALID_REQUEST, "the members of the group want more than %d topics; use more groups", MaxTopics)
	}
	return wish.topics, nil
}

// guestJoin applies an admitted join. It has to wait only while an assignment is due.
func (s *State) guestJoin(g *group, m *member, q *api.ClassicJoinRequest, out *Outcome) {
	k := &kafkaMember{client: q.GetClient(), classicMember: classicMember{protocols: q.GetProtocols()}}
	if m.isClassic() {
		k.behind = m.kafka.behind
	}
	if id := q.GetMember().GetId(); id != m.token {
		g.replace(m, s.nextMember())
		g.setToken(m, id)
	}
	if topics := k.subscription().topics; m.beats == 0 || !slices.Equal(topics, m.topics) {
		g.setTopics(m, topics)
		g.due, out.Topics, out.Due = true, true, true
	}
	m.session, m.rebalance = api.Milliseconds(q.GetSessionMs()), api.Milliseconds(q.GetRebalanceMs())
	m.kafka, m.assignor = k, Sticky
	m.beats++
	// A guest gives up all revoked partitions or none, because one step of its generation fences them.
	revoked := func(p Partition) bool { return m.owned[p] && g.targets[p] != m }
	if !slices.ContainsFunc(k.claims(g.topicsByName()), revoked) {
		g.release(m, g.view(m).Gives)
	}
	g.epochs.giveNewEpoch(m) // restarts its rebalance timeout
	g.endJoin(m)
	k.ready = g.due || len(g.guests()) == len(g.members)
	g.revertIfAllGuests()
}

// endJoin brings a guest up to date. It stays in its generation while it has partitions to give up.
func (g *group) endJoin(m *member) {
	k := m.kafka
	if k.ready, k.unsynced, k.acked = false, true, m.epoch; !g.mustRevoke(m) {
		k.behind = 0
	}
}

// mustRejoin reports whether a member is a guest whose last join is outdated.
func (g *group) mustRejoin(m *member) bool {
	return g.isGuest(m) && (m.kafka.behind > 0 || m.kafka.acked != m.epoch || g.mustRevoke(m))
}

func (g *group) guestJoined(m *member) *api.Response {
	switch {
	case m.kafka.ready:
		return nil
	case m.kafka.acked == 0: // the join waited at the barrier when the group was converted
		return &api.Response{Error: rebalancing()}
	}
	return api.NewResponse(&api.ClassicJoinResponse{Generation: g.generationOf(m), Protocol: g.protocolOf(m)})
}

func (g *group) guestSynced(m *member) *api.Response {
	if k := m.kafka; k.ready || k.acked != m.epoch || k.behind > 0 && !g.mustRevoke(m) {
		return &api.Response{Error: rebalancing()}
	}
	return api.NewResponse(&api.ClassicSyncResponse{
		ProtocolType: consumerProtocol, Protocol: g.protocolOf(m), Assignment: g.encodeAssignment(m, g.view(m).Keeps),
	})
}

// checkGuestCommit keeps a guest of an older generation from committing the partitions of others. It may
// have given them up in that generation, just before the group was converted.
func (g *group) checkGuestCommit(who *api.KafkaMember, offsets []Offset) *api.Error {
	m, e := g.findCurrent(who)
	passedOn := func(o Offset) bool { return g.owners[o.Partition].member != 0 && !m.owned[o.Partition] }
	if e == nil && m.kafka.behind > 0 && slices.ContainsFunc(offsets, passedOn) {
		return api.Errorf(api.Code_ILLEGAL_GENERATION, "generation %d is over, and another member owns a partition of the commit; join again", who.GetGeneration())
	}
	return e
}

// generationOf returns the generation that a classic member has to name.
func (g *group) generationOf(m *member) int32 { return (g.generation - m.kafka.behind).Kafka() }

// protocolOf returns the protocol that a classic member is told. A guest gets the one that it prefers.
func (g *group) protocolOf(m *member) string {
	if g.isGuest(m) {
		return m.kafka.protocols[0].GetName()
	}
	return g.classic.protocol
}
