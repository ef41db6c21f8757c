package meta

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// Demotions lists the nodes that keep their replicas, but lead only what no other node can. It ascends,
// and is empty below api.FlowLevel. A demotion reorders no replicas, so its end restores the former leaders.
type Demotions []api.NodeID

// Has reports whether a node is demoted.
func (d Demotions) Has(node api.NodeID) bool { return slices.Contains(d, node) }

// Leader returns the replica that should lead a partition, or the zero Replica if all are changing. It
// is the first one that is neither being added nor removed, unless another can stand in for a demoted node.
func (d Demotions) Leader(p *Partition, nodes int) Replica {
	isSettled := func(r Replica) bool { return !r.Adding && !r.Removing }
	i := slices.IndexFunc(p.Replicas, isSettled)
	if i < 0 {
		return Replica{}
	}
	if !d.Has(p.Replicas[i].Node) {
		return p.Replicas[i]
	}
	others := slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return !isSettled(r) || d.Has(r.Node) })
	if len(others) == 0 {
		return p.Replicas[i]
	}
	// A node is first in about one of so many consecutive groups as there are nodes. So the others take turns.
	slices.SortFunc(others, func(a, b Replica) int { return cmp.Compare(a.Node, b.Node) })
	return others[uint64(p.Group)/uint64(nodes)%uint64(len(others))]
}

// Demotions returns the demoted nodes.
func (s *State) Demotions() Demotions { return s.demotions }

// apply carries out a request. n is the node that it names, or nil if there is none.
func (d *Demotions) apply(r *api.DemoteNodeRequest, n *Node) *api.Response {
	if n == nil {
		return &api.Response{Error: unknownNode(r.Node)}
	}
	switch i, found := slices.BinarySearch(*d, n.ID); {
	case found && r.Undo:
		*d = slices.Delete(*d, i, i+1)
	case !found && !r.Undo:
		*d = slices.Insert(*d, i, n.ID)
	}
	return api.NewResponse(&api.DemoteNodeResponse{})
}

func (d Demotions) append(b []byte, level api.Level) []byte {
	if level < api.FlowLevel {
		return b
	}
	b = codec.AppendUvarint(b, uint64(len(d)))
	for _, node := range d {
		b = codec.AppendUvarint(b, uint64(node))
	}
	return b
}

func (r *loader) readDemotions() {
	s := r.state
	if s.level < api.FlowLevel {
		return
	}
	s.demotions = nodeIDs(fields{r.Reader}.list())
	for i, node := range s.demotions {
		r.need(s.Node(node) != nil && (i == 0 || s.demotions[i-1] < node))
	}
}
