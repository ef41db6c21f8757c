package core

import "github.com/reprise-mq/reprise/broker/api"

const (
	// moveWindowBytes bounds the logs that a drain or a rebalance moves at a time.
	moveWindowBytes = 128 << 20
	// leastMoveBytes is what the smallest log counts, because each move costs syncs and entries of the meta group.
	leastMoveBytes = 1 << 20
)

// LogSizes has the bytes of each raft group's log.
type LogSizes map[uint64]int64

// SizesOf collects the sizes that leaders report. A follower may have only a part of its log.
func SizesOf(nodes []*api.DescribeNodeResponse) LogSizes {
	sizes := make(LogSizes)
	for _, n := range nodes {
		for _, g := range n.GetGroups() {
			if g.GetLeaderReplica() == g.GetReplica() {
				sizes[g.GetGroup()] = max(sizes[g.GetGroup()], g.GetLogBytes())
			}
		}
	}
	return sizes
}

// cost returns what a move of a partition takes of the window. A large log takes half, so that one
// slow move does not hold up all others. A log of unknown size counts as large.
func (s LogSizes) cost(group uint64) int64 {
	if size, known := s[group]; known && size < moveWindowBytes/2 {
		return max(size, leastMoveBytes)
	}
	return moveWindowBytes / 2
}

// MoveWindow limits the moves under way: by their number if Parallel is set, and otherwise by their bytes.
type MoveWindow struct {
	Parallel int
	Sizes    LogSizes

	moves int
	bytes int64
}

// Add counts a move of a raft group as under way.
func (w *MoveWindow) Add(group uint64) {
	w.moves++
	w.bytes += w.Sizes.cost(group)
}

// Admits reports whether a move of a raft group may begin.
func (w *MoveWindow) Admits(group uint64) bool {
	if w.Parallel != 0 {
		return w.moves < w.Parallel
	}
	return w.bytes+w.Sizes.cost(group) <= moveWindowBytes
}

// AdmitDrain returns the first moves of a node's drain that may begin now. The node's replicas that have no
// move in the plan are on their way already.
func AdmitDrain(m *api.MetadataResponse, node uint64, plan []Move, w MoveWindow) []Move {
	var planned []*api.PartitionInfo // the plan has the order of the metadata
	for _, t := range m.GetTopics() {
		for _, p := range t.GetPartitions() {
			if i := len(planned); i < len(plan) && plan[i].Topic == t.GetName() && plan[i].Partition == p.GetPartition() {
				planned = append(planned, p)
			} else if replicaOn(p, node) != nil {
				w.Add(p.GetGroup())
			}
		}
	}
	for i, p := range planned {
		if !w.Admits(p.GetGroup()) {
			return plan[:i]
		}
		w.Add(p.GetGroup())
	}
	return plan
}
