package cluster

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// This file lets members boot without their volumes, and get them back. No data is lost.

// Failures of a member that has booted without its volume. Either would put records on a disk that the volume hides later.
const (
	// NotRefused: a node has joined at a member's address although nobody has chosen a replacement.
	NotRefused oracle.Name = "not-refused"
	// FoundedAgain: a node has founded a second cluster at a member's address.
	FoundedAgain oracle.Name = "founded-again"
)

const (
	// unmountedTime is how long an operator takes to notice that a volume is not mounted.
	unmountedTime = 4 * env.Second
	// lateBootTime is how much later than the others the nodes with their volumes boot after an outage. An empty
	// node needs that long to ask two silent ones.
	lateBootTime = 6 * env.Second
)

// A standIn is the empty disk on which a member runs while its volume is not mounted.
type standIn struct {
	owner *Node
	// init and join are the member's command line, and former is what its machine remembers.
	init   bool
	join   []env.Endpoint
	former bootstrap.Former
}

// IsSettled reports whether all nodes have joined and have their volumes, and none is leaving.
func (c *Cluster) IsSettled() bool {
	return !c.OneIsLeaving() && !slices.ContainsFunc(c.presentNodes(), func(n *Node) bool { return !n.Joined || n.closed })
}

// HasUnmounted reports whether a member is waiting for its volume.
func (c *Cluster) HasUnmounted() bool {
	return slices.ContainsFunc(c.Nodes, func(n *Node) bool { return n.standIn != nil && n.standIn.owner.closed })
}

// BootUnmounted stops all nodes. The first node, this one and some others boot at once, but without their volumes. At
// least one node keeps its volume, and boots later. The cluster must be settled, and have several nodes.
func (n *Node) BootUnmounted() {
	c := n.cluster
	members := c.presentNodes()
	keeper := members[len(members)-1]
	if keeper == n && len(members) > 2 {
		keeper = members[1]
	}
	var empty []*Node
	for i, m := range members {
		if m != keeper && (i == 0 || m == n || m.tosses("unmounted")) {
			empty = append(empty, m)
			continue
		}
		m.Kill()
		m.closed = true
		c.run.World.Agenda.After(lateBootTime, func() {
			m.closed = false
			m.Boot()
		})
	}
	// The last volume stays away longer, so that its node meets a cluster that could admit it.
	for _, m := range empty[:len(empty)-1] {
		m.unmount(members, lateBootTime)
	}
	empty[len(empty)-1].unmount(members, lateBootTime+unmountedTime)
}

// tosses returns a choice that is fixed for the seed and the node.
func (n *Node) tosses(purpose string) bool {
	return prng.Scale(prng.Hash(n.run.Plan.Seed, prng.HashString(purpose), uint64(n.Number)), 2) == 0
}

// unmount runs the node on an empty disk with its old command line, until it has refused to go on or some time has passed.
// Then the operator mounts the volume.
func (n *Node) unmount(members []*Node, length env.Time) {
	s := n.newStandIn(members)
	n.Kill()
	n.closed = true
	empty := n.addSuccessor()
	empty.standIn = s
	empty.decommission = &decommission{done: true} // it is no member, and never becomes one
	empty.Boot()

	world := n.run.World
	end := world.Agenda.Now() + length
	var watch func()
	watch = func() {
		if !empty.retired && world.Agenda.Now() < end {
			world.Agenda.After(probePause, watch)
			return
		}
		empty.Retire()
		n.closed = false
		n.mount()
	}
	watch()
}

// newStandIn chooses one of the two ways in which the manual starts a cluster, the same for all nodes of a run.
func (n *Node) newStandIn(members []*Node) *standIn {
	s := &standIn{owner: n}
	var peers []env.Endpoint
	for _, m := range members {
		if m != n {
			peers = append(peers, m.Host.Address)
		}
	}
	switch first := members[0]; {
	case len(peers) == 0:
		// Without a peer, only the file system of a real machine tells such a node from a new one.
		s.join = []env.Endpoint{n.Host.Address}
	case first.tosses("one command line"):
		s.init = true
		s.join = peers
	case n == first:
		s.init = true
		s.former = bootstrap.Former{Cluster: n.run.Oracle.Meta().Cluster(), Node: n.lastID, Peers: peers}
	default:
		s.join = peers
	}
	return s
}

// checkStandIn fails the run if a member without its volume has got an identity.
func (n *Node) checkStandIn() {
	cluster, id := n.broker.Identity()
	if n.standIn == nil || id == 0 || n.Joined {
		return
	}
	about := oracle.About(oracle.Nodes, oracle.Addresses).On(n.Host.Name)
	owner := n.standIn.owner.Host.Name
	if cluster != n.run.Oracle.Meta().Cluster() {
		n.run.FailAbout(FoundedAgain, about, "%s has founded a second cluster at the address of %s, whose volume is not mounted", n.Host.Name, owner)
		return
	}
	n.run.FailAbout(NotRefused, about, "%s has joined with an empty disk at the address of %s, but must refuse to", n.Host.Name, owner)
}
