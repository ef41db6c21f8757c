package cluster

import "github.com/reprise-mq/reprise/broker/env"

// Unannounced reports whether the node has a new address that the meta group has not recorded yet.
// Such a node may still have to prove that it is no copy of a running node.
func (n *Node) Unannounced() bool {
	known := n.run.Oracle.Meta().Node(n.lastID)
	return n.moves > 0 && known != nil && env.Endpoint(known.Address) != n.Host.Address
}

// Recovering reports whether the node does not serve yet, and is still reading its disk.
func (n *Node) Recovering() bool { return !n.served && n.Host.Disk.Loading() }
