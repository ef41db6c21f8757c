package placement

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

// sampleSize is how many of a node's partitions are compared for one move. To compare all would take
// quadratic time.
const sampleSize = 64

// stock is the partitions that are planned for one node.
type stock struct {
	// ring is shuffled, so that any stretch of it is a fair sample of the topics.
	ring []*Partition
	// cursor, modulo the ring's length, is where the next search begins.
	cursor int
	// topics counts the ring's partitions by topic.
	topics map[api.TopicID]int
	// fullRacks counts, for each rack, the ring's partitions that a move there would spread worse.
	// holders counts, for each node, the remaining partitions that have a replica there already.
	fullRacks map[string]int
	holders   map[*Node]int
}

func newStock() *stock {
	return &stock{topics: make(map[api.TopicID]int), fullRacks: make(map[string]int), holders: make(map[*Node]int)}
}

// countObstacles adds delta to the racks and nodes to which the stock's owner cannot give a group's replica.
func (s *stock) countObstacles(owner *Node, g Group, delta int) {
	sharing := g.Sharing(owner)
	for i, n := range g {
		switch {
		case n == owner:
		case n.Rack == "" || n.sharesRack(owner) || g.Sharing(n) < sharing:
			s.holders[n] += delta
		case g[:i].Sharing(n) == 0: // once for each rack
			s.fullRacks[n.Rack] += delta
		}
	}
}

// canGive reports whether any partition allows a move to another node.
func (s *stock) canGive(to *Node) bool { return s.fullRacks[to.Rack]+s.holders[to] < len(s.ring) }

func (s *stock) add(p *Partition) {
	s.ring = append(s.ring, p)
	s.topics[p.Topic]++
}

func (s *stock) addAnywhere(p *Partition, random *prng.Stream) {
	s.add(p)
	at := random.Below(int64(len(s.ring)))
	s.ring[len(s.ring)-1], s.ring[at] = s.ring[at], p
}

// seek advances the cursor to a partition that allows a move.
func (s *stock) seek(m Move) {
	for range s.ring {
		if s.cursor %= len(s.ring); s.ring[s.cursor].Planned.Allows(m.From, m.To) {
			return
		}
		s.cursor++
	}
	panic(fmt.Sprintf("placement: none of %d replicas can move from node %d to node %d", len(s.ring), m.From.ID, m.To.ID))
}

// give passes the cheapest partition of a sample to another stock. canGive must be true.
func (s *stock) give(m Move, to *stock, sample int) *Partition {
	s.seek(m)
	best, least := s.cursor, s.cost(s.ring[s.cursor], m, to)
	for range min(sample, len(s.ring)) {
		s.cursor = (s.cursor + 1) % len(s.ring)
		if p := s.ring[s.cursor]; p.Planned.Allows(m.From, m.To) {
			if cost := s.cost(p, m, to); slices.Compare(cost[:], least[:]) < 0 {
				best, least = s.cursor, cost
			}
		}
	}
	p, last := s.ring[best], len(s.ring)-1
	s.ring[best], s.ring = s.ring[last], s.ring[:last]
	s.topics[p.Topic]--
	to.add(p)
	return p
}

// cost rates a partition for a move: by its own cost, and then by how much of the topic the target has
// compared with the source.
func (s *stock) cost(p *Partition, m Move, to *stock) [2]int {
	return [...]int{p.cost(m), to.topics[p.Topic] - s.topics[p.Topic]}
}

// cost counts the copies that a move adds to the plan; to amend a planned move is free. An elected
// leader costs more than any other replica.
func (p *Partition) cost(m Move) (cost int) {
	const elected = 3
	if p.Elected == m.From {
		cost += elected
	}
	if slices.Contains(p.Nodes, m.From) {
		cost++
	}
	if slices.Contains(p.Nodes, m.To) {
		cost--
	}
	return cost
}
