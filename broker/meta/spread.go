package meta

import "github.com/reprise-mq/reprise/broker/api"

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
// evenly. It chooses the change with the greatest effect.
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
	for _, t := range s.topics {
		for _, p := range t.Partitions {
			if p.Changing() || p.Replicas[0].Elected {
				continue
			}
			for _, r := range p.Replicas[1:] {
				if more := leaders[p.Replicas[0].Node] - leaders[r.Node]; more > most && able[r.Node] {
					uneven, to, most = p, r.Node, more
				}
			}
		}
	}
	return uneven, to
}
