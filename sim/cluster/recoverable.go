package cluster

import (
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/sim/plan"
)

// Loss is what a fault takes from a node. The heal does not bring it back.
type Loss struct {
	// Data: something that the node has synced is gone.
	Data bool
	// Node: the node leaves the cluster. It is replaced only if it has lost data.
	Node bool
}

// ErrUnsettled means that the cluster has to finish an earlier change of its nodes first.
var ErrUnsettled = errors.New("another node was leaving, or several had new addresses")

// CanRecover returns nil if a right broker has to recover from a node's loss on top of the earlier ones, and
// otherwise the reason. It is the fault model: every raft group keeps a majority with intact data, nodes
// can find each other, and clients can find a node. An unrestricted plan may lose any data.
func (c *Cluster) CanRecover(n *Node, loss Loss) error {
	p, o := c.run.Plan, c.run.Oracle
	others := func(among []*Node, is func(*Node) bool) int {
		return len(slices.DeleteFunc(slices.Clone(among), func(other *Node) bool { return other == n || !is(other) }))
	}
	switch {
	case p.Unrestricted:
	case loss.Node && (c.OneIsLeaving() || others(c.Nodes, (*Node).Unannounced) > 1): // these may find each other only through n
		return ErrUnsettled
	case loss.Data && (p.Fragile() || o.HasVitalVoter()):
		return errors.New("a raft group could not do without one of its voters")
	case loss.Data && others(c.Nodes, (*Node).HasLostData) > 0: // one intact replica cannot tell what is committed
		return errors.New("another node had lost data")
	}
	switch {
	case loss.Data:
	case c.Staying() <= p.Nodes:
		return errors.New("the cluster would have become smaller")
	case p.Nodes < plan.SturdyVoters && others(c.Nodes[:p.Nodes], func(other *Node) bool { return !other.Decommissioning() }) == 0:
		return errors.New("an idle client might have known no other node")
	}
	return nil
}
