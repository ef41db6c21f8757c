package broker

import (
	"iter"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/notices"
	"go.etcd.io/raft/v3"
)

// observer logs changes in the cluster, as this node sees them, for the operator.
type observer struct {
	*self
	directory *directory
	local     *localGroups
	meta      *metaGroup
	notices   notices.Notices
}

// report tells the operator, in the log, what has changed since the last report.
func (o *observer) report() {
	if o.clock.ticks%noticeEvery != 0 || !o.meta.hasState() {
		return
	}
	expected := o.expectedNodes()
	var nodes []notices.Node
	for _, node := range o.meta.state.Nodes() {
		if node.ID != o.identity.Node {
			at, _ := o.directory.addressOf(node.ID)
			nodes = append(nodes, notices.Node{ID: node.ID, At: at, Heard: o.directory.sightings[node.ID].tick, Expected: expected[node.ID]})
		}
	}
	o.notices.Look(o.clock.ticks, nodes, o.replicas())
}

// replicas yields the replicas of this node, ascending by group.
func (o *observer) replicas() iter.Seq[notices.Replica] {
	return func(yield func(notices.Replica) bool) {
		for _, g := range o.local.order {
			if g.replica != nil && !yield(o.replicaOf(g)) {
				return
			}
		}
	}
}

func (o *observer) replicaOf(g *group) notices.Replica {
	role := g.replica.Role()
	leader, _ := o.directory.nodeOf(g.id, role.Leader)
	return notices.Replica{
		Group: g.id, Told: &g.notices, Replica: g.replica.ID(), Term: role.Term, Leads: g.leads, Led: role.Leader != 0, Leader: leader,
	}
}

// expectedNodes returns the nodes that should be sending messages to this node. These are its
// followers, the leaders that it follows, and the voters with which it must elect a leader.
func (o *observer) expectedNodes() map[api.NodeID]bool {
	nodes := make(map[api.NodeID]bool)
	add := func(g *group, r api.ReplicaID) {
		if node, ok := o.directory.nodeOf(g.id, r); ok && node != o.identity.Node {
			nodes[node] = true
		}
	}
	for _, g := range o.local.order {
		if len(nodes) >= len(o.meta.state.Nodes())-1 {
			break
		}
		if g.replica == nil {
			continue
		}
		role := g.replica.Role()
		conf, _ := g.replica.Conf()
		switch voters := conf.GetVoters(); {
		case role.State == raft.StateLeader:
			for _, r := range g.replica.Members() {
				add(g, r)
			}
		case role.Leader != 0:
			add(g, role.Leader)
		case slices.Contains(voters, uint64(g.replica.ID())):
			for _, r := range voters {
				add(g, api.ReplicaID(r))
			}
		}
	}
	return nodes
}

// noticeEvery is the interval, in ticks, at which the observer looks for changes to log. It is long
// because each check visits every raft group on the node.
const noticeEvery = 20
