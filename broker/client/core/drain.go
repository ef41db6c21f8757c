package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/placement"
)

// Move is the move of a replica from one node to another. To is 0 if a replica that is still being
// added is only removed.
type Move struct {
	Topic     string
	Partition int32
	From, To  uint64
}

// PlanDrain returns the moves that empty a node. Each replica goes to a node that is not drained and has no
// replica of the same partition. Of those in the racks with the fewest of the partition's other replicas, it
// goes to the one with the fewest replicas of the topic, and then of all topics.
// If the list "to" is not empty, replicas go only to the nodes in it.
//
// If the node's replica is the new one of a move, it goes back to where it came from. Where it cannot
// go anywhere, it is only removed. Other partitions whose replicas
// are changing are left out until the change is over; see canMoveReplica.
// An error names the partitions that no node can take.
func PlanDrain(m *api.MetadataResponse, node uint64, to []uint64) ([]Move, error) {
	l := layoutOf(m)
	if l[node] == nil {
		return nil, fmt.Errorf("drain node %d: the cluster has no such node", node)
	}
	for _, id := range to {
		if l[id] == nil || id == node {
			return nil, fmt.Errorf("drain node %d to node %d: it is no other node of the cluster", node, id)
		}
		if IsDraining(m, id) {
			return nil, fmt.Errorf("drain node %d to node %d: that is drained itself; undo its drain first", node, id)
		}
	}
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			for _, r := range p.GetReplicas() {
				l.addLoad(r.GetNode())
			}
		}
	}
	var moves []Move
	var stuck []string
	targets := drainTargets{m: m, layout: l, drained: node, named: to}
	for _, t := range m.GetTopics() {
		targets.countTopic(t)
		mayRemove := canCancel(m) && !endsRegrowth(m, t)
		for _, p := range t.GetPartitions() {
			replacement, found := wayBack(m, p, node, to)
			if !found && !canMoveReplica(p, node) {
				continue
			}
			if !found {
				replacement, found = targets.replacementFor(p)
			}
			if !found && !(replicaOn(p, node).GetAdding() && mayRemove) {
				stuck = append(stuck, fmt.Sprintf("%s/%d", t.GetName(), p.GetPartition()))
				continue
			}
			l.addLoad(replacement)
			targets.ofTopic[replacement]++
			moves = append(moves, Move{t.GetName(), p.GetPartition(), node, replacement})
		}
	}
	if len(stuck) > 0 {
		return nil, fmt.Errorf("drain node %d: no node is left without a replica of %s; let another node join first", node, strings.Join(stuck, ", "))
	}
	return moves, nil
}

// IsDraining reports whether a node is marked as draining.
func IsDraining(m *api.MetadataResponse, node uint64) bool {
	return slices.ContainsFunc(m.GetNodes(), func(n *api.NodeInfo) bool { return n.GetId() == node && n.GetDraining() })
}

// isEligible reports whether a node may get new replicas.
func isEligible(n *api.NodeInfo) bool { return !n.GetRemoving() && !n.GetDraining() }

// DrainObstacle says why a node's replicas cannot all move while the nodes that are down stay down. It
// returns nil if they can.
func DrainObstacle(m *api.MetadataResponse, node uint64) error {
	down := downNodes(m)
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			switch name, target := (partitionName{t.GetName(), p.GetPartition()}), awaitedTarget(p, down); {
			case replicaOn(p, node) == nil:
			case lacksMajority(p, down):
				return fmt.Errorf("drain node %d: %s has no majority, so its replicas cannot move; start its missing nodes or, if they are lost for good, run 'reprise cluster recover'", node, name)
			case target != 0 && !canMoveReplica(p, node):
				return fmt.Errorf("drain node %d: a move of %s waits for node %d, which does not answer; start that node, or drain it first", node, name, target)
			}
		}
	}
	return nil
}

func canCancel(m *api.MetadataResponse) bool {
	return api.Level(m.GetLevel()) >= api.ReplicaChangesLevel
}

// endsRegrowth reports whether a recovered topic would never get its replicas back if a new one were removed.
// Below api.ProductionLevel, meta takes any removal as the wish for fewer.
func endsRegrowth(m *api.MetadataResponse, t *api.TopicInfo) bool {
	recovered := m.GetRecovered() || slices.ContainsFunc(t.GetPartitions(), func(p *api.PartitionInfo) bool { return p.GetRecoveryTerm() != 0 })
	return recovered && api.Level(m.GetLevel()) < api.ProductionLevel
}

// wayBack returns a node whose replica is being removed, and can stay in the place of the given
// node's. That cancels a move to the given node. It also ends a removal that may wait for that node.
func wayBack(m *api.MetadataResponse, p *api.PartitionInfo, node uint64, to []uint64) (back uint64, found bool) {
	own := replicaOn(p, node)
	adds := slices.ContainsFunc(p.GetReplicas(), (*api.ReplicaInfo).GetAdding)
	if own == nil || own.GetRemoving() || adds && !own.GetAdding() || !canCancel(m) {
		return 0, false
	}
	for _, r := range p.GetReplicas() {
		if own.GetAdding() && IsDraining(m, r.GetNode()) {
			continue
		}
		if r.GetRemoving() && !r.GetAdding() && (len(to) == 0 || slices.Contains(to, r.GetNode())) {
			return r.GetNode(), true
		}
	}
	return 0, false
}

// drainTargets chooses the nodes that take over a drained node's replicas.
type drainTargets struct {
	m       *api.MetadataResponse
	layout  layout
	drained uint64
	// named, if not empty, has the only nodes that may be chosen.
	named []uint64
	// ofTopic counts the present topic's replicas by node.
	ofTopic map[uint64]int
}

func (d *drainTargets) countTopic(t *api.TopicInfo) {
	d.ofTopic = make(map[uint64]int)
	for _, p := range t.GetPartitions() {
		for _, r := range p.GetReplicas() {
			d.ofTopic[r.GetNode()]++
		}
	}
}

// replacementFor returns the node that takes over a replica: of all nodes that can, the best by
// rack, then by its share of the topic, and then by load.
func (d *drainTargets) replacementFor(p *api.PartitionInfo) (replacement uint64, found bool) {
	l := d.layout
	staying := slices.DeleteFunc(l.members(p), func(n *placement.Node) bool { return n == l[d.drained] })
	order := func(a, b uint64) int {
		return cmp.Or(staying.Sharing(l[a])-staying.Sharing(l[b]), d.ofTopic[a]-d.ofTopic[b], l[a].Load-l[b].Load)
	}
	for _, n := range d.m.GetNodes() {
		id := n.GetId()
		switch {
		case id == d.drained, !isEligible(n), len(d.named) > 0 && !slices.Contains(d.named, id):
		case replicaOn(p, id) != nil && !(replicaOn(p, id).GetRemoving() && canCancel(d.m)):
		case !found || order(id, replacement) < 0:
			replacement, found = id, true
		}
	}
	return replacement, found
}

// CountReplicas counts the replicas of a node, including those being removed.
func CountReplicas(m *api.MetadataResponse, node uint64) (n int) {
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			if replicaOn(p, node) != nil {
				n++
			}
		}
	}
	return n
}

// Held does what CountReplicas does.
//
// Deprecated: Use CountReplicas.
func Held(m *api.MetadataResponse, node uint64) int { return CountReplicas(m, node) }

func replicaOn(p *api.PartitionInfo, node uint64) *api.ReplicaInfo {
	i := slices.IndexFunc(p.GetReplicas(), func(r *api.ReplicaInfo) bool { return r.GetNode() == node })
	if i < 0 {
		return nil
	}
	return p.GetReplicas()[i]
}

// Moving returns text for a message: the first replicas that a node is giving up, with their
// destinations. An example is " (t/0 to node 4)". The text is empty if there are none.
func Moving(m *api.MetadataResponse, node uint64) string {
	var list []string
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			if own := replicaOn(p, node); own == nil || !own.GetRemoving() {
				continue
			}
			way := fmt.Sprintf("%s/%d", t.GetName(), p.GetPartition())
			for _, r := range p.GetReplicas() {
				if r.GetAdding() && !r.GetRemoving() {
					way += fmt.Sprintf(" to node %d", r.GetNode())
				}
			}
			list = append(list, way)
		}
	}
	if len(list) == 0 {
		return ""
	}
	if enough := 5; len(list) > enough {
		list = append(list[:enough], "...")
	}
	return " (" + strings.Join(list, ", ") + ")"
}

// canMoveReplica reports whether a node's replica can move to another node now. Usually it cannot
// while the partition's replicas are changing. But a replica that is still being added can move: if
// its node is dead, the addition would never end.
func canMoveReplica(p *api.PartitionInfo, node uint64) bool {
	own := replicaOn(p, node)
	return own != nil && !own.GetRemoving() && (own.GetAdding() || !isChanging(p))
}

func isChanging(p *api.PartitionInfo) bool {
	return slices.ContainsFunc(p.GetReplicas(), func(r *api.ReplicaInfo) bool { return r.GetAdding() || r.GetRemoving() })
}
