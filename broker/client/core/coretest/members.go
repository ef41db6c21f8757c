package coretest

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// node is a present or former member of the cluster.
type node struct {
	id   api.NodeID
	name env.Endpoint
	up   bool
	// past is the stale metadata that a removed node still serves. It is nil while the node belongs
	// to the cluster.
	past *api.MetadataResponse
	// otherCluster is the id of the cluster that the node has founded by itself, "" for none.
	otherCluster string
	// old: the node ignores the cluster id of requests, as older releases do.
	old bool
}

func (w *World) join() *node {
	id := api.NodeID(len(w.nodes) + 1)
	n := &node{id: id, name: env.Endpoint(fmt.Sprintf("node-%d:9000", id)), up: true}
	w.nodes = append(w.nodes, n)
	return n
}

// Members are the nodes of the cluster.
func (w *World) Members() []api.NodeID {
	var all []api.NodeID
	for _, n := range w.nodes {
		if n.past == nil {
			all = append(all, n.id)
		}
	}
	return all
}

// Replace removes a member and adds a new node in its place. If runs is true, the removed node
// still answers.
func (w *World) Replace(id api.NodeID, runs bool) api.NodeID {
	old := w.node(id)
	w.before = w.currentMetadata()
	old.past = w.before
	w.SetUp(id, runs)
	n := w.join()
	if w.meta == id {
		w.meta = n.id
	}
	for _, t := range w.topics {
		for _, p := range t.Partitions {
			if at := slices.Index(p.Replicas, id); at >= 0 {
				p.Replicas[at] = n.id
			}
			if p.Leader == id {
				p.Lead(n.id)
			}
		}
	}
	return n.id
}

// currentMetadata is the current metadata of the cluster.
func (w *World) currentMetadata() *api.MetadataResponse {
	m := &api.MetadataResponse{MetaLeader: uint64(w.meta)}
	for _, id := range w.Members() {
		m.Nodes = append(m.Nodes, &api.NodeInfo{Id: uint64(id), Address: string(w.node(id).name)})
	}
	for _, name := range slices.Sorted(maps.Keys(w.topics)) {
		m.Topics = append(m.Topics, w.topics[name].info())
	}
	return m
}

// metadata answers a metadata request. A removed node always gives a stale answer. Other nodes do
// so with the probability Faults.Behind, unless the request is linearizable.
func (w *World) metadata(n *node, q *api.MetadataRequest) *api.Response {
	known := w.currentMetadata()
	switch {
	case n.past != nil:
		known = n.past
	case !q.Linearizable && w.before != nil && w.chance(w.Faults.Behind):
		known = w.before
	}
	topics := known.Topics
	if len(q.Topics) > 0 {
		topics = nil
		for _, ref := range q.Topics {
			t := topicOf(known, ref)
			if t == nil {
				return errorResponse(api.Code_UNKNOWN_TOPIC_OR_PARTITION)
			}
			topics = append(topics, t)
		}
	}
	return api.NewResponse(&api.MetadataResponse{
		ClusterId: n.cluster(), NodeId: uint64(n.id), MetaLeader: known.MetaLeader, Nodes: known.Nodes, Topics: topics,
		ProducerByteRate: w.ProduceRate,
	})
}

// outdatedAnswer returns the answer of a removed node: a redirect to the node that led before the
// removal.
func (w *World) outdatedAnswer(n *node, ref *api.TopicRef, number int32) *api.Response {
	leader := n.past.MetaLeader
	if ref != nil {
		t := topicOf(n.past, ref)
		if t == nil || number < 0 || int(number) >= len(t.Partitions) {
			return errorResponse(api.Code_META_UNAVAILABLE) // a removed node cannot ask meta
		}
		leader = t.Partitions[number].Leader
	}
	if leader == uint64(n.id) {
		leader = 0
	}
	return w.sendOn(n, api.NodeID(leader))
}

// topicOf finds the topic of a reference, nil if it is unknown.
func topicOf(m *api.MetadataResponse, ref *api.TopicRef) *api.TopicInfo {
	at := slices.IndexFunc(m.Topics, func(t *api.TopicInfo) bool {
		return t.Name == ref.GetName() && (ref.GetId() == 0 || ref.GetId() == t.Id)
	})
	if at < 0 {
		return nil
	}
	return m.Topics[at]
}
