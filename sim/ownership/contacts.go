package ownership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Contacts remembers the last heartbeat of each member, and the last answer. A join counts as a
// heartbeat.
type Contacts struct {
	run     *testbed.Run
	members map[uint64]*contact
	// pending are the heartbeats without an answer.
	pending map[testbed.RequestKey]*contact
	// static has the joins with an instance name.
	static []*contact
}

// contact records a member's last heartbeat and the coordinator's last response. Messages are
// recorded when they are sent, so they may never have arrived.
type contact struct {
	connection             env.Endpoint
	session, beat, renewed env.Time
	// joiner is the client that has sent the join, and timeout the longer of the two in it.
	joiner  env.Endpoint
	timeout env.Time
	// refusal is the error code of the coordinator's last response, or OK.
	refusal api.Code
	// instance is the name in the join. joinAnswered is 0 until the join has an answer.
	instance               string
	joinSent, joinAnswered env.Time
}

func newContacts(run *testbed.Run) *Contacts {
	return &Contacts{run: run, members: make(map[uint64]*contact), pending: make(map[testbed.RequestKey]*contact)}
}

// Sent is called for every message between clients and nodes.
func (all *Contacts) Sent(from, to env.Endpoint, m *api.Message) {
	var c *contact
	switch q := m.GetRequest(); {
	case q.GetJoinGroup().GetGroup() == plan.GroupName:
		c = &contact{session: env.Time(q.GetJoinGroup().GetSessionMs()) * env.Millisecond, joinSent: all.run.World.Agenda.Now()}
		c.joiner, c.timeout = hostOf(from), max(c.session, env.Time(q.GetJoinGroup().GetRebalanceMs())*env.Millisecond)
		if c.instance = q.GetJoinGroup().GetInstance(); c.instance != "" {
			all.static = append(all.static, c)
		}
	case q.GetBeat().GetGroup() == plan.GroupName:
		c = all.members[q.GetBeat().GetMember()]
	case m.GetResponse().GetMembership() != nil || m.GetResponse().GetError() != nil:
		all.answered(to, m.GetResponse())
	}
	if c != nil {
		c.connection, c.beat = from, all.run.World.Agenda.Now()
		all.pending[testbed.RequestKey{Client: from, ID: m.GetRequest().GetId()}] = c
	}
}

func (all *Contacts) answered(to env.Endpoint, answer *api.Response) {
	key := testbed.RequestKey{Client: to, ID: answer.GetId()}
	c := all.pending[key]
	if c == nil {
		return
	}
	delete(all.pending, key)
	c.joinAnswered = cmp.Or(c.joinAnswered, all.run.World.Agenda.Now())
	if c.refusal = answer.GetError().GetCode(); c.refusal == api.Code_OK {
		c.renewed = all.run.World.Agenda.Now()
		all.members[answer.GetMembership().GetMember()] = c
	}
}

// LastBeat returns the client that sent a member's last heartbeat, and when. The client is "" if no
// join of the member was answered.
func (all *Contacts) LastBeat(member uint64) (client env.Endpoint, at env.Time) {
	c := all.members[member]
	if c == nil {
		return "", 0
	}
	return hostOf(c.connection), c.beat
}

func hostOf(connection env.Endpoint) env.Endpoint {
	host, _, _ := strings.Cut(string(connection), "#")
	return env.Endpoint(host)
}

// contested reports whether another client may have joined with a member's instance name after it.
func (all *Contacts) contested(member uint64) bool {
	c := all.members[member]
	return c != nil && slices.ContainsFunc(all.static, func(rival *contact) bool {
		return rival.instance == c.instance && rival.joiner != c.joiner && (rival.joinAnswered == 0 || rival.joinAnswered >= c.joinSent)
	})
}

// mayHoldLease reports whether a member's last confirmed heartbeat is at most a session old.
func (all *Contacts) mayHoldLease(member uint64) bool {
	c := all.members[member]
	return c != nil && all.run.World.Agenda.Now() <= c.renewed+c.session
}

// skewed reports whether a lease that a member holds by its own clock may be over by the coordinator's. That
// takes a wrong clock since the lease began.
func (all *Contacts) skewed(member uint64) bool {
	const slowest = 2 // a clock runs at half the true rate at least
	c, w := all.members[member], all.run.World
	if c == nil {
		return false
	}
	lease := c.timeout + w.ClockLost(c.joiner, slowest*c.timeout)
	return w.NodesGained(lease)+w.ClockLost(c.joiner, lease) > 0
}

// Describe compares a member's session timeout with its last contact with the coordinator.
func (all *Contacts) Describe(member uint64) string {
	c, now := all.members[member], all.run.World.Agenda.Now()
	if c == nil {
		return fmt.Sprintf("no join of member %d was answered", member)
	}
	relation := "within"
	if now-c.renewed > c.session {
		relation = "longer than"
	}
	text := fmt.Sprintf("member %d sent its last heartbeat %d ms ago, and the coordinator last confirmed one %d ms ago, %s the session timeout of %d ms",
		member, (now-c.beat)/env.Millisecond, (now-c.renewed)/env.Millisecond, relation, c.session/env.Millisecond)
	if c.refusal != api.Code_OK {
		text += fmt.Sprintf(" (the last answer was %s)", c.refusal)
	}
	return text
}
