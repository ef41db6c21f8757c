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
// even. At last it spreads each topic, by exchanges that leave the loads as even. The number of moves is
// only chosen greedily.
func Rebalance(nodes []*Node, partitions []*Partition) {
	evenLoads(nodes, partitions)
	spreadTopics(nodes, partitions)
}

// evenLoads takes a time that is about linear in the number of replicas, for a given number of nodes.
func evenLoads(nodes []*Node, partitions []*Partition) {
	for b := spreadAll(nodes, partitions); b.improve(sampleSize); {
	}
}

// Review begins like Rebalance, and reports whether the loads could be more even. It is faster, because
// it stops at the first improvement, and does not care which partitions move. The planned groups are
// spread over the racks as well as at the end.
func Review(nodes []*Node, partitions []*Partition) (uneven bool) {
	before := sumOfSquares(nodes)
	for b := spreadAll(nodes, partitions); sumOfSquares(nodes) >= before; {
		if !b.improve(0) {
			return false
		}
	}
	return true
}

// sumOfSquares is the lower, the more evenly the nodes share their load.
func sumOfSquares(nodes []*Node) (sum int64) {
	for _, n := range nodes {
		sum += int64(n.Load) * int64(n.Load)
	}
	return sum
}

// balancer evens out loads.
type balancer struct {
	stocks map[*Node]*stock
	// open has the nodes whose load may still change.
	open []*Node
}

// spreadAll spreads the partitions over the racks, and returns a balancer for the result.
func spreadAll(nodes []*Node, partitions []*Partition) *balancer {
	b := &balancer{open: slices.Clone(nodes), stocks: make(map[*Node]*stock)}
	for _, n := range nodes {
		b.stocks[n] = newStock()
	}
	for _, p := range partitions {
		b.spread(p)
	}
	random := prng.New(0)
	for _, p := range partitions {
		for _, n := range b.movable(p.Planned) {
			b.stocks[n].addAnywhere(p, random)
		}
		b.countObstacles(p, +1)
	}
	return b
}

func (b *balancer) countObstacles(p *Partition, delta int) {
	for _, n := range p.Planned {
		if s := b.stocks[n]; s != nil {
			s.countObstacles(n, p.Planned, delta)
		}
	}
}

func (b *balancer) movable(g Group) []*Node {
	return slices.DeleteFunc(slices.Clone(g), func(n *Node) bool { return b.stocks[n] == nil })
}

// spread plans the fewest moves that spread a partition over the racks.
func (b *balancer) spread(p *Partition) {
	p.Planned, p.Crowded = slices.Clone(p.Nodes), false
	for {
		sources := b.movable(p.Planned)
		if p.Elected != nil && Group(sources).Sharing(p.Elected) > 0 {
			sources = without(sources, Group{p.Elected})
		}
		from, to, found := p.Planned.Improve(sources, b.open)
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

// improve makes the loads one step more even, and reports whether that was possible. For each move it
// compares a sample of partitions.
func (b *balancer) improve(sample int) bool {
	for len(b.open) > 0 {
		slices.SortStableFunc(b.open, func(a, b *Node) int { return a.Load - b.Load })
		if path, unreached := b.findPath(b.open); path == nil {
			b.open = unreached // the others are even among themselves, and can give nothing away
		} else if b.shift(path, sample) {
			return true
		}
	}
	return false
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
	for _, from := range sources {
		if i := slices.IndexFunc(targets, b.stocks[from].canGive); i >= 0 {
			return Move{from, targets[i]}, true
		}
	}
	return Move{}, false
}

// shift plans the moves of a path. It returns false if one of them has blocked the next. The loads are
// then no less even than before.
func (b *balancer) shift(path []Move, sample int) bool {
	for _, m := range path {
		if !b.stocks[m.From].canGive(m.To) {
			return false
		}
		p := b.stocks[m.From].give(m, b.stocks[m.To], sample)
		b.countObstacles(p, -1)
		p.plan(m)
		b.countObstacles(p, +1)
	}
	return true
}
