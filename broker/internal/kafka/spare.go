package kafka

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// A partition with a spare has three replicas, of which clients are shown the two that they asked for.
// A tool that compares wish and state would otherwise remove the third, or recreate the topic, in every run.

// listed returns the replicas of a partition that clients are shown.
func (v *view) listed(p *api.PartitionInfo) []*api.ReplicaInfo {
	if !p.GetSpare() {
		return p.GetReplicas()
	}
	hidden := v.unlisted(p)
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(r *api.ReplicaInfo) bool { return r.Node == hidden })
}

// unlisted returns the node of the last follower that is well, or else of the last follower. So the partition
// looks under-replicated whenever it is, and a rolling restart waits for all three replicas.
func (v *view) unlisted(p *api.PartitionInfo) (node uint64) {
	for _, r := range slices.Backward(p.Replicas) {
		switch {
		case r.Removing || r.Node == p.Leader:
		case v.isUp(r.Node) && (r.Adding || !r.Behind):
			return r.Node
		case node == 0:
			node = r.Node
		}
	}
	return node
}

// keepSpare adds a third node to a target of two, if the partition has a spare. It prefers a node that is
// up, then one in another rack, then the unlisted one, and then one that needs no copy.
func (v *view) keepSpare(q *api.ReassignRequest) {
	p, _ := v.partition(topicName(q.Topic.Name), q.Partition)
	if !p.GetSpare() || len(q.Target.GetNodes()) != meta.Pair {
		return
	}
	var racks []string
	var others []*api.NodeInfo
	for _, n := range v.Nodes {
		if slices.Contains(q.Target.Nodes, n.Id) {
			racks = append(racks, n.Rack)
		} else if !n.Removing && !n.Draining || holds(p, n.Id) {
			others = append(others, n)
		}
	}
	others = prefer(others, func(n *api.NodeInfo) bool { return !n.Down && !n.Draining })
	others = prefer(others, func(n *api.NodeInfo) bool { return n.Rack == "" || !slices.Contains(racks, n.Rack) })
	others = prefer(others, func(n *api.NodeInfo) bool { return n.Id == v.unlisted(p) })
	others = prefer(others, func(n *api.NodeInfo) bool { return holds(p, n.Id) })
	if len(others) > 0 {
		q.Spare, q.Target.Nodes = true, append(q.Target.Nodes, others[p.Group%uint64(len(others))].Id)
	}
}

// holds reports whether a node has a replica of a partition, listed or not.
func holds(p *api.PartitionInfo, node uint64) bool {
	return slices.ContainsFunc(p.GetReplicas(), func(r *api.ReplicaInfo) bool { return r.Node == node })
}

// prefer keeps the nodes that pass a test, or all if none does.
func prefer(nodes []*api.NodeInfo, passes func(*api.NodeInfo) bool) []*api.NodeInfo {
	if !slices.ContainsFunc(nodes, passes) {
		return nodes
	}
	return slices.DeleteFunc(nodes, func(n *api.NodeInfo) bool { return !passes(n) })
}
