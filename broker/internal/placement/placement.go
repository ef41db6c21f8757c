// Package placement holds the rule by which nodes are chosen for a raft group, and plans rebalances.
//
// The rule: a group's next member comes from the rack that has the fewest members so far. So a group
// is spread as evenly as the sizes of the racks allow, and if any choice of nodes keeps a majority
// when a rack is lost, this one does. A node without a rack counts as a rack of its own.
//
// The meta group applies the rule to commands of its log, so a change of this file's results needs
// a new cluster level. The package moves nothing itself.
package placement

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Node is a node that holds replicas.
type Node struct {
	ID   api.NodeID
	Rack string
	// Load is the number of its replicas.
	Load int
}

func (n *Node) sharesRack(other *Node) bool {
	return n != other && n.Rack != "" && n.Rack == other.Rack
}

// Group is the nodes of one raft group. Nodes are compared by identity.
type Group []*Node

// Sharing counts the members in a node's rack, other than that node. The lower it is, the better the
// node suits the group.
func (g Group) Sharing(n *Node) (members int) {
	for _, member := range g {
		if n.sharesRack(member) {
			members++
		}
	}
	return members
}

// Compare orders nodes by how well they suit the group, the best first: by rack, and then by load.
func (g Group) Compare(a, b *Node) int { return cmp.Or(g.Sharing(a)-g.Sharing(b), a.Load-b.Load) }

// Survives reports whether the loss of any one rack leaves a majority.
func (g Group) Survives() bool {
	return !slices.ContainsFunc(g, func(n *Node) bool { return 2*(g.Sharing(n)+1) >= len(g) })
}

// Gain says by how many the pairs of members that share a rack become fewer if one is replaced.
func (g Group) Gain(from, to *Node) int {
	if from.sharesRack(to) {
		return 0
	}
	return g.Sharing(from) - g.Sharing(to)
}

// Allows reports whether a node can replace a member, and leave the group spread at least as well.
func (g Group) Allows(from, to *Node) bool {
	return slices.Contains(g, from) && !slices.Contains(g, to) && g.Gain(from, to) >= 0
}

// Improve finds the replacement of one of the sources, which must be members, by one of the targets
// that spreads the group most. Among equals, the most loaded node gives and the least loaded takes.
func (g Group) Improve(sources, targets []*Node) (from, to *Node, found bool) {
	if len(sources) == 0 {
		return nil, nil, false
	}
	if from = slices.MaxFunc(sources, g.Compare); g.Sharing(from) == 0 {
		return nil, nil, false
	}
	alone := false // to shares no rack with a member, so only a lower load can beat it
	for _, n := range targets {
		if alone && n.Load >= to.Load || slices.Contains(g, n) {
			continue
		}
		if to == nil || g.Compare(n, to) < 0 {
			to, alone = n, g.Sharing(n) == 0
		}
	}
	return from, to, to != nil && g.Gain(from, to) > 0
}

// Choose returns a group of the given size. Among equals it takes the earliest candidate. Each prefix
// of the result is the choice for that smaller size.
func Choose(candidates []*Node, size int) (g Group) {
	for range size {
		g = append(g, slices.MinFunc(without(candidates, g), g.Compare))
	}
	return g
}

func without(nodes, others []*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return slices.Contains(others, n) })
}
