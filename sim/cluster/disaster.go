package cluster

import (
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

// Wreck is a node that a disaster has destroyed, as it was at that moment.
type Wreck struct {
	Name   env.Endpoint
	Config broker.Config
	Disk   disk.Image
}

// Survivors returns up to count nodes from which the cluster could be recovered, and at most half of
// its nodes. They are the given node and those after it, as far as they are members with whole disks.
func (c *Cluster) Survivors(first *Node, count int) (list []*Node) {
	at, count := max(slices.Index(c.Nodes, first), 0), min(count, len(c.presentNodes())/2)
	for _, n := range slices.Concat(c.Nodes[at:], c.Nodes[:at]) {
		_, synced := c.run.Oracle.LogEnds(n.Host.Name, api.MetaGroup)
		if synced > 0 && n.MemberID() != 0 && !n.retired && !n.HasLostData() && len(list) < count {
			list = append(list, n)
		}
	}
	return list
}

// Destroy takes all nodes but the survivors out of the cluster for good, and returns those that were
// members. All nodes must be down. The survivors get the newest release, and do not start until Reopen.
func (c *Cluster) Destroy(survivors []*Node) (wrecks []Wreck) {
	lost := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return slices.Contains(survivors, n) })
	for _, n := range lost {
		if n.Joined && !n.retired {
			wrecks = append(wrecks, Wreck{n.Host.Name, n.Config(), n.Host.Disk.Wipe()})
		}
	}
	for _, n := range lost {
		n.Retire()
		n.Host.MoveTo("destroyed-" + n.Host.Name)
		// New nodes may get its id and its address.
		n.id, n.lastID, n.firstAddress, n.formerAddress = 0, 0, "", ""
		n.removed, n.decommission = true, &decommission{done: true}
	}
	for _, n := range survivors {
		n.endFaults()
		n.decommission, n.level, n.Host.After = nil, api.HighestLevel, nil
		n.closed, n.survived = true, true
	}
	c.decommissions, c.revisions = nil, newAddressRevisions(c.run)
	return wrecks
}

// Reopen starts a survivor after its recovery.
func (n *Node) Reopen() {
	n.closed, n.Host.After = false, n.checkAfterStep
	n.Boot()
}

// TakeAddress gives a node that has never started the address of a destroyed one.
func (n *Node) TakeAddress(w *Wreck) {
	n.Host.MoveTo(w.Config.Address)
	n.firstAddress = n.Host.Address
}
