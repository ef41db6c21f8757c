package consumergroup

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// assignShares gives the members of a share group their partitions. They get them at once, because the
// locks on records keep two readers apart.
func (g *group) assignShares(members []*member) {
	if len(members) == 0 {
		return
	}
	candidates, withheld := g.candidates(members), g.extend()
	classes, classOf := classesOf(candidates, g.topics), make(map[api.TopicID]*class)
	for _, k := range classes {
		for _, id := range k.ids {
			classOf[id] = k
		}
	}
	for _, m := range members {
		for _, p := range m.shared {
			if k := classOf[p.Topic]; k != nil {
				k.held[m.id] = append(k.held[m.id], p)
			}
		}
	}
	for _, k := range classes {
		k.share(g.topics, withheld)
	}
	for i, m := range members {
		assigned := candidates[i].assigned
		if slices.SortFunc(assigned, comparePartitions); !slices.Equal(assigned, m.shared) {
			m.shared = assigned
			g.epochs.giveNewEpoch(m)
		}
		for _, p := range assigned {
			g.shares.used[p] = true
		}
	}
}

// share assigns the partitions of a class. k.held has the former assignment.
func (k *class) share(topics []Topic, withheld map[Partition]bool) {
	var all []Partition
	for _, i := range k.topics {
		for n := range topics[i].Partitions {
			all = append(all, Partition{topics[i].ID, api.Partition(n)})
		}
	}
	if all = slices.DeleteFunc(all, func(p Partition) bool { return withheld[p] }); len(all) == 0 {
		return
	}
	s := newSeating(all, len(k.among))
	for _, most := range []int{s.least, s.least + 1} {
		for i, c := range k.among {
			k.held[c.id] = s.keep(i, k.held[c.id], most)
		}
	}
	s.fill(all)
	for i, c := range k.among {
		c.assigned = append(c.assigned, s.taken[i]...)
	}
}

// seating balances as Kafka does. All partitions have equally many seats, just enough that each member
// gets one. All members take equally many, give or take one.
type seating struct {
	free  map[Partition]int
	taken [][]Partition // by member
	// Each member gets at least least seats. extra more members may get another.
	least, extra int
}

func newSeating(all []Partition, members int) *seating {
	each := (members + len(all) - 1) / len(all)
	s := &seating{make(map[Partition]int, len(all)), make([][]Partition, members), each * len(all) / members, each * len(all) % members}
	for _, p := range all {
		s.free[p] = each
	}
	return s
}

// keep gives a member its former seats until it has the most. It returns those that it has not tried.
func (s *seating) keep(member int, former []Partition, most int) []Partition {
	for ; len(former) > 0 && len(s.taken[member]) < most && (most == s.least || s.extra > 0); former = former[1:] {
		if s.free[former[0]] > 0 {
			s.take(member, former[0])
		}
	}
	return former
}

// fill deals the free seats out in rounds, so that each topic is spread over the members.
//
// Nobody gets two seats of one partition. If partitions have several, least is 1. And the members with
// an extra seat, together with those of any one partition, are fewer than all.
func (s *seating) fill(all []Partition) {
	var free []Partition
	for _, p := range all {
		for range s.free[p] {
			free = append(free, p)
		}
	}
	for round := range s.least {
		for member := range s.taken {
			if len(s.taken[member]) == round {
				s.take(member, free[0])
				free = free[1:]
			}
		}
	}
	for _, p := range free {
		s.take(slices.IndexFunc(s.taken, func(has []Partition) bool { return len(has) == s.least && !slices.Contains(has, p) }), p)
	}
}

func (s *seating) take(member int, p Partition) {
	s.free[p]--
	if s.taken[member] = append(s.taken[member], p); len(s.taken[member]) > s.least {
		s.extra--
	}
}
