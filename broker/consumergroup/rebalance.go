package consumergroup

import (
	"maps"
	"slices"
)

// beginGeneration begins a rebalance. The group's assignor decides which member is to
// own each partition. A free partition goes to its new owner immediately. Any other partition stays
// with its present owner until that owner gives it up in a heartbeat.
//
// A member also loses partitions if
//   - their topic is deleted (removeTopics in topics.go);
//   - a new client takes over its static name, and with it the partitions (replace in members.go);
//   - it leaves (State.leave in members.go). The coordinator makes it leave when it is silent, or
//     too slow to give a partition up (Shard.checkSessions in package coordinator);
//   - its client drops them by itself, because the application stops polling, a release is overdue,
//     or the heartbeats stay unanswered (endIfNotPolled and endIfExpired in package client/core).
func (g *group) beginGeneration() {
	g.generation++
	g.due = false
	members, guests := g.sortedMembers(), g.guests()
	if g.isShare() {
		g.assignShares(members)
		return
	}
	g.inherit(guests)
	candidates := g.candidates(members)
	if len(members) > 0 {
		assign(assignorOf(members), candidates, g.topics)
	}
	before := g.targets
	g.targets = make(map[Partition]*member, len(before))
	for i, m := range members {
		g.setTarget(m, candidates[i].assigned, before)
	}
	for _, m := range guests {
		if m.kafka.behind++; m.kafka.ready {
			g.endJoin(m)
		}
	}
}

// assignorOf returns the assignor of the oldest member that can ask for one.
func assignorOf(members []*member) Assignor {
	if i := slices.IndexFunc(members, func(m *member) bool { return !m.isClassic() }); i >= 0 {
		return members[i].assignor
	}
	return Sticky
}

// candidates converts members to the form that assignors use.
func (g *group) candidates(members []*member) []*candidate {
	at := make(map[string]int)
	for i, t := range g.topics {
		at[t.Name] = i
	}
	list := make([]*candidate, len(members))
	for i, m := range members {
		c := &candidate{id: m.id, owned: m.owned}
		if i > 0 && slices.Equal(members[i-1].topics, m.topics) {
			c.wants = list[i-1].wants // most members want the same topics
		} else {
			c.wants = make([]bool, len(g.topics))
			for _, name := range m.topics {
				if t, known := at[name]; known {
					c.wants[t] = true
				}
			}
		}
		list[i] = c
	}
	return list
}

// setTarget sets the partitions that a member is to own, and grants it the free ones immediately.
// The new assignment may let the member keep a partition that it was told to give up. The member
// then gets a new epoch, so that a delayed Sync of the old epoch cannot free that partition.
func (g *group) setTarget(m *member, assigned []Partition, before map[Partition]*member) {
	var kept []Partition
	for _, p := range assigned {
		g.targets[p] = m
		if g.owners[p].member == m.id && before[p] != m {
			kept = append(kept, p)
		}
	}
	if len(kept) > 0 {
		g.epochs.giveNewEpoch(m)
		for _, p := range kept {
			g.setOwner(p, m, g.owners[p].since, m.epoch)
		}
	}
	g.grant(m, assigned)
}

// grantFreed grants freed partitions to the members that are to own them.
func (g *group) grantFreed(freed []Partition) {
	heirs := make(map[MemberID][]Partition)
	for _, p := range freed {
		if heir := g.targets[p]; heir != nil {
			heirs[heir.id] = append(heirs[heir.id], p)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(heirs)) {
		g.grant(g.members[id], heirs[id])
	}
}

// grant makes a member the owner of those partitions in a list that have no owner.
func (g *group) grant(m *member, list []Partition) {
	free := slices.DeleteFunc(slices.Clone(list), func(p Partition) bool {
		_, owned := g.owners[p]
		return owned
	})
	if len(free) == 0 {
		return
	}
	g.epochs.giveNewEpoch(m)
	for _, p := range free {
		g.setOwner(p, m, m.epoch, m.epoch)
	}
}
