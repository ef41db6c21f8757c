package kafkaclient

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
)

// session is the session timeout of members, the shortest that Kafka allows by default.
const session = 6 * env.Second

// membership keeps a client in a consumer group.
type membership struct {
	*router
	owner       owner
	coordinator coordinator
	protocol    protocol
	// migrates: the members of the group change their protocols. changed: this one has done so.
	migrates, changed bool
	// id is "" before the first join. generation is 0 while the client is no member.
	id         string
	generation int32
	// instance is nil unless the member is static.
	instance *string
	// interval is the time between heartbeats, and between polls.
	interval, rebalanceTimeout env.Time
	// safeUntil is the true time before which the coordinator must not give the partitions to others.
	safeUntil env.Time
}

// owner reads the partitions that a membership gets.
type owner interface {
	partitions() []place
	adopt(assigned []place, done func())
	revoke(kept []place, done func())
	lose()
	// renamed is called when the client has a new member id.
	renamed()
}

// protocol is how a member gets and loses its partitions.
type protocol interface {
	// beat joins the group or sends a heartbeat, and acts on the answer.
	beat(done func())
	// leave ends the membership, unless a static member only restarts.
	leave(restarts bool, done func())
	// fences reports whether the coordinator must by now refuse an earlier commit of this client.
	// passedOn: another member has since got one of its partitions.
	fences(old *kmsg.OffsetCommitRequest, passedOn bool) bool
}

func newMembership(r *router, group string, how plan.Protocol, o owner) *membership {
	m := &membership{
		router: r, owner: o, coordinator: coordinator{router: r, name: group, purpose: kmsg.JoinGroup},
		interval: r.drawMillis(250, 750), rebalanceTimeout: r.drawMillis(2_000, 5_000),
	}
	if r.varies(1, 2) {
		m.interval /= 2
	}
	m.protocol = &classic{membership: m, cooperative: how == plan.Cooperative}
	if how == plan.Consumer {
		m.protocol = newAssigned(m)
	}
	if m.migrates = how == plan.Migrating; m.migrates {
		m.speak(m.hasSession() || m.random.Chance(1, 4))
	}
	return m
}

func (m *membership) identify(id string) {
	if id != m.id {
		m.id = id
		m.owner.renamed()
	}
}

// renewal returns the function to call if the request that is sent now shows that the member need not
// give anything up. Neither its session nor a rebalance can then have begun to run out before now.
func (m *membership) renewal() func() {
	until := m.Run.World.Agenda.Now() + min(session, m.rebalanceTimeout)
	return func() { m.safeUntil = until }
}

// expelled handles the errors that say that the client is no member of the current generation. Any
// other error fails the run.
func (m *membership) expelled(key kmsg.Key, c code) {
	if m.migrates && !m.isClassic() && m.generation > 0 && c == groupIDNotFound {
		c = unknownMemberID // without this member, the group is classic again
	}
	m.expect(key, c, memberErrors)
	m.note("is not in the group any more: %s of generation %d gets error code %d", key.Name(), m.generation, c)
	m.owner.lose()
	if m.generation = 0; c != illegalGeneration {
		m.id = ""
	}
}

func (m *membership) leave(restarts bool, done func()) {
	m.owner.revoke(nil, func() {
		if m.id == "" {
			done()
			return
		}
		m.protocol.leave(restarts, func() {
			m.id, m.generation = "", 0
			done()
		})
	})
}
