package nemesis

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// targets finds the nodes that faults hit.
type targets struct {
	run     *testbed.Run
	cluster *cluster.Cluster
	// forwarder has last forwarded a message between two other nodes.
	forwarder env.Endpoint
}

// choose returns the node and the raft group that a fault hits. If no node has the wanted role, or
// the node with this role is down, choose returns any node that is up. In a strict plan it never
// returns another node than the target: a numbered node may be down, and a role may give nil.
func (t targets) choose(f *plan.Fault) (*cluster.Node, api.GroupID) {
	group := t.group(f.Target)
	strict := t.run.Plan.Strict && (f.Target.Role != "" || f.Target.Node != 0)
	if strict && f.Target.Topic != "" && t.run.Partition(f.Target) == nil {
		return nil, group
	}
	var n *cluster.Node
	switch f.Target.Role {
	case plan.Leader, plan.MetaLeader:
		if host, _, ok := t.run.Oracle.Leader(group); ok {
			n = t.cluster.Named(host)
		}
	case plan.Forwarder:
		n = t.cluster.Named(t.forwarder)
	case plan.Follower:
		n = t.follower(group, f.Target.Nth)
	default:
		if f.Target.Node >= 1 && f.Target.Node <= len(t.cluster.Nodes) {
			n = t.cluster.Nodes[f.Target.Node-1]
		}
	}
	switch {
	case n != nil && n.Host.Up(), strict && f.Target.Role == "":
		return n, group
	case strict:
		return nil, group
	}
	return t.anyUp(f), group
}

// group finds the raft group of a target's partition.
func (t targets) group(target plan.Target) api.GroupID {
	if target.Role == plan.MetaLeader || target.Topic == "" {
		return api.MetaGroup
	}
	if p := t.run.Partition(target); p != nil {
		return p.Group
	}
	return api.MetaGroup
}

// follower returns a node that has a replica of the group but does not lead it. nth selects one of
// these nodes, from 0.
func (t targets) follower(group api.GroupID, nth int) *cluster.Node {
	leader, _, _ := t.run.Oracle.Leader(group)
	var others []*cluster.Node
	for _, n := range t.cluster.Nodes {
		if n.Host.Up() && n.Host.Name != leader && t.hasReplica(n, group) {
			others = append(others, n)
		}
	}
	if len(others) == 0 {
		return nil
	}
	return others[nth%len(others)]
}

// hasReplica reports whether the meta group has placed a replica of a raft group on a node.
func (t targets) hasReplica(n *cluster.Node, group api.GroupID) bool {
	m := t.run.Oracle.Meta()
	if group == api.MetaGroup || m == nil {
		return true
	}
	p := m.PartitionOf(group)
	if p == nil {
		return false
	}
	_, ok := p.ReplicaOn(n.MemberID())
	return ok
}

// anyUp returns a random node that is up, nil if there is none.
func (t targets) anyUp(f *plan.Fault) *cluster.Node {
	up := slices.DeleteFunc(slices.Clone(t.cluster.Nodes), func(n *cluster.Node) bool { return !n.Host.Up() })
	if len(up) == 0 {
		return nil
	}
	return up[draw(t.run, f, drawTarget, int64(len(up)))]
}

// Labels to pass to draw, so that the random choices for one fault are independent of each other.
const (
	drawTarget = iota + 1
	drawReplica
	drawPeer
)

// A fault that damages a file chooses no replica and no peer, so it uses their draws for its own
// choices: the position in the file, and the bit or the cut there.
const (
	drawPosition = drawReplica
	drawDetail   = drawPeer
)

// draw returns a pseudo-random number in [0, n) that depends only on the seed, the fault, and a
// label such as drawTarget.
func draw(run *testbed.Run, f *plan.Fault, purpose uint64, n int64) int64 {
	return prng.Scale(prng.Hash(run.Plan.Seed, prng.HashString("fault"), uint64(f.Number), purpose), n)
}
