package core_test

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/world"
)

// route says where clients find a partition of a stage.
type route struct {
	leader   api.NodeID
	term     uint64
	replicas []api.NodeID
}

// lead makes a node the leader; 0 leaves the partition without one.
func (r *route) lead(id api.NodeID) { r.leader, r.term = id, r.term+1 }

func (w *stage) route(topic string, p api.Partition) *route {
	return w.routeOf(partitionKey{w.topicID(topic), p})
}

// routeOf gives a new partition three members in turn, so node 1 leads partition 0.
func (w *stage) routeOf(key partitionKey) *route {
	if w.routes[key] == nil {
		members := w.members()
		replicas := slices.Repeat(members, 2)[int(key.partition)%len(members):][:3]
		w.routes[key] = &route{replicas[0], 1, replicas}
	}
	return w.routes[key]
}

func (w *stage) leadAll(topic string, id api.NodeID) {
	for _, p := range w.Oracle.Meta().TopicByName(topic).Partitions {
		w.route(topic, p.Number).lead(id)
	}
}

func address(id api.NodeID) env.Endpoint { return env.Endpoint(fmt.Sprintf("node-%d:9000", id)) }

// endpoints are the addresses of the nodes, including removed ones.
func (w *stage) endpoints() (all []env.Endpoint) {
	for _, n := range w.proxies {
		all = append(all, address(n.id))
	}
	return all
}

func (w *stage) members() (all []api.NodeID) {
	for _, n := range w.proxies {
		if n.past == nil {
			all = append(all, n.id)
		}
	}
	return all
}

func (w *stage) join() api.NodeID {
	id := api.NodeID(len(w.proxies) + 1)
	w.proxies = append(w.proxies, &proxy{stage: w, id: id, host: w.front.Host(address(id), world.Config{})})
	w.setUp(id, true)
	return id
}

// setUp starts or stops a node.
func (w *stage) setUp(id api.NodeID, up bool) {
	if n := w.proxies[id-1]; !up {
		n.host.Kill()
	} else if !n.host.Up() {
		n.host.Start(func(p world.Place) env.Process { n.network = p.Network; return n })
	}
}

func (w *stage) setAllUp(up bool) {
	for _, id := range w.members() {
		w.setUp(id, up)
	}
}

// cut breaks every link to a node.
func (w *stage) cut(id api.NodeID) {
	up := w.proxies[id-1].host.Up()
	w.setUp(id, false)
	w.setUp(id, up)
}

// setForeign gives a node's address to another cluster, or takes it back for nil.
func (w *stage) setForeign(id api.NodeID, other *backend) {
	w.cut(id)
	w.proxies[id-1].foreign = other
}

// replace removes a member and adds a new node in its place. If runs is true, the removed node still answers.
func (w *stage) replace(id api.NodeID, runs bool) {
	all := &api.MetadataRequest{}
	for _, t := range w.Oracle.Meta().Topics() {
		all.Topics = append(all.Topics, named(t.Name))
	}
	w.before = w.must(all).GetMetadata()
	w.describe(id, w.before)
	w.proxies[id-1].past = w.before
	w.setUp(id, runs)
	heir := w.join()
	if w.meta == id {
		w.meta = heir
	}
	for _, r := range w.routes {
		if at := slices.Index(r.replicas, id); at >= 0 {
			r.replicas[at] = heir
		}
		if r.leader == id {
			r.lead(heir)
		}
	}
}

// execute passes a request to the backend, unless the node with the id does not lead, or has stale metadata.
func (w *stage) execute(id api.NodeID, q *api.Request, done func(*api.Response)) {
	switch n, leader := w.proxies[id-1], w.leaderFor(id, q); {
	case n.foreign != nil:
		if n.old {
			q.ClusterId = ""
		}
		done(n.foreign.ask(q))
	case isLookUp(q) && (n.past != nil || w.before != nil && w.chance(w.faults.behind)):
		done(lookUp(cmp.Or(n.past, w.before), id, q.GetMetadata()))
	case leader != id:
		r := errorResponse(api.Code_NOT_LEADER)
		if leader != 0 && !w.chance(w.faults.noHint) {
			r.Error.LeaderId, r.Error.LeaderAddress = uint64(leader), string(address(leader))
		}
		done(r)
	case n.past != nil && q.Body != nil:
		done(errorResponse(api.Code_META_UNAVAILABLE))
	default:
		w.send(q, func(r *api.Response) {
			if m := r.GetMetadata(); m != nil {
				w.describe(id, m)
			} else if d := r.GetDescribeNode(); d != nil {
				d.NodeId = uint64(id)
			}
			done(r)
		})
	}
}

// leaderFor returns the node that should execute a request, in the opinion of the node with the id.
func (w *stage) leaderFor(id api.NodeID, q *api.Request) api.NodeID {
	past := w.proxies[id-1].past
	if q.Body == nil || q.GetDescribeNode() != nil || q.GetMetadata() != nil && past == nil {
		return id
	}
	ref, p := partitionOf(q)
	if past == nil {
		if ref == nil {
			return w.meta
		} else if found, err := w.Oracle.Meta().Resolve(ref, p); err == nil {
			return w.route(ref.Name, found.Number).leader
		}
		return id
	}
	leader := past.MetaLeader
	if known := topicOf(past, ref).GetPartitions(); int(p) < len(known) {
		leader = known[p].Leader
	} else if ref != nil {
		return id
	}
	if leader == uint64(id) {
		return 0
	}
	return api.NodeID(leader)
}

// partitionOf returns the partition whose leader executes a request, or nil for the leader of meta.
func partitionOf(q *api.Request) (*api.TopicRef, int32) {
	m := q.ProtoReflect()
	switch body := m.Get(m.WhichOneof(m.Descriptor().Oneofs().ByName("body"))).Message().Interface().(type) {
	case *api.MoveReplicaRequest, *api.ElectLeaderRequest:
	case *api.ListGroupsRequest:
		return body.Shard, body.Partition
	case interface{ GetGroup() string }:
		return named(api.GroupsTopic), int32(api.GroupShard(body.GetGroup(), groupShards))
	case interface {
		GetTopic() *api.TopicRef
		GetPartition() int32
	}:
		return body.GetTopic(), body.GetPartition()
	}
	return nil, 0
}

// describe puts the members and routes into the backend's metadata.
func (w *stage) describe(id api.NodeID, m *api.MetadataResponse) {
	m.NodeId, m.MetaLeader, m.Nodes = uint64(id), uint64(w.meta), nil
	for _, member := range w.members() {
		m.Nodes = append(m.Nodes, &api.NodeInfo{Id: uint64(member), Address: string(address(member))})
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			r := w.routeOf(partitionKey{api.TopicID(t.Id), api.Partition(p.Partition)})
			p.Leader, p.LeaderTerm, p.Replicas = uint64(r.leader), r.term, nil
			for _, node := range r.replicas {
				p.Replicas = append(p.Replicas, &api.ReplicaInfo{Node: uint64(node), Replica: uint64(node)})
			}
		}
	}
}

// lookUp answers from stale metadata.
func lookUp(stale *api.MetadataResponse, id api.NodeID, q *api.MetadataRequest) *api.Response {
	m := &api.MetadataResponse{ClusterId: stale.ClusterId, NodeId: uint64(id), MetaLeader: stale.MetaLeader, Nodes: stale.Nodes}
	if len(q.Topics) == 0 {
		m.Topics = stale.Topics
	}
	for _, ref := range q.Topics {
		m.Topics = append(m.Topics, topicOf(stale, ref))
	}
	if slices.Contains(m.Topics, nil) {
		return errorResponse(api.Code_UNKNOWN_TOPIC_OR_PARTITION)
	}
	return api.NewResponse(m)
}

func topicOf(m *api.MetadataResponse, ref *api.TopicRef) *api.TopicInfo {
	for _, t := range m.Topics {
		if t.Name == ref.GetName() && (ref.Id == 0 || ref.Id == t.Id) {
			return t
		}
	}
	return nil
}
