// Package convergence tells whether a cluster has recovered from its faults, and if not, what is
// missing.
//
// It reads the state of nodes and of the oracle. It changes nothing, and it sets no time limit.
//
// This package is not a stable API.
package convergence

import (
	"strings"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Check compares the cluster with the state that it must reach.
type Check struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	// next is the earliest time at which Converged inspects the cluster again.
	next  env.Time
	looks looks
}

// New returns a Check of a cluster.
func New(run *testbed.Run, c *cluster.Cluster) *Check { return &Check{run: run, cluster: c} }

// checkEvery is the interval, in virtual time, at which Converged inspects the cluster.
const checkEvery = 50 * env.Millisecond

// Converged reports whether the cluster has recovered. It looks only every checkEvery, and returns
// false in between.
func (c *Check) Converged() bool {
	now := c.run.World.Agenda.Now()
	if now < c.next {
		return false
	}
	c.next = now + checkEvery
	return !c.Missing().Exists()
}

// Missing names a condition for the recovery that is not met yet, if there is one. Every node
// must serve. Every raft group must have a leader, the members that meta wants, and the whole log
// on each of them.
func (c *Check) Missing() testbed.Unmet {
	for _, missing := range []func() testbed.Unmet{c.Damage, c.absentNode, c.cluster.StillLeaving, c.cluster.Misplaced, c.wrongRack, c.missingInGroups} {
		if what := missing(); what.Exists() {
			return what
		}
	}
	return testbed.Unmet{}
}

// Damage describes a damaged or missing file that a node still has to repair, if there is one.
// It ignores damage in journals, which nodes cannot repair.
func (c *Check) Damage() testbed.Unmet {
	for _, n := range c.cluster.Nodes {
		if name := n.Host.Disk.DamagedFile(); name != "" && !n.Expelled() && !strings.HasPrefix(name, cluster.JournalFolder) {
			return testbed.NotYet(oracle.About(oracle.Segments).On(n.Host.Name).File(name), "%s has not repaired its damaged file %s", n.Host.Name, name)
		}
		for _, name := range n.Host.Disk.Incomplete() {
			if !n.Expelled() && c.run.Oracle.Needed(n.Host.Name, name) {
				return testbed.NotYet(oracle.About(oracle.Segments).On(n.Host.Name).File(name), "%s has not restored %s, which a fault deleted or cut short", n.Host.Name, name)
			}
		}
	}
	return testbed.Unmet{}
}

// absentNode describes a member that runs but does not serve, or a removed node that still serves.
func (c *Check) absentNode() testbed.Unmet {
	for _, n := range c.cluster.Nodes {
		switch b := n.Broker(); {
		case !n.Host.Up() || b == nil:
		case n.Expelled() && !b.Serves():
			// A removed node that does not serve is tolerated. A node with a damaged meta log knows
			// no peers, and so cannot learn of its removal.
		case n.Expelled():
			return testbed.NotYet(oracle.About(oracle.Nodes).On(n.Host.Name), "%s was removed from the cluster, but still serves", n.Host.Name)
		case !b.Serves():
			return testbed.NotYet(oracle.About(oracle.Nodes).On(n.Host.Name), "%s has not joined yet, or does not serve again", n.Host.Name)
		}
	}
	return testbed.Unmet{}
}

// wrongRack describes a member whose rack the meta group has not recorded.
func (c *Check) wrongRack() testbed.Unmet {
	m := c.run.Oracle.Meta()
	if m == nil || m.Level() < api.OperationsLevel {
		return testbed.Unmet{}
	}
	for _, n := range c.cluster.Members() {
		if known := m.Node(n.MemberID()); known != nil && known.Rack != n.Rack {
			return testbed.NotYet(oracle.About(oracle.Nodes).On(n.Host.Name), "%s is in rack %q, but meta has %q", n.Host.Name, n.Rack, known.Rack)
		}
	}
	return testbed.Unmet{}
}

// replica is a replica as its node reports it.
type replica struct {
	node *cluster.Node
	broker.GroupView
}

// replicas returns the replicas that all nodes report, by raft group.
func (c *Check) replicas() map[api.GroupID][]replica {
	all := make(map[api.GroupID][]replica)
	for _, n := range c.cluster.Members() {
		for _, v := range n.Broker().Inspect() {
			all[v.Group] = append(all[v.Group], replica{n, v})
		}
	}
	return all
}

// CompareFiles compares, for every raft group, the files of its replicas with each other.
func (c *Check) CompareFiles() {
	all := c.replicas()
	for _, id := range c.wantedGroups() {
		var places []oracle.Place
		for _, r := range all[id] {
			places = append(places, oracle.Place{Host: r.node.Host.Name, Folder: r.Folder})
		}
		c.run.Oracle.CompareFiles(id, places)
	}
}
