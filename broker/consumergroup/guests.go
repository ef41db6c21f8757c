package consumergroup

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// A guest is a classic member of a group whose coordinator assigns. There is no barrier and no leader:
// its heartbeat tells it to join, its join gives up partitions, and its sync gets those that it may read.

// guestMember is zero in other members.
type guestMember struct {
	// unsynced: the guest has joined, and not synced since.
	unsynced bool
	// Before its last join, the guest had formerGeneration and formerEpoch.
	formerGeneration int32
	formerEpoch      Epoch
}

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
func (g *group) checkGuest(m *member, q *api.ClassicJoinRequest, most bounds) ([]string, *api.Error) {
	wish, who := readSubscription(q.GetProtocols()[0].GetData()), q.GetMember()
	switch {
	case q.GetProtocolType() != consumerProtocol || !wish.valid || len(g.commonProtocols(q.GetProtocols(), m)) == 0:
		return nil, api.Errorf(api.Code_INCONSISTENT_PROTOCOL, "the group uses KIP-848, so its classic members must be consumers with one protocol in common")
	case g.topicsWith(&Join{Token: who.GetId(), Instance: who.GetInstance(), Topics: wish.topics}) > most.topics:
		return nil, api.Errorf(api.Code_INVALID_REQUEST, "the members of the group want more than %d topics; use more groups", most.topics)
	}
	return wish.topics, nil
}

// guestJoin applies an admitted join. It has to wait only while an assignment is due.
func (s *State) guestJoin(g *group, m *member, q *api.ClassicJoinRequest, out *Outcome) {
	k := &kafkaMember{client: q.GetClient(), protocols: q.GetProtocols()}
	if m.isClassic() {
		k.behind, k.formerGeneration, k.formerEpoch = m.kafka.behind, g.generationOf(m), m.epoch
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

// checkGuestCommit lets a guest commit any partition in the group's present generation. A commit that a
// join has overtaken passes for the partitions that the guest has kept (KIP-1251).
func (g *group) checkGuestCommit(m *member, generation int32, offsets []Offset) *api.Error {
	refuses := func(o Offset) bool {
		if generation == g.generationOf(m) {
			// It may have given the partition up in this generation, just before the group was converted.
			return m.kafka.behind > 0 && g.owners[o.Partition].member != 0 && !m.owned[o.Partition]
		}
		return generation != m.kafka.formerGeneration || !g.ownedSince(&Commit{Member: m.id, Epoch: m.kafka.formerEpoch}, o.Partition)
	}
	if slices.ContainsFunc(offsets, refuses) {
		return api.Errorf(api.Code_ILLEGAL_GENERATION, "member %q cannot commit these partitions in generation %d; join again", m.token, generation)
	}
	return nil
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
