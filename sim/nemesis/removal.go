package nemesis

import (
	"slices"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
)

// removeNode removes a node from the cluster. Depending on the fault, the node loses data first.
// Only one node leaves at a time: if two of three replicas were lost, acknowledged data could be
// gone.
func (n *Nemesis) removeNode(i *injection) bool {
	f, node := i.fault, i.node
	if node == nil || !node.Host.Up() || node.MemberID() == 0 || node.Decommissioning() {
		return false
	}
	if (n.cluster.OneIsLeaving() || n.othersHaveMoved(node)) && !n.run.Plan.Unrestricted {
		n.postpone(i)
		return false
	}
	allowed := n.damage.canDamage(node)
	switch f.Kind {
	case plan.Leave:
		allowed = n.mayLeave(node)
	case plan.LostJournal:
		// A node that has not stored its id yet has promised nothing, and may begin a new journal.
		allowed = allowed && node.Joined
	}
	if !allowed {
		return false
	}
	n.run.LogFault(f, string(node.Host.Name), histories.Point)
	switch f.Kind {
	case plan.JournalRot:
		node.Kill()
		defer node.Boot()
		return n.damage.damageJournal(node, f)
	case plan.LostJournal:
		node.Kill()
		n.damage.loseJournal(node, f)
		node.Boot()
	case plan.LostDisk, plan.SecondCluster:
		node.Retire()
		if f.Kind == plan.SecondCluster {
			n.seconds.startSecondCluster(node, i)
		}
		n.run.After(f, 1, 1, node.Replace)
	default:
		node.Decommission()
	}
	return true
}

// mayLeave reports whether the cluster keeps its size without a node. A small cluster also keeps one of
// its initial nodes. They could all be gone before an idle client has heard of any other.
func (n *Nemesis) mayLeave(node *cluster.Node) bool {
	stays := func(other *cluster.Node) bool { return other != node && !other.Decommissioning() }
	initial := n.cluster.Nodes[:n.run.Plan.Nodes]
	return n.cluster.Staying() > len(initial) && (len(initial) >= plan.SturdyVoters || slices.ContainsFunc(initial, stays))
}

// postpone handles a fault that would remove a node while another node is leaving. In workloads
// where nodes come and go all the time, the fault is tried again later, unless it is a Leave.
// Otherwise the fault is skipped.
func (n *Nemesis) postpone(i *injection) {
	if n.run.Plan.Workload.Moves() && i.fault.Kind != plan.Leave {
		i.node = nil
		n.run.BeforeHeal(cluster.StepPause, func() { n.inject(i) })
	}
}

// reviveNode starts the node that was removed last, on its old disk.
func (n *Nemesis) reviveNode(f *plan.Fault) bool {
	node := n.cluster.LastRetired()
	if node == nil {
		return false
	}
	n.run.LogFault(f, string(node.Host.Name), histories.Point)
	node.Revive(n.seconds.isAt(node.Host.Address))
	return true
}

// othersHaveMoved reports whether meta lacks the addresses of several other nodes.
// They may be able to find each other only through this node.
func (n *Nemesis) othersHaveMoved(node *cluster.Node) bool {
	moved := 0
	for _, other := range n.cluster.Nodes {
		if other != node && other.Unannounced() {
			moved++
		}
	}
	return moved > 1
}
