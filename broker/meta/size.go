package meta

import (
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
)

// The nodes of a new cluster may start minutes apart. So the setting ClusterSize says how many are to come. Nothing
// is refused meanwhile: a topic takes the replicas that it can get, and Topic.Regrow adds the rest.

// SetFirstSize completes the state that Found has returned. A size below 2 says nothing, and is not stored.
func (s *State) SetFirstSize(nodes int) {
	if nodes > 1 && s.level >= api.ProductionLevel {
		s.setSize(min(nodes, MaxNodes))
	}
}

func (s *State) setSize(nodes int) {
	s.settings.put(ClusterSize, textValue{strconv.Itoa(nodes), int64(nodes)})
}

// size returns the number of nodes that the cluster is meant to have at least.
func (s *State) size() int {
	nodes, _ := s.Setting(ClusterSize)
	return int(nodes)
}

// MissingNodes returns how many more nodes the cluster needs for its size. A member that is down is not missing.
func (s *State) MissingNodes() int { return max(0, s.size()-len(s.stayingNodes())) }

// MissingNodesIn is State.MissingNodes for the cluster of some metadata. It also returns the cluster's size.
func MissingNodesIn(m *api.MetadataResponse) (missing, size int) {
	nodes, _ := ClusterSize.In(m.GetSettings())
	missing = int(nodes)
	for _, n := range m.GetNodes() {
		if !n.Removing {
			missing--
		}
	}
	return max(0, missing), int(nodes)
}

// AwaitedNodes returns how many nodes have yet to join before a new cluster can give a topic its default replicas.
// most limits the size that counts. Once the result is 0, neither a removal nor a recovery raises it.
func (s *State) AwaitedNodes(most int) int {
	if s.RetiredProducers() > 0 {
		return 0
	}
	return max(0, min(s.size(), most, DefaultReplicas)-int(s.lastNode))
}

// awaitNodes lets a new topic gain the replicas that it would have got in a cluster of the full size.
func (s *State) awaitNodes(t *Topic, r *api.CreateTopicRequest) {
	replicas, full := len(t.Partitions[0].Replicas), min(s.size(), DefaultReplicas)
	if replicas >= full {
		return
	}
	switch {
	case askedFactor(r) == 0 && !s.setsFactorOf(r.Name):
		t.Regrow = full
	case s.allowsSpare(r, replicas):
		t.Regrow = full
		for _, p := range t.Partitions {
			p.spare = true
		}
	}
}

// noteRemoval lowers the size if a node has just been removed from a cluster that had exactly its size.
// A node whose address another has taken was replaced, and so its removal does not shrink the cluster.
func (s *State) noteRemoval(removed *Node) {
	replaced := slices.ContainsFunc(s.stayingNodes(), func(n *Node) bool { return n.Address == removed.Address })
	if s.MissingNodes() == 1 && !replaced {
		s.setSize(s.size() - 1)
		s.settingsVersion++
		s.limitRegrowth()
	}
}

// limitRegrowth follows a reduction of the size. Topics no longer wait for nodes that will not come.
func (s *State) limitRegrowth() {
	nodes := max(s.size(), len(s.stayingNodes()))
	for _, t := range s.topics {
		t.Regrow = min(t.Regrow, nodes)
	}
}
