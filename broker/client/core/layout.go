package core

import (
	"fmt"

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
	// Uneven is set if a rebalance would make the nodes' numbers of replicas more even.
	Uneven bool
	// Crowded lists the partitions that a rebalance would spread better over the racks.
	Crowded []string
	// Exposed lists the partitions with three replicas or more that lose their majority with one
	// rack, even after a rebalance. MetaExposed says the same of the meta group's present voters.
	Exposed     []string
	MetaExposed bool
}

// ReviewPlacement reviews a cluster as if all nodes were up, so that an outage does not change the result.
func ReviewPlacement(m *api.MetadataResponse) (review Placement) {
	l := layoutOf(m)
	partitions, names := l.countAll(m, nil)
	review.Uneven = placement.Review(l.where(m, isEligible), partitions)
	review.MetaExposed = isExposed(l.where(m, (*api.NodeInfo).GetMetaVoter))
	for i, p := range partitions {
		if p.Crowded {
			review.Crowded = append(review.Crowded, names[i].String())
		}
		if isExposed(p.Planned) {
			review.Exposed = append(review.Exposed, names[i].String())
		}
	}
	return review
}

func (l layout) where(m *api.MetadataResponse, is func(*api.NodeInfo) bool) (nodes []*placement.Node) {
	for _, n := range m.GetNodes() {
		if is(n) {
			nodes = append(nodes, l[n.GetId()])
		}
	}
	return nodes
}

// countAll sets the loads of the nodes, and returns the partitions that are not stuck.
func (l layout) countAll(m *api.MetadataResponse, down map[uint64]bool) (partitions []*placement.Partition, names []partitionName) {
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			if counted := l.count(t, p); !isStuck(p, down) {
				partitions, names = append(partitions, counted), append(names, partitionName{t.GetName(), p.GetPartition()})
			}
		}
	}
	return partitions, names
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

// isExposed reports whether a group survives the loss of a node, but not that of a rack.
func isExposed(g placement.Group) bool { return len(g) >= 3 && !g.Survives() }

func downNodes(m *api.MetadataResponse) map[uint64]bool {
	down := make(map[uint64]bool)
	for _, n := range m.GetNodes() {
		down[n.GetId()] = n.GetDown()
	}
	return down
}

// isStuck reports whether a partition waits for a node that is down: for its majority, or for a new replica.
func isStuck(p *api.PartitionInfo, down map[uint64]bool) bool {
	return lacksMajority(p, down) || awaitedTarget(p, down) != 0
}

func lacksMajority(p *api.PartitionInfo, down map[uint64]bool) bool {
	if isChanging(p) && p.GetLeader() != 0 && !down[p.GetLeader()] {
		return false // a replica that counts as being added may have a vote
	}
	voters, missing := 0, 0
	for _, r := range p.GetReplicas() {
		if r.GetAdding() {
			continue
		}
		if voters++; down[r.GetNode()] {
			missing++
		}
	}
	return missing > 0 && 2*missing >= voters
}

// awaitedTarget returns a node that is down and is to get a replica, or 0.
func awaitedTarget(p *api.PartitionInfo, down map[uint64]bool) uint64 {
	for _, r := range p.GetReplicas() {
		if r.GetAdding() && !r.GetRemoving() && down[r.GetNode()] {
			return r.GetNode()
		}
	}
	return 0
}
