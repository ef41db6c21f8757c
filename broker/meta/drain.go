package meta

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// drainNode sets or clears Node.Draining. The operator's client then moves the replicas.
func (s *State) drainNode(r *api.DrainNodeRequest) *api.Response {
	switch n := s.Node(api.NodeID(r.Node)); {
	case n == nil:
		return &api.Response{Error: unknownNode(r.Node)}
	case r.Undo:
		n.Draining = false
		n.ReplacedBy = 0
	case r.ReplacedBy != 0:
		return s.replaceNode(n, api.NodeID(r.ReplacedBy))
	case s.isLastEligible(n):
		return lastEligible(n)
	default:
		n.Draining = true
		s.preferOthers(n)
	}
	return api.NewResponse(&api.DrainNodeResponse{})
}

// preferOthers gives a node's leaderships to eligible nodes. A partition's leader that a user has
// elected stays until its replica moves.
func (s *State) preferOthers(n *Node) {
	if s.preferred == n.ID {
		s.preferred = 0
	}
	for _, p := range s.ReplicasOn(n.ID) {
		next := slices.IndexFunc(p.Replicas, func(r Replica) bool { return !r.Adding && !r.Removing && s.Node(r.Node).isEligible() })
		if first := p.Replicas[0]; first.Node == n.ID && !first.Elected && next >= 0 {
			moveToFront(p.Replicas, next)
		}
	}
}

// isEligible reports whether the node may get new replicas.
func (n *Node) isEligible() bool { return !n.Removing && !n.Draining }

// eligibleNodes returns the nodes that may get new replicas, ascending by id. There is always at least
// one in a founded cluster.
func (s *State) eligibleNodes() []*Node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *Node) bool { return !n.isEligible() })
}

func (s *State) isLastEligible(n *Node) bool { return slices.Equal(s.eligibleNodes(), []*Node{n}) }

// drainingReplicas counts the wanted replicas of a partition that are on draining nodes.
func (s *State) drainingReplicas(p *Partition) int {
	return len(slices.DeleteFunc(p.wanted(), func(r Replica) bool { return !s.Node(r.Node).Draining }))
}

// withoutDraining removes the draining nodes from the candidates for the meta group's voters, if so many
// others are live. So a drain never costs the group a live voter.
func withoutDraining(able []*Node, voters int, silent []api.NodeID) []*Node {
	others := slices.DeleteFunc(slices.Clone(able), func(n *Node) bool { return n.Draining })
	if len(withoutSilent(others, silent)) < voters {
		return able
	}
	return others
}

func withoutSilent(nodes []*Node, silent []api.NodeID) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return slices.Contains(silent, n.ID) })
}

func lastEligible(n *Node) *api.Response {
	return refuse(api.Code_LAST_NODE, "node %d is the last one that takes replicas; join another, or undo a drain first", n.ID)
}

func isDrained(code api.Code, id api.NodeID) *api.Error {
	return api.Errorf(code, "node %d is drained; name another node, or run 'reprise cluster drain --node %d --undo'", id, id)
}
