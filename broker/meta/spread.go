package meta

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Leaders count as uneven if one node has at least minUneven more preferred leaders than another.
// If minUneven were 1, a partition's leadership would go back and forth between the two nodes.
const minUneven = 2

// CanSpread reports whether the preferred leaders could be spread more evenly if every node were
// able to take over leadership.
func (s *State) CanSpread() bool {
	p, _ := s.Uneven(func(*Node) bool { return true })
	return p != nil
}

// Uneven finds a partition whose preferred leader should change, so that leaders are spread more
// evenly. It returns the partition and the node that should lead it, or nil if leaders are spread
// evenly.
//
// From api.FlowLevel on each topic comes first, because one topic may have all the traffic. Then Uneven
// chooses the change with the greatest effect on the nodes' totals, among those that leave its topic as even.
//
// Only a node for which suitable returns true can become the leader. Partitions whose replicas are
// changing are left out, and so are partitions whose leader a user has elected.
func (s *State) Uneven(suitable func(*Node) bool) (uneven *Partition, to api.NodeID) {
	most := minUneven - 1
	leaders := make(map[api.NodeID]int)
	able := make(map[api.NodeID]bool)
	for _, l := range s.loads(nil) {
		leaders[l.ID], able[l.ID] = l.leaders, !l.draining && suitable(s.Node(l.ID))
	}
	byTopic := s.level >= api.FlowLevel
	for _, t := range s.topics {
		ofTopic := leadersOf(t, able)
		if p, to := ofTopic.uneven(); p != nil && byTopic {
			return p, to
		}
		for _, p := range ofTopic.movable {
			from := p.Replicas[0].Node
			for _, r := range p.Replicas[1:] {
				harmsTopic := byTopic && ofTopic.counts[from] <= ofTopic.counts[r.Node]
				if more := leaders[from] - leaders[r.Node]; more > most && able[r.Node] && !harmsTopic {
					uneven, to, most = p, r.Node, more
				}
			}
		}
	}
	return uneven, to
}

// topicLeaders is the preferred leaders of one topic.
type topicLeaders struct {
	counts map[api.NodeID]int
	// movable has the partitions whose leader may change, and able the nodes that may take one.
	movable []*Partition
	able    map[api.NodeID]bool
}

func leadersOf(t *Topic, able map[api.NodeID]bool) topicLeaders {
	movable := slices.DeleteFunc(slices.Clone(t.Partitions), func(p *Partition) bool { return p.Changing() || p.Replicas[0].Elected })
	return topicLeaders{t.leaderCounts(), movable, able}
}

// uneven searches breadth first for a chain of handovers from a node to one with minUneven leaders fewer. One
// handover is not always enough, because the two nodes may share no partition. It returns the chain's
// last handover, after which the next search finds a shorter chain.
func (l topicLeaders) uneven() (*Partition, api.NodeID) {
	led := make(map[api.NodeID][]*Partition)
	for _, p := range l.movable {
		led[p.Replicas[0].Node] = append(led[p.Replicas[0].Node], p)
	}
	sources := slices.Sorted(maps.Keys(led))
	slices.SortStableFunc(sources, func(a, b api.NodeID) int { return l.counts[b] - l.counts[a] })
	for _, source := range sources {
		for queue := slices.Clone(led[source]); len(queue) > 0; queue = queue[1:] {
			for _, r := range queue[0].Replicas[1:] {
				switch {
				case !l.able[r.Node]:
				case l.counts[source]-l.counts[r.Node] >= minUneven:
					return queue[0], r.Node
				default:
					queue = append(queue, led[r.Node]...)
					delete(led, r.Node) // what does not help this source helps no later one
				}
			}
		}
	}
	return nil, 0
}
