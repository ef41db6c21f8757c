package cluster

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// StepPause is the time between two steps of a decommission.
const StepPause = 500 * env.Millisecond

// decommission removes a node from the cluster, as an administrator does: the node's replicas move
// to other nodes, and then the cluster removes the node. If a step fails because of a fault, it is
// repeated.
type decommission struct {
	cluster *Cluster
	node    *Node
	id      api.NodeID
	// unattended: the operator sends no command, because the node at this one's address does the work.
	unattended bool
	// busy: a request is under way.
	busy bool
	// hesitates: the operator will undo the drain once, and begin it again.
	hesitates bool
	// spare is the latest node that was added because no other could take a replica.
	spare *Node
	// blocked is the last reason why the drain could not continue.
	blocked string
	// asked says in words what the latest request was, for failure messages.
	asked string
	// answer is the result of the latest request that has ended.
	answer core.Result
	// done: the node is out of the cluster. The method step keeps running, because a delayed join
	// request may register the node again.
	done bool
}

// Decommission begins to remove a node from the cluster.
func (n *Node) Decommission() { n.beginDecommission(false) }

func (n *Node) beginDecommission(unattended bool) {
	n.decommission = &decommission{cluster: n.cluster, node: n, id: n.MemberID(), hesitates: (n.run.Plan.Seed+uint64(n.Number))%4 == 0}
	n.decommission.unattended = unattended
	n.cluster.decommissions = append(n.cluster.decommissions, n.decommission)
	n.decommission.step()
}

// cancelDecommission lets a node stay whose removal was unattended.
func (n *Node) cancelDecommission() {
	n.cluster.decommissions = slices.DeleteFunc(n.cluster.decommissions, func(d *decommission) bool { return d == n.decommission })
	n.decommission = nil
}

// Decommissioning reports whether the removal of the node has begun. It stays true afterwards.
func (n *Node) Decommissioning() bool { return n.decommission != nil }

// Decommissioned reports whether the node is out of the cluster, with all its replicas moved.
func (n *Node) Decommissioned() bool { return n.decommission != nil && n.decommission.done }

// OneIsLeaving reports whether a node is leaving the cluster or has to leave.
func (c *Cluster) OneIsLeaving() bool {
	return slices.ContainsFunc(c.Nodes, func(n *Node) bool {
		return !n.Decommissioned() && (n.retired || n.JournalDamaged || n.decommission != nil)
	})
}

// StillLeaving describes a node that is not out of the cluster yet, if there is one.
func (c *Cluster) StillLeaving() testbed.Unmet {
	for _, d := range c.decommissions {
		if !d.done {
			return testbed.NotYet(oracle.About(oracle.Nodes, oracle.Replicas).On(d.node.Host.Name), "%s is not out of the cluster yet%s", d.node.Host.Name, d.blocked)
		}
	}
	return testbed.Unmet{}
}

// ExplainLeaving says what the removal of the node in StillLeaving waits for. The text is "" or
// begins with ". ", so that it can be appended to a failure message.
func (c *Cluster) ExplainLeaving() string {
	for _, d := range c.decommissions {
		if !d.done {
			return d.explain()
		}
	}
	return ""
}

func (d *decommission) explain() string {
	state := "is down"
	if d.node.retired {
		state = "is down for good"
	} else if d.node.Host.Up() {
		state = "is running"
	}
	text := fmt.Sprintf(". %s %s", d.node.Host.Name, state)
	if held := d.cluster.run.Oracle.Meta().ReplicasOn(d.id); len(held) > 0 {
		text += fmt.Sprintf(". The operator waits for its replicas to move away (%d left), first that of group %d", len(held), held[0].Group)
		for _, r := range held[0].Replicas {
			if r.Removing {
				text += fmt.Sprintf(", where %s is being removed", d.cluster.NameOf(r.Node))
			} else if r.Adding {
				text += fmt.Sprintf(", where %s is being added", d.cluster.NameOf(r.Node))
			}
		}
	}
	switch {
	case d.unattended:
		return text + ". The node at its address has to replace it, with no command"
	case d.asked == "":
		return text
	case d.answer.Err != nil:
		return fmt.Sprintf("%s. The operator last %s; its last answer was %v", text, d.asked, d.answer.Err)
	}
	return fmt.Sprintf("%s. The operator last %s, and got no error", text, d.asked)
}

// HasLostData reports whether the node has lost or damaged data, and other nodes have not taken
// over its replicas yet.
func (n *Node) HasLostData() bool {
	return !n.Decommissioned() && (n.retired || n.JournalDamaged || n.old != nil || n.Host.Disk.HadDamage())
}

// Expelled reports whether the node runs although the cluster has removed it. The result is false
// if the node has joined again under a new id.
func (n *Node) Expelled() bool { return n.removed && n.MemberID() == 0 }

// MemberID is the node's id in the state of the meta group, 0 if the node is no member. A node that
// does not know its own id yet is found by its first address, unless another node has moved there.
func (n *Node) MemberID() api.NodeID {
	m := n.run.Oracle.Meta()
	if m == nil {
		return 0
	}
	for _, known := range m.Nodes() {
		taken := func(other *Node) bool { return other != n && other.lastID == known.ID }
		if known.ID == n.id || env.Endpoint(known.Address) == n.firstAddress && !slices.ContainsFunc(n.cluster.Nodes, taken) {
			return known.ID
		}
	}
	return 0
}

// Retire takes the node out of service for good: it cuts the power and wipes the disk. It keeps the
// disk's old contents for Revive.
func (n *Node) Retire() {
	if n.retired {
		return
	}
	if n.Host.Up() {
		n.Crash(disk.Crash{Lose: 100})
	}
	n.retired = true
	if !n.JournalDamaged {
		n.run.Oracle.Lost(n.Host.Name)
	}
	n.lastDisk = n.Host.Disk.Wipe()
	n.run.Oracle.Restarting(n.Host.Name)
}

// Replace makes a new node join in place of this lost one, unless this node is being replaced
// already.
func (n *Node) Replace() {
	if n.decommission == nil && !n.run.Plan.Unrestricted {
		n.cluster.Add().Boot()
		n.Decommission()
	}
}

// LastRetired returns the last node that has left the cluster and whose disk Retire has wiped, or
// nil if there is none.
func (c *Cluster) LastRetired() (last *Node) {
	for _, d := range c.decommissions {
		if d.done && d.node.retired {
			last = d.node
		}
	}
	return last
}

// Revive restarts a node that Retire took out of service, with its old disk contents and, if
// newAddress is set, at a new address. The node no longer belongs to the cluster, so it must stop
// by itself, and its messages must have no effect.
func (n *Node) Revive(newAddress bool) {
	n.Host.Disk.Restore(n.lastDisk)
	n.retired, n.removed = false, true
	if newAddress {
		n.moves++
		n.Host.MoveTo(n.newAddress())
	}
	n.Boot()
}

// step does the next step of the decommission, and schedules itself again.
func (d *decommission) step() {
	m := d.cluster.run.Oracle.Meta()
	switch {
	case d.node.removed, d.node.decommission != d:
		return
	case m.Node(d.id) == nil:
		d.handleRemovedNode()
	case d.unattended:
		if lacksNodes(m, d.id) && (d.spare == nil || d.spare.MemberID() != 0) {
			d.spare = d.cluster.Add()
			d.spare.Boot()
		}
	case d.busy, d.waitsForLostNode():
	case len(m.ReplicasOn(d.id)) > 0:
		d.drain()
	case !m.Node(d.id).Removing:
		d.asked = "asked to remove the node"
		d.request(func(c *core.Client, done func(core.Result)) { c.RemoveNode(d.id, testbed.AdminTimeout, done) })
	}
	d.cluster.run.World.Agenda.After(StepPause, d.step)
}

// waitsForLostNode reports whether another node is lost for good and has to be removed first. Two drains
// at once would hand the same replica to each other without end.
func (d *decommission) waitsForLostNode() bool {
	return !d.node.retired && slices.ContainsFunc(d.cluster.decommissions, func(other *decommission) bool {
		return other.node.retired && !other.done
	})
}

// handleRemovedNode completes the decommission once the meta group has dropped the node's id. A
// node that is down is wiped and stays down; a running node is expected to stop by itself. If a
// delayed join request has registered the node under a new id, the decommission starts over with
// that id.
func (d *decommission) handleRemovedNode() {
	if again := d.node.MemberID(); again != 0 {
		d.id, d.done = again, false
		d.unattended = false
		return
	}
	if !d.done {
		d.done = true
		if d.node.Host.Up() {
			d.node.removed = true
		} else {
			d.node.Retire()
		}
		d.cluster.run.LogEvent(string(d.node.Host.Name), "is out of the cluster")
	}
}

// drain moves one replica to another node, as 'reprise cluster drain' does. If no node can take the
// replica, a new node joins.
func (d *decommission) drain() {
	d.request(func(c *core.Client, done func(core.Result)) {
		c.Metadata(&api.MetadataRequest{Linearizable: true}, testbed.AdminTimeout, func(result core.Result) {
			d.asked = "asked for metadata, from which core.PlanDrain planned no move"
			if result.Err != nil {
				d.asked = "asked for metadata"
				done(result)
				return
			}
			moves, err := core.PlanDrain(result.Response.GetMetadata(), uint64(d.id), nil)
			marked := core.IsDraining(result.Response.GetMetadata(), uint64(d.id))
			switch d.blocked = ""; {
			case err != nil:
				d.blocked = ": " + err.Error()
				d.addSpare(result.Response.GetMetadata())
				done(result)
			case api.Level(result.Response.GetMetadata().GetLevel()) >= api.IntegrityLevel && (!marked || d.hesitates):
				d.asked, d.hesitates = "asked to change the node's mark as draining", d.hesitates && !marked
				c.DrainNode(d.id, marked, testbed.AdminTimeout, done)
			case len(moves) == 0:
				done(result) // the moves are under way
			default:
				m := moves[0]
				d.asked = "asked to move a replica away"
				c.MoveReplica(m.Topic, api.Partition(m.Partition), api.NodeID(m.From), api.NodeID(m.To), testbed.AdminTimeout, done)
			}
		})
	})
}

// addSpare makes a new node join, unless the metadata still lacks the last one.
func (d *decommission) addSpare(m *api.MetadataResponse) {
	if d.spare == nil || slices.ContainsFunc(m.GetNodes(), func(n *api.NodeInfo) bool { return api.NodeID(n.GetId()) == d.spare.lastID }) {
		d.spare = d.cluster.Add()
		d.spare.Boot()
	}
}

// request sends an administrator's request. The next step waits for the answer.
func (d *decommission) request(call func(*core.Client, func(core.Result))) {
	d.busy = true
	d.cluster.admin.Do(func(c *core.Client) {
		call(c, func(result core.Result) { d.busy, d.answer = false, result })
	})
}
