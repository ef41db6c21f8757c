package cluster

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// StaleAddress: a node reverted to an outdated address of another node, or announced its own under a
// revision that it has used before, or could forget.
const StaleAddress oracle.Name = "stale-address"

// canChangeAddresses reports whether nodes restart at other addresses in this run.
func (c *Cluster) canChangeAddresses() bool { return c.plans(plan.Readdress) }

// KeepsAddresses reports whether the nodes of this one's run stay at their addresses.
func (n *Node) KeepsAddresses() bool { return !n.cluster.canChangeAddresses() }

// plans reports whether the plan has a fault of a kind.
func (c *Cluster) plans(kind plan.Kind) bool {
	return slices.ContainsFunc(c.run.Plan.Faults, func(f plan.Fault) bool { return f.Kind == kind })
}

// newAddress returns an address that no node has had before.
func (n *Node) newAddress() env.Endpoint {
	return env.Endpoint(fmt.Sprintf("10.0.%d.%d:9092", n.moves, n.Number))
}

// HasLostAddress reports whether another node has taken this one's address.
func (n *Node) HasLostAddress() bool {
	return slices.ContainsFunc(n.cluster.Nodes, func(other *Node) bool { return other != n && other.Host.Address == n.Host.Address })
}

// Movable returns up to count running members of the cluster, whose addresses a fault may change.
// If the node passed as first is a running member, the list begins with it.
func (c *Cluster) Movable(first *Node, count int) []*Node {
	var list []*Node
	at := max(slices.Index(c.Nodes, first), 0)
	for i := range c.Nodes {
		if n := c.Nodes[(at+i)%len(c.Nodes)]; n.Host.Up() && !n.removed && n.id != 0 && len(list) < count {
			list = append(list, n)
		}
	}
	return list
}

// Readdress kills nodes and gives them new addresses. With swap, they exchange their addresses
// instead.
func (c *Cluster) Readdress(movers []*Node, swap bool) {
	var addresses []env.Endpoint
	for _, n := range movers {
		n.Kill()
		n.moves++
		n.formerAddress = n.Host.Address
		addresses = append(addresses, n.Host.Address)
	}
	for i, n := range movers {
		if swap && len(movers) > 1 {
			n.Host.MoveTo(addresses[(i+1)%len(movers)])
		} else {
			n.Host.MoveTo(n.newAddress())
		}
		c.run.LogEvent(string(n.Host.Name), "is at %s from now on", n.Host.Address)
	}
}

// Sender returns the node from whose address a message comes, or nil. The node may have moved while the
// message was on its way.
func (c *Cluster) Sender(address env.Endpoint) *Node {
	if n := c.At(address); n != nil {
		return n
	}
	for _, n := range c.Nodes {
		if n.formerAddress == address {
			return n
		}
	}
	return nil
}

// BootJoiners restarts, as an operator would, every node that may be unable to find the cluster
// after addresses have changed. The restart gives the node the current addresses to join at. Three
// kinds of nodes are restarted:
//   - nodes that have not joined yet;
//   - nodes whose own address has changed, and that have no state of the meta group yet;
//   - nodes that are stranded.
func (c *Cluster) BootJoiners() {
	for _, n := range c.Nodes {
		if !n.Host.Up() || n.removed {
			continue
		}
		if _, id := n.broker.Identity(); id == 0 || n.moves > 0 && (!n.hasState() || n.isStranded()) {
			n.Kill()
			n.Boot()
		}
	}
}

// isStranded reports whether a moved node may have lost the cluster. The meta group has recorded an
// old address for such a node. All other nodes have left the addresses in the node's Config.Join.
func (n *Node) isStranded() bool {
	return n.wrongRecord() != "" && !slices.ContainsFunc(n.cluster.Nodes, func(other *Node) bool {
		return other != n && slices.Contains(n.joinAt, other.Host.Address)
	})
}

// wrongRecord returns the node's address in the meta group's state if that is wrong, otherwise "".
func (n *Node) wrongRecord() string {
	if known := n.run.Oracle.Meta().Node(n.id); known != nil && env.Endpoint(known.Address) != n.Host.Address {
		return known.Address
	}
	return ""
}

// hasState reports whether a running node has a state of the meta group.
func (n *Node) hasState() bool {
	all := n.broker.Replicas() // ascending by group
	return len(all) > 0 && all[0].Group == api.MetaGroup && all[0].Applied > 0
}

// Misplaced describes a node whose address in the meta group's state is wrong, if there is one.
func (c *Cluster) Misplaced() testbed.Unmet {
	for _, n := range c.Nodes {
		if recorded := n.wrongRecord(); n.Host.Up() && recorded != "" {
			return testbed.NotYet(oracle.About(oracle.Addresses).On(n.Host.Name), "%s is at %s, and the meta group has recorded %s", n.Host.Name, n.Host.Address, recorded)
		}
	}
	return testbed.Unmet{}
}

// addressRevisions checks the addresses that nodes report. Each address has a revision. A node that
// changes its address must give the new address a new revision. A node that has reported another
// node's address must not report an older revision of it later.
type addressRevisions struct {
	run *testbed.Run
	// addresses holds the address that a node announced under each of its address version numbers.
	addresses map[revision]string
	// named has the latest revision that each node reported for the address of each other node.
	named map[namedBy]uint64
}

// revision identifies one change of a node's address.
type revision struct {
	node   api.NodeID
	number uint64
}

// namedBy is a key of addressRevisions.named. The fields host and life identify the process that
// reported an address. The field node is the owner of that address.
type namedBy struct {
	host env.Endpoint
	life uint64
	node api.NodeID
}

func newAddressRevisions(run *testbed.Run) addressRevisions {
	return addressRevisions{run: run, addresses: make(map[revision]string), named: make(map[namedBy]uint64)}
}

// check verifies the revisions (version numbers) of the addresses in an UpdateNode request or
// response that a node sends. It does nothing at cluster level 0, where the meta group records no
// revisions.
func (a *addressRevisions) check(from *world.Host, m *api.Message) {
	if a.run.Oracle.Level(api.MetaGroup) == 0 {
		return
	}
	if q := m.GetRequest().GetUpdateNode(); q.GetRevision() > 0 {
		own := revision{api.NodeID(q.GetNodeId()), q.GetRevision()}
		if a.addresses[own] == "" {
			a.addresses[own] = q.GetAddress()
			a.checkDurable(from, own)
		}
		if before := a.addresses[own]; before != q.GetAddress() {
			a.run.FailAbout(StaleAddress, oracle.About(oracle.Revisions, oracle.Addresses).On(from.Name),
				"%s announces revision %d for its address %s, but has used that revision for %s before; each address needs a higher one",
				from.Name, own.number, q.GetAddress(), before)
		}
	}
	for _, named := range m.GetResponse().GetUpdateNode().GetAddresses() {
		by := namedBy{from.Name, from.Life(), api.NodeID(named.GetNodeId())}
		if named.GetRevision() < a.named[by] {
			a.run.FailAbout(StaleAddress, oracle.About(oracle.Addresses).On(from.Name),
				"%s takes revision %d of the address of node %d, %s, for the latest, although it already knew revision %d",
				from.Name, named.GetRevision(), by.node, named.GetAddress(), a.named[by])
		}
		a.named[by] = named.GetRevision()
	}
}

// checkDurable verifies that a power failure cannot make a node forget a revision that it announces.
func (a *addressRevisions) checkDurable(from *world.Host, own revision) {
	if _, durable := broker.DecodeAddress(from.Disk.Platter(broker.AddressFile)); durable < own.number {
		a.run.FailAbout(StaleAddress, oracle.About(oracle.Revisions, oracle.Addresses).On(from.Name),
			"%s announces revision %d of its address, but has synced only revision %d", from.Name, own.number, durable)
	}
}
