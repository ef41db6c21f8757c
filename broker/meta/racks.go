package meta

import (
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/placement"
)

const maxRackBytes = 128

// CheckRack checks the name of a rack. The empty name stands for no rack.
func CheckRack(rack string) *api.Error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:/"
	if len(rack) > maxRackBytes || strings.Trim(rack, allowed) != "" {
		return api.Errorf(api.Code_INVALID_REQUEST,
			"%s cannot name a rack; use up to %d of the characters a-z A-Z 0-9 . _ - : /", quote(rack), maxRackBytes)
	}
	return nil
}

// SetFounderRack completes the state that Found has returned. The rack must pass CheckRack.
func (s *State) SetFounderRack(rack string) {
	if s.level >= api.OperationsLevel {
		s.nodes[0].setRack(rack)
	}
}

func (n *Node) setRack(rack string) {
	if n.Rack != rack {
		n.Rack, n.attractsGroups = rack, rack != ""
	}
}

// noteOperatorMove is called when an operator moves replicas of a partition. spreadGroups must not
// undo that, or the last node of a rack could never be drained.
func (s *State) noteOperatorMove(p *Partition) {
	if p.Topic.Name == api.GroupsTopic {
		for _, n := range s.nodes {
			n.attractsGroups = false
		}
	}
}

// groupsCanSpread reports whether spreadGroups would move a replica.
func (s *State) groupsCanSpread(silent []api.NodeID) bool {
	t := s.byName[api.GroupsTopic]
	if t == nil || !slices.ContainsFunc(s.nodes, func(n *Node) bool { return n.attractsGroups }) {
		return false
	}
	nodes := s.emptyLoads(silent) // to count replicas would be too slow for every tick
	return slices.ContainsFunc(t.Partitions, func(p *Partition) bool {
		_, _, found := s.spreadingMove(p, nodes)
		return found
	})
}

// spreadGroups moves one replica of each shard that could be spread over more racks. Other topics wait
// for an operator's rebalance. This one does not, because it is small, and any client may have caused
// its creation before all racks had joined.
func (s *State) spreadGroups(loads []replicaCount) {
	for _, p := range s.byName[api.GroupsTopic].Partitions {
		if from, to, found := s.spreadingMove(p, loads); found {
			from.Load--
			to.Load++
			p.move(from.ID, to.ID)
		}
	}
}

// spreadingMove finds a move for spreadGroups. There is none while a replica is changing or silent.
func (s *State) spreadingMove(p *Partition, loads []replicaCount) (from, to *placement.Node, found bool) {
	var targets []*placement.Node
	for i, l := range loads {
		switch {
		case l.silent && p.replicaIndex(l.ID) >= 0:
			return nil, nil, false
		case !l.silent && !l.draining && s.Node(l.ID).attractsGroups:
			targets = append(targets, &loads[i].Node)
		}
	}
	members := p.members(loads)
	from, to, found = members.Improve(members, targets)
	return from, to, found && !p.Changing()
}

// members returns the nodes of the wanted replicas.
func (p *Partition) members(loads []replicaCount) (g placement.Group) {
	for i := range loads {
		if r, listed := p.ReplicaOn(loads[i].ID); listed && !r.Removing {
			g = append(g, &loads[i].Node)
		}
	}
	return g
}
