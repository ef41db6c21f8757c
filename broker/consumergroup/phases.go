package consumergroup

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// phase is the step of a classic group's rebalance. The numbers are stored, so they never change.
type phase byte

const (
	// empty: the group has no classic members.
	empty phase = iota
	// gathering: the first members have joined, and wait a moment for more.
	gathering
	// preparing: the group waits for all members to join again.
	preparing
	// completing: a generation has begun, and waits for its leader's assignments.
	completing
	stable
)

// A group gathers for gatherEach for each member, and for gatherMost at most. So members that start
// together share their first generation, and a single one starts soon. Kafka waits 3 s at least.
const gatherEach, gatherMost api.Milliseconds = 500, 3_000

func (c *classicState) isJoining() bool { return c.phase == gathering || c.phase == preparing }

// prepare asks all members to join again, unless they were asked already.
func (g *group) prepare() {
	switch g.classic.phase {
	case empty:
		g.classic.phase = gathering
	case completing, stable:
		g.classic.phase = preparing
		for _, m := range g.sortedMembers() {
			m.kafka.ready = false
		}
	}
}

func (g *group) completeIfReady() {
	if g.classic.phase == preparing && !g.hasLaggard() {
		g.complete()
	}
}

// hasLaggard reports whether the group waits for the join or the sync of some member.
func (g *group) hasLaggard() bool {
	//detvet:allow maporder whether there is any does not depend on the order
	for _, m := range g.members {
		if !m.kafka.ready {
			return true
		}
	}
	return false
}

// complete begins a generation. Its leader must have joined, so nothing happens if only absent
// static members are left.
func (g *group) complete() {
	c, members := &g.classic, g.sortedMembers()
	oldest := slices.IndexFunc(members, func(m *member) bool { return m.kafka.ready })
	if oldest < 0 {
		return
	}
	if leader := g.members[c.leader]; leader == nil || !leader.kafka.ready {
		c.leader = members[oldest].id
	}
	g.generation++
	c.phase, c.protocol = completing, g.vote()
	for _, m := range members {
		m.kafka.ready, m.kafka.assignment, m.kafka.behind = false, nil, 0
	}
}

// vote returns the protocol that most members prefer, of those that all offer. The leader's
// preference breaks a tie.
func (g *group) vote() string {
	candidates := g.commonProtocols(g.members[g.classic.leader].kafka.protocols, nil)
	votes := make(map[string]int)
	for _, m := range g.sortedMembers() {
		first := slices.IndexFunc(m.kafka.protocols, func(p *api.NamedBytes) bool { return slices.Contains(candidates, p.GetName()) })
		votes[m.kafka.protocols[first].GetName()]++
	}
	return slices.MaxFunc(candidates, func(a, b string) int { return cmp.Compare(votes[a], votes[b]) })
}

// commonProtocols returns the names of those protocols of a list that all classic members offer. One
// member, which may be nil, is not asked.
func (g *group) commonProtocols(list []*api.NamedBytes, except *member) []string {
	var names []string
	for _, p := range list {
		names = append(names, p.GetName())
	}
	//detvet:allow maporder an intersection does not depend on the order
	for _, m := range g.members {
		if m != except && m.isClassic() {
			names = slices.DeleteFunc(names, func(name string) bool { return m.kafka.protocol(name) == nil })
		}
	}
	return names
}

// distribute ends a rebalance with the leader's assignments.
func (g *group) distribute(assignments []*api.NamedBytes) {
	for _, a := range assignments {
		if m := g.tokens[a.GetName()]; m != nil {
			m.kafka.assignment = a.GetData()
		}
	}
	g.classic.phase = stable
}

// Wait names one wait of a classic group for its members.
type Wait struct {
	Generation Generation
	// Joins: the group waits for the joins that end the generation. Otherwise it waits for its syncs.
	Joins bool
}

// Waiting returns what a classic group waits for, and how long that may take in all. The time is 0
// if it waits for nothing. The leader enforces it with EncodeTimeout.
func (s *State) Waiting(name string) (w Wait, limit api.Milliseconds) {
	g := s.groups[name]
	if !g.hasClassicMembers() || g.classic.phase == stable && !g.hasLaggard() {
		return Wait{}, 0
	}
	//detvet:allow maporder a maximum does not depend on the order
	for _, m := range g.members {
		limit = max(limit, m.rebalance)
	}
	if g.classic.phase == gathering {
		limit = min(limit, gatherMost, gatherEach*api.Milliseconds(len(g.members)))
	}
	return Wait{g.generation, g.classic.isJoining()}, limit
}

// Gathers reports whether a classic group's first members have joined, and wait a moment for more.
func (s *State) Gathers(name string) bool {
	g := s.groups[name]
	return g.hasClassicMembers() && g.classic.phase == gathering
}

// timeout ends a wait, unless it is over. The members that are late are removed. A static member that
// has not joined stays until its session ends, because its client may be restarting.
func (s *State) timeout(name string, w Wait, out *Outcome) {
	if now, limit := s.Waiting(name); limit == 0 || now != w {
		return
	}
	g := s.groups[name]
	for _, m := range g.sortedMembers() {
		if !m.kafka.ready && (!w.Joins || m.instance == "") {
			g.removeMember(m)
		}
	}
	if w.Joins && len(g.members) > 0 {
		g.complete()
		return
	}
	s.afterLeave(name, out)
}
