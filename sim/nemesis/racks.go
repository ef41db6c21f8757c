package nemesis

import (
	"strings"

	"github.com/reprise-mq/reprise/histories"
)

// loseRack cuts the power of all nodes in the target's rack.
func (n *Nemesis) loseRack(i *injection) bool {
	if i.node == nil || !i.node.Host.Up() {
		return false
	}
	n.racks.Losing(i.fault)
	var names []string
	for _, node := range n.cluster.Nodes {
		if node.Host.Up() && (node == i.node || node.Rack != "" && node.Rack == i.node.Rack) {
			names = append(names, string(node.Host.Name))
			n.cutPower(node, i.fault)
			n.run.After(i.fault, 1, 1, node.Boot)
		}
	}
	n.run.LogFault(i.fault, strings.Join(names, ", "), histories.Begin)
	i.node = nil
	i.endLater(func() {})
	return true
}

// FinishRebalance rebalances the healed cluster, if the plan rebalances at all. It reports whether it has.
func (n *Nemesis) FinishRebalance() bool { return n.racks.FinishRebalance() }
