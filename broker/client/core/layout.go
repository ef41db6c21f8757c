package core

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/placement"
)

// layout is the nodes of a cluster by id, as package placement sees them.
type layout map[uint64]*placement.Node

// layoutOf returns the nodes without their loads.
func layoutOf(m *api.MetadataResponse) layout {
	l := make(layout)
	for _, n := range m.GetNodes() {
		l[n.GetId()] = &placement.Node{ID: api.NodeID(n.GetId()), Rack: n.GetRack()}
	}
	return l
}

// addLoad counts a replica on a node, if there is such a node.
func (l layout) addLoad(id uint64) {
	if n := l[id]; n != nil {
		n.Load++
	}
}

// members returns the nodes that a partition has once the change under way is over.
func (l layout) members(p *api.PartitionInfo) (g placement.Group) {
	for _, r := range p.GetReplicas() {
		if n := l[r.GetNode()]; n != nil && !r.GetRemoving() {
			g = append(g, n)
		}
	}
	return g
}

// Placement says how well a cluster's replicas are placed. Moves that are under way count as done.
// Partitions are named as in "orders/2".
type Placement struct {
	// Moves are the moves of a rebalance. Those of crowded partitions come first.
	Moves []Move
	// Uneven is set if the moves make the nodes' numbers of replicas more even.
	Uneven bool
	// Crowded lists the partitions that the moves spread better over the racks.
	Crowded []string
	// Exposed lists the partitions with three replicas or more that lose their majority with one
	// rack, even after the moves. MetaExposed says the same of the meta group's present voters.
	Exposed     []string
	MetaExposed bool
}

// ReviewPlacement plans a rebalance. Nodes that are excluded, down or being removed neither get nor
// lose replicas. Partitions whose replicas cannot change until a node is back stay as they are.
func ReviewPlacement(m *api.MetadataResponse, exclude []uint64) Placement {
	l, down := layoutOf(m), downNodes(m)
	var open, voters placement.Group
	for _, n := range m.GetNodes() {
		if !n.GetDown() && !n.GetRemoving() && !slices.Contains(exclude, n.GetId()) {
			open = append(open, l[n.GetId()])
		}
		if n.GetMetaVoter() {
			voters = append(voters, l[n.GetId()])
		}
	}
	var partitions []*placement.Partition
	var names []partitionName
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			if counted := l.count(t, p); !isStuck(p, down) {
				partitions, names = append(partitions, counted), append(names, partitionName{t.GetName(), p.GetPartition()})
			}
		}
	}
	before := sumOfSquares(open)
	placement.Rebalance(open, partitions)
	review := summarize(partitions, names)
	review.Uneven, review.MetaExposed = sumOfSquares(open) < before, isExposed(voters)
	return review
}

type partitionName struct {
	topic  string
	number int32
}

func (p partitionName) String() string { return fmt.Sprintf("%s/%d", p.topic, p.number) }

// count adds a partition to the loads of its nodes.
func (l layout) count(t *api.TopicInfo, p *api.PartitionInfo) *placement.Partition {
	counted := &placement.Partition{Topic: api.TopicID(t.GetId()), Nodes: l.members(p)}
	for _, n := range counted.Nodes {
		n.Load++
		if replicaOn(p, uint64(n.ID)).GetElected() {
			counted.Elected = n
		}
	}
	return counted
}

func summarize(partitions []*placement.Partition, names []partitionName) (review Placement) {
	var later []Move
	for i, p := range partitions {
		name, moves := names[i], &later
		if p.Crowded {
			review.Crowded, moves = append(review.Crowded, name.String()), &review.Moves
		}
		if isExposed(p.Planned) {
			review.Exposed = append(review.Exposed, name.String())
		}
		for _, m := range p.Moves() {
			*moves = append(*moves, Move{name.topic, name.number, uint64(m.From.ID), uint64(m.To.ID)})
		}
	}
	review.Moves = append(review.Moves, later...)
	return review
}

// isExposed reports whether a group survives the loss of a node, but not that of a rack.
func isExposed(g placement.Group) bool { return len(g) >= 3 && !g.Survives() }

// sumOfSquares is the lower, the more evenly the nodes share their load.
func sumOfSquares(nodes []*placement.Node) (sum int64) {
	for _, n := range nodes {
		sum += int64(n.Load) * int64(n.Load)
	}
	return sum
}

func downNodes(m *api.MetadataResponse) map[uint64]bool {
	down := make(map[uint64]bool)
	for _, n := range m.GetNodes() {
		down[n.GetId()] = n.GetDown()
	}
	return down
}

// isStuck reports whether a partition waits for a node that is down: for its majority, or for a new replica.
func isStuck(p *api.PartitionInfo, down map[uint64]bool) bool {
	voters, missing := 0, 0
	for _, r := range p.GetReplicas() {
		switch {
		case !r.GetAdding():
			voters++
			if down[r.GetNode()] {
				missing++
			}
		case down[r.GetNode()] && !r.GetRemoving():
			return true
		}
	}
	return missing > 0 && 2*missing >= voters
}
