package placement

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// holdings has the planned partitions of one topic, by node.
type holdings map[*Node][]*Partition

// exchanger spreads topics over nodes whose loads are even already.
type exchanger struct {
	nodes  []*Node
	topics []holdings
}

// spreadTopics moves replicas from a node to one that has at least two fewer of their topic. If that
// would make the loads less even, a replica of another topic goes the other way. Without racks there
// always is such a replica, so each topic's counts end within one of each other.
//
// It ends, because each step lowers the sum of the squares of those counts.
func spreadTopics(nodes []*Node, partitions []*Partition) {
	e, byID := exchanger{nodes: nodes}, make(map[api.TopicID]holdings)
	for _, p := range partitions {
		if byID[p.Topic] == nil {
			byID[p.Topic] = make(holdings)
			e.topics = append(e.topics, byID[p.Topic])
		}
		for _, n := range p.Planned {
			byID[p.Topic][n] = append(byID[p.Topic][n], p)
		}
	}
	for again := true; again; {
		again = false
		for _, topic := range e.topics {
			for e.improve(topic) {
				again = true
			}
		}
	}
}

// improve spreads a topic one step better, and reports whether that was possible.
func (e *exchanger) improve(topic holdings) bool {
	nodes := slices.SortedStableFunc(slices.Values(e.nodes), func(a, b *Node) int { return topic.surplus(Move{a, b}) })
	for _, from := range slices.Backward(nodes) {
		for _, to := range nodes {
			m := Move{from, to}
			if topic.surplus(m) < 2 {
				break
			}
			if p := topic.cheapest(m); p != nil && (from.Load > to.Load || e.giveBack(Move{to, from})) {
				topic.plan(p, m)
				return true
			}
		}
	}
	return false
}

// giveBack plans a move of some topic that is spread no worse by it, and reports whether there is one.
func (e *exchanger) giveBack(m Move) bool {
	var best holdings
	var moved *Partition
	for _, topic := range e.topics {
		if topic.surplus(m) < max(1, best.surplus(m)) {
			continue
		}
		if p := topic.cheapest(m); p != nil && (topic.surplus(m) > best.surplus(m) || p.cost(m) < moved.cost(m)) {
			best, moved = topic, p
		}
	}
	if moved != nil {
		best.plan(moved, m)
	}
	return moved != nil
}

// surplus says how many more replicas the source of a move has than its target.
func (h holdings) surplus(m Move) int { return len(h[m.From]) - len(h[m.To]) }

// cheapest returns the best partition for a move, or nil if none allows it.
func (h holdings) cheapest(m Move) (best *Partition) {
	for _, p := range h[m.From] {
		if (best == nil || p.cost(m) < best.cost(m)) && p.Planned.Allows(m.From, m.To) {
			best = p
		}
	}
	return best
}

func (h holdings) plan(p *Partition, m Move) {
	i := slices.Index(h[m.From], p)
	h[m.From], h[m.To] = slices.Delete(h[m.From], i, i+1), append(h[m.To], p)
	p.plan(m)
}
