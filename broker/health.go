package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// ClusterView is the health of the cluster as one node sees it, for monitoring.
type ClusterView struct {
	// Nodes and Partitions count those of the whole cluster.
	Nodes, Partitions int
	// Leaderless counts the partitions of the whole cluster for which this node knows no live leader.
	Leaderless int
	// UnderReplicated counts the partitions that this node leads, and that have fewer replicas in sync
	// than they should have. Only a leader can tell.
	UnderReplicated int
	// Members is empty unless this node leads the meta group, because only that node hears all others.
	Members []MemberView
}

// MemberView is a node of the cluster.
type MemberView struct {
	Node api.NodeID
	Down bool
}

// Cluster returns the health of the cluster. It changes nothing and needs no majority. Its cost is
// linear in the partitions of the cluster.
func (n *Node) Cluster() ClusterView {
	v := ClusterView{Nodes: len(n.meta.state.Nodes())}
	if n.meta.group.leads {
		for _, node := range n.meta.state.Nodes() {
			v.Members = append(v.Members, MemberView{node.ID, n.roster.isDown(node.ID)})
		}
	}
	for _, t := range n.meta.state.Topics() {
		v.Partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			switch g := n.local.groups[p.Group]; {
			case !n.hasLiveLeader(p.Group):
				v.Leaderless++
			case g != nil && g.leads && n.replicasInSync(g, p) < p.ExpectedReplicas():
				v.UnderReplicated++
			}
		}
	}
	return v
}

// hasLiveLeader reports whether a partition has a leader. If the local replica knows none, the leader's
// announcements decide, because that replica may be new, removed or frozen.
func (n *Node) hasLiveLeader(id api.GroupID) bool {
	if g := n.local.groups[id]; g != nil && g.replica != nil && !n.stall.frozen[id] {
		// A learner never forgets a leader, because it starts no election.
		if g.replica.Role().Leader != 0 && g.replica.Votes() {
			return true
		}
	}
	return n.directory.isAnnounced(id)
}

// replicasInSync counts the leader of g, which is on this node, and the followers that keep up with
// it. The old replica of a move counts until it is gone.
func (n *Node) replicasInSync(g *group, p *meta.Partition) int {
	count := 1
	for _, r := range p.Replicas {
		if r.ID != g.replica.ID() && g.replica.InSync(r.ID) && n.clock.ticks-n.directory.sightings[r.Node].tick < n.cfg.stretch(silentTicks) {
			count++
		}
	}
	return count
}
