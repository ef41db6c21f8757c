package consumergroup

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Assignor is a rule for spreading partitions over members. The numbers are stored in logs, so they
// never change.
type Assignor byte

// The assignors.
const (
	// Sticky gives members equally many partitions, give or take one, as far as their subscriptions
	// allow. It moves no partition without need.
	Sticky Assignor = iota
	// Range gives each member consecutive partitions of each topic. If topics have equal partition
	// counts and subscribers, a member gets the same partition numbers in each.
	Range
	// RoundRobin deals out the partitions of all topics one by one.
	RoundRobin
)

// assignors is the number of assignors.
const assignors = 3

// candidate is a member as an assignor sees it.
type candidate struct {
	id       MemberID
	wants    []bool // wants[i]: the member subscribes to the i-th topic
	owned    map[Partition]bool
	assigned []Partition
	load     int // number of partitions that it has got so far
}

// assign spreads the partitions of topics over members, and stores each member's share in
// candidate.assigned. Both members and topics must be sorted by id.
func assign(rule Assignor, members []*candidate, topics []Topic) {
	switch rule {
	case Range:
		assignRange(members, topics)
	case RoundRobin:
		assignRoundRobin(members, topics)
	default:
		assignSticky(members, topics)
	}
}

// wanting returns the indexes of the members that want a topic.
func wanting(members []*candidate, topic int) []int {
	var all []int
	for i, c := range members {
		if c.wants[topic] {
			all = append(all, i)
		}
	}
	return all
}

func assignRange(members []*candidate, topics []Topic) {
	for i, t := range topics {
		all := wanting(members, i)
		next := int32(0)
		for rank, at := range all {
			share := t.Partitions / int32(len(all))
			if int32(rank) < t.Partitions%int32(len(all)) {
				share++
			}
			for range share {
				members[at].assigned = append(members[at].assigned, Partition{t.ID, api.Partition(next)})
				next++
			}
		}
	}
}

func assignRoundRobin(members []*candidate, topics []Topic) {
	turn := 0 // index of the member whose turn it is, if it wants the topic
	for i, t := range topics {
		all := wanting(members, i)
		if len(all) == 0 {
			continue
		}
		rank, _ := slices.BinarySearch(all, turn)
		for n := range t.Partitions {
			at := all[rank%len(all)]
			members[at].assigned = append(members[at].assigned, Partition{t.ID, api.Partition(n)})
			rank, turn = rank+1, at+1
		}
	}
}

// assignSticky balances the members and moves few partitions. It has three steps:
//
//  1. Each member starts with the partitions that it owns.
//  2. Each free partition goes to the member that has the fewest.
//  3. Among members that want the same topics, partitions move from the member with the most to
//     the one with the fewest, until the two differ by less than two.
//
// Step 3 terminates, because each move makes the sum of the squared loads smaller. A member first
// loses the partitions that it has just been given, so that few partitions change their owner.
func assignSticky(members []*candidate, topics []Topic) {
	owners := ownersOf(members, topics)
	classes := classesOf(members, topics)
	for _, k := range classes {
		k.keep(owners)
	}
	for _, k := range classes {
		k.assignFree(owners)
	}
	for again := true; again; {
		again = false
		for _, k := range classes {
			again = k.evenOut() || again
		}
	}
	for _, k := range classes {
		for _, c := range k.among {
			c.assigned = append(c.assigned, k.held[c.id]...)
		}
	}
	for _, c := range members {
		slices.SortFunc(c.assigned, comparePartitions)
	}
}

// ownersOf returns the owner of each partition, as owners[index of the topic][partition]. It is nil
// if there is no owner, or if the owner no longer wants the topic.
func ownersOf(members []*candidate, topics []Topic) [][]*candidate {
	at := make(map[api.TopicID]int)
	owners := make([][]*candidate, len(topics))
	for i, t := range topics {
		at[t.ID], owners[i] = i, make([]*candidate, t.Partitions)
	}
	for _, c := range members {
		//detvet:allow maporder a partition has one owner
		for p := range c.owned {
			if i, known := at[p.Topic]; known && c.wants[i] && int(p.Number) < len(owners[i]) {
				owners[i][p.Number] = c
			}
		}
	}
	return owners
}

// class is a set of topics that have exactly the same subscribers (class.among). In most groups all
// members subscribe to the same topics, so there is one class.
type class struct {
	among  []*candidate
	topics []int // indexes in the list of topics, ascending
	ids    []api.TopicID
	held   map[MemberID][]Partition // the partitions of these topics that each member has so far
}

func classesOf(members []*candidate, topics []Topic) []*class {
	var classes []*class
	known := make(map[string]*class) // by the set of members that want its topics
	for i, t := range topics {
		all, key := wanting(members, i), make([]byte, len(members))
		if len(all) == 0 {
			continue
		}
		for _, at := range all {
			key[at] = 1
		}
		k := known[string(key)]
		if k == nil {
			k = &class{held: make(map[MemberID][]Partition)}
			for _, at := range all {
				k.among = append(k.among, members[at])
			}
			known[string(key)], classes = k, append(classes, k)
		}
		k.topics, k.ids = append(k.topics, i), append(k.ids, t.ID)
	}
	return classes
}

// each visits the partitions of k's topics in ascending order, and passes each to the callback
// together with its current owner, or nil.
func (k *class) each(owners [][]*candidate, do func(Partition, *candidate)) {
	for i, topic := range k.topics {
		for n, owner := range owners[topic] {
			do(Partition{k.ids[i], api.Partition(n)}, owner)
		}
	}
}

// keep gives each owned partition to its owner.
func (k *class) keep(owners [][]*candidate) {
	k.each(owners, func(p Partition, owner *candidate) {
		if owner != nil {
			k.assignTo(p, owner)
		}
	})
}

// assignFree gives each free partition to the member with the smallest load.
func (k *class) assignFree(owners [][]*candidate) {
	least := newRanking(k.among, leastFirst)
	k.each(owners, func(p Partition, owner *candidate) {
		if owner == nil {
			k.assignTo(p, least.list[0])
			heap.Fix(least, 0)
		}
	})
}

func (k *class) assignTo(p Partition, to *candidate) {
	k.held[to.id] = append(k.held[to.id], p)
	to.load++
}

// evenOut moves partitions of the class from the member with the most partitions to the one with
// the fewest, until the two differ by less than two. It reports whether it has moved any.
//
// The heap "most" finds the next giver, and the heap "least" the next receiver. After a move, only
// the giver's place in "most" and the receiver's place in "least" are updated. That is enough,
// because a giver never receives a partition, and a receiver never gives one.
func (k *class) evenOut() bool {
	moved := false
	holders := slices.DeleteFunc(slices.Clone(k.among), func(c *candidate) bool { return len(k.held[c.id]) == 0 })
	most, least := newRanking(holders, mostFirst), newRanking(k.among, leastFirst)
	for len(most.list) > 0 && most.list[0].load >= least.list[0].load+2 {
		from, to := most.list[0], least.list[0]
		held := k.held[from.id]
		last := len(held) - 1
		k.held[from.id] = held[:last]
		from.load--
		k.assignTo(held[last], to)
		heap.Fix(least, 0)
		if last == 0 {
			heap.Pop(most)
		} else {
			heap.Fix(most, 0)
		}
		moved = true
	}
	return moved
}

// ranking is a heap of candidates, by load and id.
type ranking struct {
	list  []*candidate
	order func(a, b *candidate) int
}

func newRanking(among []*candidate, order func(a, b *candidate) int) *ranking {
	r := &ranking{slices.Clone(among), order}
	heap.Init(r)
	return r
}

func leastFirst(a, b *candidate) int {
	return cmp.Or(cmp.Compare(a.load, b.load), cmp.Compare(a.id, b.id))
}
func mostFirst(a, b *candidate) int {
	return cmp.Or(cmp.Compare(b.load, a.load), cmp.Compare(a.id, b.id))
}

// Len implements heap.Interface.
func (r *ranking) Len() int { return len(r.list) }

// Less implements heap.Interface.
func (r *ranking) Less(i, j int) bool { return r.order(r.list[i], r.list[j]) < 0 }

// Swap implements heap.Interface.
func (r *ranking) Swap(i, j int) { r.list[i], r.list[j] = r.list[j], r.list[i] }

// Push implements heap.Interface.
func (r *ranking) Push(c any) { r.list = append(r.list, c.(*candidate)) }

// Pop implements heap.Interface.
func (r *ranking) Pop() any {
	last := r.list[len(r.list)-1]
	r.list = r.list[:len(r.list)-1]
	return last
}
