package meta

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// This file holds the replacement of a member that has lost its data folder by the node that has joined at its
// address. A replacement is a drain with a successor, so it consists of ordinary moves and a removal.

// SharesAddress reports whether one of two members has joined at the address of the other. Only one of the two
// can run there. Usually that is the later one, but the folder of the earlier one may come back.
func (n *Node) SharesAddress(other *Node) bool {
	later := n
	if other.ID > n.ID {
		later = other
	}
	// A node announces the address of its join with revision 1. A node that has moved since has a folder, and
	// says nothing about the folder of the other.
	return n != other && n.Address == other.Address && later.Revision <= 1
}

// WithSuccessors adds to a list of nodes those that have joined at the address of a member which is still there.
// The member's volume may yet come back, and hide the folder of such a node. So the node is a poor place for the
// only copy of a record.
func (s *State) WithSuccessors(nodes []api.NodeID) []api.NodeID {
	nodes = slices.Clone(nodes)
	for i, n := range s.nodes {
		if slices.ContainsFunc(s.nodes[:i], n.SharesAddress) {
			nodes = append(nodes, n.ID)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// replaceNode drains a node, and records its successor. The successor also takes the place of those that the node
// was replacing, and gets the node's own settings unless it has some.
func (s *State) replaceNode(old *Node, by api.NodeID) *api.Response {
	successor := s.Node(by)
	switch {
	case successor == nil || successor.Removing:
		return &api.Response{Error: unknownNode(uint64(by))}
	case !old.SharesAddress(successor):
		return refuse(api.Code_INVALID_REQUEST, "node %d has not joined at the address of node %d, so it cannot replace it", by, old.ID)
	case s.isLastEligible(old) && successor.ReplacedBy == 0:
		return lastEligible(old)
	}

	successor.keepPlace() // its folder has come back during its own replacement
	old.Draining = true
	s.preferOthers(old)
	for _, n := range s.nodes {
		if n == old || n.ReplacedBy == old.ID {
			n.ReplacedBy = by
		}
	}
	if successor.settings == nil && old.settings != nil {
		successor.settings = maps.Clone(old.settings)
		s.settingsVersion++
	}
	return api.NewResponse(&api.DrainNodeResponse{})
}

// keepPlace ends the replacement of a node that has turned out to be alive. Moves that have begun go on.
func (n *Node) keepPlace() {
	if n.ReplacedBy != 0 {
		n.ReplacedBy = 0
		n.Draining = false
	}
}

// forgetRemovedSuccessors leaves a node whose successor is gone as an ordinary drained node.
func (s *State) forgetRemovedSuccessors() {
	for _, n := range s.nodes {
		if s.Node(n.ReplacedBy) == nil {
			n.ReplacedBy = 0
		}
	}
}

// ReplacementPlan says where the replicas of a lost node stand.
type ReplacementPlan struct {
	// Moves may begin now.
	Moves []PlannedMove
	// Changing has the partitions whose replicas are changing, and that have a majority for that.
	Changing []*Partition
	// NoMajority has the partitions that cannot change their replicas. Only an operator may give up their records.
	NoMajority []*Partition
	// NoTarget has the partitions of which every live node has a replica already.
	NoTarget []*Partition
}

// PlannedMove gives a partition's replica to a node. With 0, it takes back a replica that was never complete.
type PlannedMove struct {
	Partition *Partition
	To        api.NodeID
}

// PlanReplacement plans the moves of a lost node's replicas. They go to the successor, unless that has a replica
// of the partition, or another node spreads the partition over more racks. silent must include the lost node.
func (s *State) PlanReplacement(lost, successor api.NodeID, silent []api.NodeID) (plan ReplacementPlan) {
	loads := s.loads(silent)
	for _, p := range s.ReplicasOn(lost) {
		switch {
		// A change waits for each of its new replicas, so one on the lost node is always redirected. Whether the
		// partition has a majority is only a guess meanwhile, because meta does not know how far the change has come.
		case p.isIncomplete(lost), !p.Changing() && isMostlyLive(p.Replicas, silent):
			to := s.chooseHeir(p, loads, lost, successor)
			if to == 0 && !s.mayTakeBack(p, lost) {
				plan.NoTarget = append(plan.NoTarget, p)
				continue
			}
			plan.Moves = append(plan.Moves, PlannedMove{p, to})
		case isMostlyLive(p.beforeChange(), silent) && isMostlyLive(p.wanted(), silent):
			plan.Changing = append(plan.Changing, p)
		default:
			plan.NoMajority = append(plan.NoMajority, p)
		}
	}
	return plan
}

// mayTakeBack reports whether meta would accept the removal of a replica that is still being added.
func (s *State) mayTakeBack(p *Partition, node api.NodeID) bool {
	return p.isIncomplete(node) && s.checkMove(p, node, s.target(p, node, 0)) == nil
}

// beforeChange returns the replicas that the partition had when the change under way began.
func (p *Partition) beforeChange() []Replica {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return r.Adding && !r.former })
}

// isMostlyLive reports whether most of the replicas are on live nodes.
func isMostlyLive(replicas []Replica, silent []api.NodeID) bool {
	return len(replicas)-len(among(nodesOf(replicas), silent)) > len(replicas)/2
}

// chooseHeir chooses the node for a lost node's replica, and counts the replica in loads. It returns 0 if no live
// node can take the replica.
func (s *State) chooseHeir(p *Partition, loads []replicaCount, lost, successor api.NodeID) api.NodeID {
	staying := Partition{Replicas: slices.DeleteFunc(p.wanted(), func(r Replica) bool { return r.Node == lost })}
	members := staying.members(loads)
	var candidates []*replicaCount
	for i, l := range loads {
		if !l.silent && !l.draining && s.checkMove(p, lost, l.ID) == nil {
			candidates = append(candidates, &loads[i])
		}
	}
	if len(candidates) == 0 {
		return 0
	}

	heir := slices.MinFunc(candidates, func(a, b *replicaCount) int {
		return cmp.Or(members.Sharing(&a.Node)-members.Sharing(&b.Node), before(a.ID == successor, b.ID == successor), a.Load-b.Load)
	})
	heir.addLoad(1)
	return heir.ID
}
