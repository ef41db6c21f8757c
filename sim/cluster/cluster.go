// Package cluster is the simulated cluster: its machines, the brokers on them, and the ways in
// which nodes join, move and leave.
//
// It owns each node's life, config, disk, address and release. It does the work of an operator: it
// restarts nodes that stopped, replaces lost ones, and drains nodes before they leave. It checks
// what nodes report about themselves. It never decides when a fault happens.
//
// This package is not a stable API.
package cluster

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// Admin is the administrator's client.
type Admin interface {
	// Do runs a call on the client.
	Do(call func(*core.Client))
}

// Cluster is all nodes of a run.
type Cluster struct {
	// Nodes are the nodes in the order in which they were added. Nodes that left are among them.
	Nodes []*Node
	// Watch, if not nil, returns the watcher of each new broker process.
	Watch func(*Node, broker.Config) Watcher

	run   *testbed.Run
	admin Admin
	// observe is called synchronously with each trace event of a node.
	observe func(*Node, trace.Event)
	// decommissions are the nodes that are leaving or have left the cluster.
	decommissions []*decommission
	revisions     addressRevisions
}

// New makes a cluster without nodes.
func New(run *testbed.Run, admin Admin, observe func(*Node, trace.Event)) *Cluster {
	return &Cluster{run: run, admin: admin, observe: observe, revisions: newAddressRevisions(run)}
}

// Replicas is the default replication factor.
const Replicas = 3

// Add makes a machine for a new node, and makes the oracle watch it. Boot starts the node.
func (c *Cluster) Add() *Node {
	config := &c.run.Plan.Config
	n := &Node{cluster: c, run: c.run, Number: len(c.Nodes) + 1, level: c.firstLevel()}
	n.Host = c.run.World.Host(NodeName(n.Number), world.Config{
		Disk:     diskSpeed(config.DiskFactor),
		LateIn:   config.LateIn,
		LateMax:  env.Time(config.LateMicros) * env.Microsecond,
		WorkRate: config.WorkRate,
	})
	if c.run.Plan.LyingDisks {
		n.Host.Disk.Lie()
	}
	n.Host.After, n.reports = n.checkAfterStep, newReports(c.run, n.Host)
	if c.canChangeAddresses() {
		n.Host.MoveTo(n.newAddress()) // so that addresses differ from machine names
	}
	n.firstAddress, n.Rack = n.Host.Address, c.run.Plan.RackOf(n.Number)
	c.Nodes = append(c.Nodes, n)
	c.run.Oracle.AddHost(n.Host.Name)
	return n
}

// NodeName is the name of a node's machine. Numbers begin at 1.
func NodeName(number int) env.Endpoint { return env.Endpoint(fmt.Sprintf("n%d:9092", number)) }

func diskSpeed(factor int64) disk.Speed {
	s := disk.Normal
	f := env.Time(max(factor, 1))
	s.SyncMin, s.SyncMax, s.LoadMin, s.LoadMax = s.SyncMin*f, s.SyncMax*f, s.LoadMin*f, s.LoadMax*f
	return s
}

// Named returns the node on a machine, or nil if no node belongs to the machine.
func (c *Cluster) Named(host env.Endpoint) *Node {
	for _, n := range c.Nodes {
		if n.Host.Name == host {
			return n
		}
	}
	return nil
}

// At returns the node that has an address now, or nil if there is none.
func (c *Cluster) At(address env.Endpoint) *Node {
	var found *Node
	for _, n := range c.Nodes {
		// After a lost volume, several nodes have had the address.
		if n.Host.Address == address && (found == nil || found.retired || found.closed) {
			found = n
		}
	}
	return found
}

// NameOf returns the name of the machine whose node has the given id. For an unknown id it returns
// "node ID".
func (c *Cluster) NameOf(id api.NodeID) string {
	for _, n := range c.Nodes {
		if n.id == id {
			return string(n.Host.Name)
		}
	}
	return fmt.Sprint("node ", id)
}

// Joined reports whether all initial nodes have joined.
func (c *Cluster) Joined() bool {
	m := c.run.Oracle.Meta()
	return m != nil && len(m.Nodes()) >= c.run.Plan.Nodes
}

// Bootstrap returns the bootstrap addresses for a client: the names of the nodes that have not left
// the cluster.
func (c *Cluster) Bootstrap() (names []env.Endpoint) {
	for _, n := range c.presentNodes() {
		names = append(names, n.Host.Name)
	}
	return names
}

// presentNodes returns the nodes that have not left the cluster. So that the list is never empty,
// it returns all nodes if all have left.
func (c *Cluster) presentNodes() []*Node {
	left := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n.retired || n.removed })
	if len(left) == 0 {
		return c.Nodes
	}
	return left
}

// Staying returns the number of nodes that have not left the cluster and are not about to leave.
func (c *Cluster) Staying() int {
	in := 0
	for _, n := range c.Nodes {
		if !n.retired && !n.removed && n.decommission == nil {
			in++
		}
	}
	return in
}

// NamesExcept returns the names of all nodes' machines except the given node's.
func (c *Cluster) NamesExcept(n *Node) []string {
	var names []string
	for _, other := range c.Nodes {
		if other != n {
			names = append(names, string(other.Host.Name))
		}
	}
	return names
}

// Joiners returns the names of the machines whose node has not joined the cluster, or does not know that yet.
func (c *Cluster) Joiners() (names []string) {
	for _, n := range c.Nodes {
		if !n.removed && (!n.Joined || n.MemberID() == 0) {
			names = append(names, string(n.Host.Name))
		}
	}
	return names
}

// LogBounds returns the start and end offsets of partition p of the workload's main topic. If the
// nodes disagree, it returns the highest values.
func (c *Cluster) LogBounds(p api.Partition) (start, end api.Offset) {
	for _, n := range c.Members() {
		for _, v := range n.broker.Partitions() {
			if v.Topic == c.run.Plan.Workload.Topic && v.Partition == p {
				start, end = max(start, v.LogStart), max(end, v.LogEnd)
			}
		}
	}
	return start, end
}

// AppliedEnd returns the end of a partition's log on one node, or 0 if no replica runs there.
func (c *Cluster) AppliedEnd(host env.Endpoint, id api.GroupID) api.Offset {
	if n := c.Named(host); n != nil && n.broker != nil {
		for _, r := range n.broker.Replicas() {
			if r.Group == id {
				return r.Offset
			}
		}
	}
	return 0
}

// Members returns the running nodes that the cluster has not removed.
func (c *Cluster) Members() (members []*Node) {
	for _, n := range c.Nodes {
		if n.Host.Up() && n.broker != nil && !n.Expelled() {
			members = append(members, n)
		}
	}
	return members
}

// Sent checks the addresses in a message that a node sends. If the message asks for a piece of a
// segment, Sent also checks that the node does not copy segments too fast.
func (c *Cluster) Sent(from, to env.Endpoint, m *api.Message) {
	n := c.Named(from)
	if n == nil {
		return
	}
	c.revisions.check(n.Host, m)
	c.checkThrottles(n, to, m)
	n.old.sent(m)
	if q := m.GetRequest().GetCopySegment(); q != nil {
		n.reports.checkCopyRate(int64(q.GetLength()), int64(n.Config().CopyBytes))
	}
}

// Inspect shows the state of every node to the oracle.
func (c *Cluster) Inspect() {
	for _, n := range c.Nodes {
		n.Inspect()
	}
}

// Heal ends the faults of all nodes, and replaces lost nodes. A stalled disk recovers by itself.
func (c *Cluster) Heal() {
	for _, n := range slices.Clone(c.Nodes) {
		n.Host.Resume()
		if n.retired {
			n.Replace() // does nothing if the replacement has begun
			continue
		}
		// A removed node has to hear from another node that it was removed. If all other nodes have
		// changed their addresses, it cannot find them. So restart it: Boot passes the new
		// addresses.
		if n.stopping || n.Expelled() && c.canChangeAddresses() {
			n.Kill()
		}
		n.endFaults()
		n.Boot()
	}
}

func (n *Node) endFaults() {
	n.FailCalls(0)
	n.Host.Slow(0)
	n.Host.SetClockRight()
	n.Host.LimitUplink(0)
	n.Host.Disk.LimitRate(0)
	n.Host.Disk.Slow(1)
	n.Host.Disk.LimitFree(Unlimited)
	n.Host.Disk.CancelFaults()
}

// Blackout cuts the power of all nodes at the same time, and starts them again. All unsynced writes
// are lost.
func (c *Cluster) Blackout() {
	for _, n := range c.Nodes {
		c.run.Counts.LostBytes += n.Crash(disk.Crash{Lose: 100}).Bytes
	}
	c.run.LogEvent("", "the power of all nodes fails")
	for _, n := range c.Nodes {
		n.Boot()
	}
}

// Restart restarts every node.
func (c *Cluster) Restart() {
	for _, n := range c.Nodes {
		n.Kill()
		n.Boot()
	}
}
