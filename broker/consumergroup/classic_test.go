package consumergroup

import (
	"cmp"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
)

// classicClient follows Kafka's protocol, one request at a time.
type classicClient struct {
	join *api.ClassicJoinRequest
	// step sends the next request, and waits returns its answer once there is one.
	step  func(*rapid.T, *classicClient)
	waits func(*State, string, *api.KafkaMember) *api.Response
	// members is what a leader was told. reads is the assignment in use.
	members []*api.KafkaMemberInfo
	reads   string
}

// classicModel runs three clients, of which the last is static, against a state.
type classicModel struct {
	state   *State
	clients [3]*classicClient
	ids     int
}

func (m *classicModel) restart(i int, protocols ...string) {
	m.clients[i] = &classicClient{join: newClassic("", []string{"", "", "static"}[i], protocols...), step: m.join}
}

func (m *classicModel) apply(t *rapid.T, sender *classicClient, data []byte) {
	out := m.state.Apply(data)
	m.state = restarted(t, m.state)
	if out.Code != api.Code_OK {
		out.Response = &api.Response{Error: &api.Error{Code: out.Code}}
	}
	if sender != nil {
		m.hear(t, sender, out.Response)
	}
	for _, c := range m.clients {
		if c.waits != nil {
			m.hear(t, c, c.waits(m.state, "c", c.join.Member))
		}
	}
}

func (m *classicModel) join(t *rapid.T, c *classicClient) {
	q := c.join
	if q.Admission = api.ClassicJoinRequest_KNOWN; q.Member.Id == "" {
		m.ids++
		if q.Member.Id, q.Admission = fmt.Sprint(m.ids), api.ClassicJoinRequest_RESERVE; q.Member.Instance != "" {
			q.Admission = api.ClassicJoinRequest_NEW
		}
	}
	c.waits, c.reads = (*State).Joined, ""
	m.apply(t, c, EncodeClassicJoin(tag, now, q))
}

func shareOf(who *api.KafkaMember) string {
	return fmt.Sprint(cmp.Or(who.Instance, who.Id), "@", who.Generation)
}

func (m *classicModel) sync(t *rapid.T, c *classicClient) {
	q := &api.ClassicSyncRequest{Group: "c", Member: c.join.Member}
	for _, other := range c.members {
		q.Assignments = append(q.Assignments, &api.NamedBytes{Name: other.Member.Id, Data: []byte(shareOf(other.Member))})
	}
	c.waits = (*State).Synced
	m.apply(t, c, EncodeClassicSync(tag, now, q))
}

func (m *classicModel) beat(t *rapid.T, c *classicClient) {
	r := m.state.ClassicBeat("c", c.join.Member)
	current := r.GetError() == nil || r.GetError().GetCode() == api.Code_REBALANCE_IN_PROGRESS
	if out := m.state.Apply(commitAs("c", c.join.Member, 0)); current != (out.Code == api.Code_OK) {
		t.Fatalf("the heartbeat gets %v, and the commit %v", r, out.Code)
	}
	if r.GetError().GetCode() == api.Code_ILLEGAL_GENERATION && c.join.Member.Instance == "" {
		t.Fatalf("a generation began while member %s was reading", c.reads)
	}
	m.hear(t, c, r)
}

func (m *classicModel) hear(t *rapid.T, c *classicClient, r *api.Response) {
	switch code := r.GetError().GetCode(); {
	case r == nil:
		return
	case r.GetClassicJoin() != nil:
		c.step, c.members, c.join.Member.Generation = m.sync, r.GetClassicJoin().Members, r.GetClassicJoin().Generation
	case r.GetClassicSync() != nil:
		if c.step, c.reads = m.beat, string(r.GetClassicSync().Assignment); c.reads != shareOf(c.join.Member) {
			t.Fatalf("%v gets the assignment %q", c.join.Member, c.reads)
		}
	case code == api.Code_UNKNOWN_MEMBER:
		c.step, c.join.Member.Id = m.join, ""
	case code != api.Code_OK:
		c.step = m.join
	}
	c.waits = nil
}

func (m *classicModel) timeout(t *rapid.T) {
	w, _ := m.state.Waiting("c")
	m.apply(t, nil, EncodeTimeout(tag, now, "c", w))
}

func (m *classicModel) disturb(t *rapid.T) {
	i := rapid.IntRange(0, 2).Draw(t, "client")
	switch c, what := m.clients[i], rapid.IntRange(0, 15).Draw(t, "what"); {
	case what == 15:
		m.restart(i, rapid.SampledFrom([]string{"p", "q"}).Draw(t, "preferred"), "p")
	case what == 14:
		m.apply(t, nil, leaveOf("c", c.join.Member.Id))
	case what == 13:
		c.waits, c.step = nil, m.join // the answer is lost
	case what > 10:
		m.timeout(t)
	case c.waits == nil:
		c.step(t, c)
	}
}

// settle lets the clients run. Timeouts are rare, so they remove only members without a client.
func (m *classicModel) settle(t *rapid.T) {
	for n := 1; n < 80; n++ {
		if c := m.clients[n%3]; c.waits == nil {
			c.step(t, c)
		}
		if n%20 == 0 {
			m.timeout(t)
		}
	}
	for _, c := range m.clients {
		if r := m.state.ClassicBeat("c", c.join.Member); r.GetError() != nil || c.reads == "" || m.state.Rebalancing("c") {
			t.Fatalf("%v reads %q and hears %v in %v", c.join.Member, c.reads, r, m.state.Mode("c"))
		}
	}
}

// Whatever is lost, members get the assignment that was made for them, no generation overtakes a
// member, only current members commit, and the group settles. The state restarts after each command.
func TestClassicGroupAgainstClients(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &classicModel{state: New(api.KafkaLevel, 0)}
		for i := range m.clients {
			m.restart(i, "q", "p")
		}
		for range 3 {
			t.Repeat(map[string]func(*rapid.T){"disturb": m.disturb})
			m.settle(t)
		}
	})
}
