package kafkaclient

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// This file has what the members of plan.Migrating do besides.

// speak chooses the protocol of a migrating client that is no member. The classic members of a run are
// all eager, or all cooperative.
func (m *membership) speak(kip848 bool) {
	m.protocol = &classic{membership: m, cooperative: prng.Hash(m.Run.Plan.Seed, prng.HashString("cooperative"))%2 == 0}
	if kip848 && m.Run.Oracle.LevelOf(m.coordinator.name) >= api.SettingsLevel {
		m.protocol = newAssigned(m)
	}
}

func (m *membership) isClassic() bool {
	_, is := m.protocol.(*classic)
	return is
}

// wantsChange draws whether the client changes its protocol now.
func (m *membership) wantsChange() bool {
	switch {
	case !m.migrates:
		return false
	case !m.changed && len(m.owner.partitions()) > 0:
		return m.random.Chance(1, 2) // soon, because many runs last only seconds
	case m.Run.Healed():
		return m.isClassic() && m.hasSession()
	}
	return m.generation > 0 && m.random.Chance(1, 6)
}

// hasSession reports whether the client's id by KIP-848 is in the group. The client then returns to it,
// for the reason that type assigned gives.
func (m *membership) hasSession() bool { return m.loggedGeneration(string(m.Host.Name)) > 0 }

// change restarts the client with the other protocol. A static member keeps its place.
func (m *membership) change(done func()) {
	m.changed = true
	m.leave(m.instance != nil, func() {
		m.note("restarts to change its group protocol")
		m.speak(m.isClassic())
		done()
	})
}

// isOutdated reports whether the group has gone on without the member. In a migrating group the numbers
// of two members cannot tell that, because one may be a generation and the other an epoch.
func (m *membership) isOutdated() bool {
	logged := m.loggedGeneration(m.id)
	return logged == 0 || m.isClassic() && logged != m.generation
}

// loggedGeneration returns a member's generation or epoch by the committed log, or 0 for no member.
func (m *membership) loggedGeneration(id string) int32 {
	for _, other := range m.Run.Oracle.Members(m.coordinator.name) {
		if who := other.Kafka.GetMember(); who.GetId() == id {
			return who.GetGeneration()
		}
	}
	return 0
}
