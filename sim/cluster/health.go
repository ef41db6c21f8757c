package cluster

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

// Unannounced reports whether the node has a new address that the meta group has not recorded yet.
// Such a node may still have to prove that it is no copy of a running node.
func (n *Node) Unannounced() bool {
	known := n.run.Oracle.Meta().Node(n.lastID)
	return n.moves > 0 && known != nil && env.Endpoint(known.Address) != n.Host.Address
}

// Recovering reports whether the node does not serve yet, and is still reading its disk or waiting for a slow one.
func (n *Node) Recovering() bool {
	return !n.served && (n.Host.Disk.Loading() || n.Host.Disk.Lag() != disk.Lag{})
}

// DisksDiffer reports whether some members' disks have another lag than others'.
func (c *Cluster) DisksDiffer() bool {
	members := c.Members()
	return slices.ContainsFunc(members, func(n *Node) bool { return n.Host.Disk.Lag() != members[0].Host.Disk.Lag() })
}
