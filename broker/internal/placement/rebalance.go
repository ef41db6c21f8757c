package placement

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// Partition is a partition whose replicas may move.
type Partition struct {
	Topic api.TopicID
	// Nodes hold its replicas now.
	Nodes Group
	// Elected is the leader that an operator has chosen, or nil. Other replicas move first.
	Elected *Node

	// Planned is set by Rebalance to the nodes that should hold the replicas.
	Planned Group
	// Crowded is set by Rebalance if Planned is spread over the racks better than Nodes.
	Crowded bool
}

// Move replaces one node of a partition by another.
type Move struct{ From, To *Node }

// Moves returns the moves from Nodes to Planned. None of them spreads the partition worse than it was
// just before, because a replica stays in its rack if that rack gets one.
func (p *Partition) Moves() (moves []Move) {
	var leaving []*Node
	targets := without(p.Planned, p.Nodes)
	for _, from := range without(p.Nodes, p.Planned) {
		if i := slices.IndexFunc(targets, from.sharesRack); i >= 0 {
			moves = append(moves, Move{from, targets[i]})
			targets = slices.Delete(targets, i, i+1)
		} else {
			leaving = append(leaving, from)
		}
	}
	for i, from := range leaving {
		moves = append(moves, Move{from, targets[i]})
	}
	return moves
}

// Rebalance plans where partitions should be. Replicas move only between the given nodes, whose Load
// it changes to the planned one.
//
// It first spreads each partition over the racks. Then it shifts replicas from the most loaded nodes
// to nodes that have at least two fewer, through other nodes if racks permit no direct move. These are
// the augmenting paths of a flow problem: when none is left, no placement with that spread is more
// even. The number of moves and the spread of each topic are only chosen greedily.
//
// For a given number of nodes, the time is about linear in the number of replicas.
func Rebalance(nodes []*Node, partitions []*Partition) {
	b := balancer{stocks: make(map[*Node]*stock)}
	for _, n := range nodes {
		b.stocks[n] = &stock{topics: make(map[api.TopicID]int)}
	}
	for _, p := range partitions {
		b.spread(p, nodes)
	}
	random := prng.New(0)
	for _, p := range partitions {
		for _, n := range b.movable(p.Planned) {
			b.stocks[n].addAnywhere(p, random)
		}
	}
	for b.level(slices.Clone(nodes)) {
	}
}

type balancer struct {
	stocks map[*Node]*stock
	// blocked has the moves that no partition allowed at some time in this call of level.
	blocked map[Move]bool
}

func (b *balancer) movable(g Group) []*Node {
	return slices.DeleteFunc(slices.Clone(g), func(n *Node) bool { return b.stocks[n] == nil })
}

// spread plans the fewest moves that spread a partition over the racks.
func (b *balancer) spread(p *Partition, nodes []*Node) {
	p.Planned, p.Crowded = slices.Clone(p.Nodes), false
	for {
		sources := b.movable(p.Planned)
		if p.Elected != nil && Group(sources).Sharing(p.Elected) > 0 {
			sources = without(sources, Group{p.Elected})
		}
		from, to, found := p.Planned.Improve(sources, nodes)
		if !found {
			return
		}
		p.Crowded = true
		p.plan(Move{from, to})
	}
}

func (p *Partition) plan(m Move) {
	p.Planned[slices.Index(p.Planned, m.From)] = m.To
	m.From.Load--
	m.To.Load++
}

// level evens out the loads, and reports whether it has improved them. It must then be called again,
// because its moves may have unblocked others.
func (b *balancer) level(nodes []*Node) (improved bool) {
	b.blocked = make(map[Move]bool)
	for len(nodes) > 0 {
		slices.SortStableFunc(nodes, func(a, b *Node) int { return a.Load - b.Load })
		if path, unreached := b.findPath(nodes); path == nil {
			nodes = unreached // the others are even among themselves, and can give nothing away
		} else if b.shift(path) {
			improved = true
		}
	}
	return improved
}

// findPath searches breadth first for moves that lead from a most loaded node to one with at least two
// replicas fewer. It returns them from last to first, or else the nodes that it has not reached. nodes
// must ascend by load.
func (b *balancer) findPath(nodes []*Node) (path []Move, unreached []*Node) {
	most := nodes[len(nodes)-1].Load
	below := func(load int) int { return slices.IndexFunc(nodes, func(n *Node) bool { return n.Load >= load }) }
	targets, between, frontier := nodes[:below(most-1)], nodes[below(most-1):below(most)], nodes[below(most):]
	previous := make(map[*Node]*Node)
	for len(frontier) > 0 && len(targets) > 0 {
		if m, found := b.findMove(frontier, targets); found {
			for ; m.From != nil; m = (Move{previous[m.From], m.From}) {
				path = append(path, m)
			}
			return path, nil
		}
		var next []*Node
		for _, n := range between {
			if m, found := b.findMove(frontier, []*Node{n}); found {
				previous[n], next = m.From, append(next, n)
			}
		}
		frontier, between = next, without(between, next)
	}
	return nil, slices.Concat(targets, between)
}

// findMove returns the first move from a source to a target that some partition allows.
func (b *balancer) findMove(sources, targets []*Node) (m Move, found bool) {
	for _, m.From = range sources {
		for _, m.To = range targets {
			if b.isOpen(m) {
				return m, true
			}
		}
	}
	return Move{}, false
}

func (b *balancer) isOpen(m Move) bool {
	if b.blocked[m] {
		return false
	}
	b.blocked[m] = !b.stocks[m.From].seek(m)
	return !b.blocked[m]
}

// shift plans the moves of a path. It returns false if one of them has blocked the next. The loads are
// then no less even than before.
func (b *balancer) shift(path []Move) bool {
	for _, m := range path {
		if !b.isOpen(m) {
			return false
		}
		b.stocks[m.From].give(m, b.stocks[m.To]).plan(m)
	}
	return true
}
