package core

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/placement"
)

// maxPlans limits how often one rebalance plans. Without a limit, it and a drain would undo each
// other's moves for ever.
const maxPlans = 5

// Rebalancer decides the steps of one rebalance. It keeps to its plan, so that the moves are those of
// a dry run. At the end it plans again, because the cluster may have changed.
type Rebalancer struct {
	// Exclude lists the nodes that neither get nor lose replicas. Drained nodes need not be listed.
	Exclude []uint64
	// Parallel limits the partitions whose replicas change at a time, whoever has begun the change. If it
	// is 0, their Sizes limit them.
	Parallel int
	Sizes    LogSizes
	// Full lists the nodes that are low on disk space. They can lose replicas, but a move to them waits.
	Full []uint64

	pending []Move
	plans   int
}

// Plan returns all moves. It fails if a node that is not excluded is down, because its return would
// call for other moves. It also fails if a full node would get a replica.
func (r *Rebalancer) Plan(m *api.MetadataResponse) ([]Move, error) {
	if err := r.check(m); err != nil {
		return nil, err
	}
	moves := r.plan(m)
	if err := r.checkSpace(m, moves); err != nil {
		return nil, err
	}
	return moves, nil
}

// plan puts the moves of partitions that share a rack first, because they are the urgent ones.
func (r *Rebalancer) plan(m *api.MetadataResponse) []Move {
	l := layoutOf(m)
	partitions, names := l.countAll(m, r.unavailable(m))
	placement.Rebalance(l.where(m, r.includes), partitions)
	var urgent, others []Move
	for i, p := range partitions {
		list := &others
		if p.Crowded {
			list = &urgent
		}
		for _, move := range p.Moves() {
			*list = append(*list, Move{names[i].topic, names[i].number, uint64(move.From.ID), uint64(move.To.ID)})
		}
	}
	return append(urgent, others...)
}

func (r *Rebalancer) includes(n *api.NodeInfo) bool {
	return isEligible(n) && !slices.Contains(r.Exclude, n.GetId())
}

func (r *Rebalancer) check(m *api.MetadataResponse) error {
	l := layoutOf(m)
	for _, id := range r.Exclude {
		if l[id] == nil && r.plans == 0 { // later it may have been removed
			return fmt.Errorf("rebalance without node %d: the cluster has no such node", id)
		}
	}
	var down []uint64
	for _, n := range m.GetNodes() {
		if n.GetDown() && r.includes(n) {
			down = append(down, n.GetId())
		}
	}
	if len(down) > 0 {
		return fmt.Errorf("rebalance: nodes %v do not answer; start them, drain and remove them, or exclude them", down)
	}
	return nil
}

// checkSpace fails if one of the moves, or one under way, goes to a full node that is not excluded.
func (r *Rebalancer) checkSpace(m *api.MetadataResponse, moves []Move) error {
	for _, id := range r.Full {
		planned := slices.ContainsFunc(moves, func(move Move) bool { return move.To == id })
		if planned || !slices.Contains(r.Exclude, id) && isReceiving(m, id) {
			return fmt.Errorf("rebalance: node %d is to get replicas, but its disk is nearly full; free some space there, drain it, or exclude it", id)
		}
	}
	return nil
}

func isReceiving(m *api.MetadataResponse, node uint64) bool {
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			if r := replicaOn(p, node); r.GetAdding() && !r.GetRemoving() {
				return true
			}
		}
	}
	return false
}

// unavailable returns the nodes that the rebalance does not wait for: those that are down, or full and excluded.
func (r *Rebalancer) unavailable(m *api.MetadataResponse) map[uint64]bool {
	nodes := downNodes(m)
	for _, id := range r.Full {
		nodes[id] = nodes[id] || slices.Contains(r.Exclude, id)
	}
	return nodes
}

// Next returns the moves to begin now. m must show the moves that were begun before. left counts the
// moves that are not complete; the rebalance is over when it is 0.
func (r *Rebalancer) Next(m *api.MetadataResponse) (begin []Move, left int, err error) {
	if err := r.check(m); err != nil {
		return nil, 0, err
	}
	window := MoveWindow{Parallel: r.Parallel, Sizes: r.Sizes}
	resting, moving := restingPartitions(m, r.unavailable(m), &window)
	if r.plans == 0 || len(r.pending)+len(moving) == 0 {
		r.pending = r.plan(m)
		if r.plans++; r.plans > maxPlans && len(r.pending) > 0 {
			return nil, 0, fmt.Errorf("rebalance: replicas are still uneven after %d plans; wait until other changes, such as a drain, are over", maxPlans)
		}
	}
	if err := r.checkSpace(m, r.pending); err != nil {
		return nil, 0, err
	}
	left = len(r.pending) + len(moving)
	l := layoutOf(m)
	included := l.where(m, r.includes)
	full := false // small moves would otherwise keep the window from a large one, which may be more urgent
	r.pending = slices.DeleteFunc(r.pending, func(move Move) bool {
		name := partitionName{move.Topic, move.Partition}
		if moving[name] {
			return false
		}
		full = full || !window.Admits(resting[name].GetGroup())
		if full {
			return false
		}
		// A move that others' changes have outdated is dropped.
		if to := l[move.To]; slices.Contains(included, to) && l.members(resting[name]).Allows(l[move.From], to) {
			begin, moving[name] = append(begin, move), true
			window.Add(resting[name].GetGroup())
		}
		return true
	})
	return begin, left, nil
}

// restingPartitions sorts the partitions by whether their replicas are changing. Stuck ones are in neither map.
// It adds the changing ones to a window.
func restingPartitions(m *api.MetadataResponse, down map[uint64]bool, w *MoveWindow) (resting map[partitionName]*api.PartitionInfo, moving map[partitionName]bool) {
	resting, moving = make(map[partitionName]*api.PartitionInfo), make(map[partitionName]bool)
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			switch name := (partitionName{t.GetName(), p.GetPartition()}); {
			case isStuck(p, down):
			case isChanging(p):
				moving[name] = true
				w.Add(p.GetGroup())
			default:
				resting[name] = p
			}
		}
	}
	return resting, moving
}
