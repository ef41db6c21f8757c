package core

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// cluster is what the client knows about the nodes and leaders. All of it may be out of date. A
// wrong guess costs only a redirect.
type cluster struct {
	// id is the id of the cluster that answered first, "" before that. The client belongs to that
	// cluster.
	id string
	// level is the highest cluster level that a node has reported. A cluster's level never falls.
	level api.Level
	// foreign holds addresses whose last answer came from another cluster, with that cluster's id.
	foreign   map[env.Endpoint]string
	bootstrap []env.Endpoint
	nodes     map[api.NodeID]env.Endpoint
	// endpoints lists the nodes for requests that any node can answer: first the known nodes by id,
	// then the other bootstrap addresses.
	endpoints []env.Endpoint
	// nextEndpoint is the index in endpoints of the node to ask next. It advances when a node
	// fails.
	nextEndpoint int
	// lastTurn has the value of turns at which anyNode last returned an endpoint, or at which it failed.
	lastTurn map[env.Endpoint]uint64
	turns    uint64
	random   *prng.Stream
	// metaLeader is 0 when unknown.
	metaLeader api.NodeID
	// metaSilent: a request has timed out since the leader of the meta group last carried one out.
	metaSilent bool
	topics     map[string]*topic
	// refreshAt is when the client asks for metadata again.
	refreshAt env.Time
}

// topic is the client's view of a topic. An id of 0 means that the topic has yet to be looked up.
type topic struct {
	name       string
	id         api.TopicID
	partitions []partition
	// batchBytes is the topic's limit on the size of the records in one batch; 0 if unknown.
	batchBytes int
	// compacted: the topic refuses records without a key.
	compacted bool
	// refreshing: a look-up (a request for the topic's metadata) is in flight.
	// linearizable: that look-up is a linearizable read, so its answer cannot be stale.
	refreshing, linearizable bool
	// lookUp is the look-up in flight, or else the last one; nil before the first.
	lookUp *operation
	// denied is the error of the last linearizable look-up, if that error is final, such as
	// a failed authorization.
	denied *api.Error
	// waiters holds the callbacks to run when the look-up in flight ends.
	// lateWaiters holds the callbacks that were added after that look-up was sent. If its answer
	// lacks the topic, they wait for a second look-up, because the topic may be new.
	waiters, lateWaiters []func(confirmed bool)
}

// partition is the client's view of a partition.
type partition struct {
	// leader is 0 when unknown.
	leader api.NodeID
	// term is the raft term of the newest leader that metadata named.
	term     api.Term
	replicas []api.NodeID
	// avoidUntil: until this time, records with ProduceOptions.Anywhere go to other partitions.
	avoidUntil env.Time
	// nextReplica selects the replica to ask while the leader is unknown.
	nextReplica int
	// expansion is the unpacked size of what the last Fetch brought, in percent of its size as sent.
	expansion int64
}

func newCluster(bootstrap []env.Endpoint, random *prng.Stream) *cluster {
	k := &cluster{
		foreign:      map[env.Endpoint]string{},
		lastTurn:     map[env.Endpoint]uint64{},
		bootstrap:    bootstrap,
		nodes:        map[api.NodeID]env.Endpoint{},
		topics:       map[string]*topic{},
		nextEndpoint: int(random.Below(int64(len(bootstrap)))),
		random:       random,
	}
	k.sortEndpoints()
	return k
}

// anyNode returns the node to use for a request that does not need a particular node.
func (k *cluster) anyNode() env.Endpoint {
	k.noteTurn(k.current())
	return k.current()
}

// anyNodeBut is anyNode for a request that some nodes could not answer. While a partition has no leader, the quick
// refusals of live nodes keep passing the turn on to the dead ones, so the request would never get further.
func (k *cluster) anyNodeBut(tried []env.Endpoint) env.Endpoint {
	for i := range k.endpoints {
		if to := k.endpoints[(k.nextEndpoint+i)%len(k.endpoints)]; !slices.Contains(tried, to) {
			k.noteTurn(to)
			return to
		}
	}
	return k.anyNode()
}

func (k *cluster) current() env.Endpoint { return k.endpoints[k.nextEndpoint%len(k.endpoints)] }

func (k *cluster) randomNode() env.Endpoint {
	return k.endpoints[k.random.Below(int64(len(k.endpoints)))]
}

// metaNode is the leader of the meta group, or a node that may know the leader.
func (k *cluster) metaNode() env.Endpoint {
	if to, ok := k.nodes[k.metaLeader]; ok {
		return to
	}
	return k.anyNode()
}

// leaderNode returns the leader of a partition, or a node that may know the leader: first each
// replica in turn, then any node. p is nil for an unknown partition.
func (k *cluster) leaderNode(p *partition) env.Endpoint {
	if p == nil {
		return k.anyNode()
	}
	if to, ok := k.nodes[p.leader]; ok {
		return to
	}
	for range p.replicas {
		p.nextReplica++
		if to, ok := k.nodes[p.replicas[p.nextReplica%len(p.replicas)]]; ok {
			return to
		}
	}
	return k.anyNode()
}

// update applies a metadata answer. An answer that is not linearizable may be older than what the
// client knows.
func (k *cluster) update(m *api.MetadataResponse, linearizable bool) {
	if linearizable {
		clear(k.nodes)
	}
	for _, n := range m.Nodes {
		if n.Address != "" { // empty if the node has no known address for this client's listener
			k.nodes[api.NodeID(n.Id)] = env.Endpoint(n.Address)
		}
	}
	if m.MetaLeader != 0 {
		k.metaLeader = api.NodeID(m.MetaLeader)
	}
	k.sortEndpoints()
	for _, info := range m.Topics {
		if t := k.topics[info.Name]; t != nil && (linearizable || api.TopicID(info.Id) >= t.id) {
			t.update(info, linearizable)
		}
	}
}

func (t *topic) update(info *api.TopicInfo, linearizable bool) {
	known := t.partitions
	t.batchBytes = maxMessageBytes(info)
	t.compacted = slices.ContainsFunc(info.Configs, func(c *api.TopicConfig) bool {
		return c.Name == "cleanup.policy" && strings.Contains(c.Value, "compact")
	})
	if t.id != api.TopicID(info.Id) {
		t.id = api.TopicID(info.Id)
		known = nil
	}
	count := len(info.Partitions)
	if !linearizable { // the node may not have heard of the latest partitions
		count = max(count, len(known))
	}
	t.partitions = make([]partition, count)
	copy(t.partitions, known)
	for i, from := range info.Partitions {
		p := &t.partitions[i]
		if api.Term(from.LeaderTerm) > p.term {
			p.avoidUntil = 0
		}
		if api.Term(from.LeaderTerm) >= p.term {
			p.leader, p.term = api.NodeID(from.Leader), api.Term(from.LeaderTerm)
		}
		p.replicas = nil
		for _, r := range from.Replicas {
			p.replicas = append(p.replicas, api.NodeID(r.Node))
		}
	}
}

// maxMessageBytes returns how many bytes of records fit into one batch of the topic: its
// max.message.bytes minus the batch overhead. It returns 0 if info has no usable limit.
func maxMessageBytes(info *api.TopicInfo) int {
	for _, c := range info.Configs {
		if c.Name == "max.message.bytes" {
			n, err := strconv.Atoi(c.Value)
			if err == nil && n > batch.Overhead {
				return n - batch.Overhead
			}
		}
	}
	return 0
}

// forget drops a topic's cached id and partitions, so that its next use looks it up again. It does
// nothing if the cached id differs from the given one.
func (t *topic) forget(id api.TopicID) {
	if t != nil && t.id == id {
		t.id, t.partitions = 0, nil
	}
}

// partition returns a partition of a topic, nil if unknown.
func (t *topic) partition(p api.Partition) *partition {
	if t == nil || t.id == 0 || p < 0 || int(p) >= len(t.partitions) {
		return nil
	}
	return &t.partitions[p]
}

// setAddress records the address of a node.
func (k *cluster) setAddress(node api.NodeID, address string) {
	if address != "" && k.nodes[node] != env.Endpoint(address) {
		k.nodes[node] = env.Endpoint(address)
		k.sortEndpoints()
	}
}

// sortEndpoints rebuilds the list of endpoints. The next one to ask stays the same if it is still
// in the list.
func (k *cluster) sortEndpoints() {
	delete(k.nodes, 0) // id 0 stands for an unknown leader, so it must have no address
	var current env.Endpoint
	if len(k.endpoints) > 0 {
		current = k.current()
	}
	order := make([]env.Endpoint, 0, len(k.nodes)+len(k.bootstrap))
	add := func(at env.Endpoint) {
		if !slices.Contains(order, at) {
			order = append(order, at)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(k.nodes)) {
		add(k.nodes[id]) // two ids may share an address: a node that replaced a lost one
	}
	for _, b := range k.bootstrap {
		add(b)
	}
	k.endpoints = order
	//detvet:allow maporder the same entries are dropped in any order
	maps.DeleteFunc(k.lastTurn, func(at env.Endpoint, _ uint64) bool { return !slices.Contains(order, at) })
	if at := slices.Index(order, current); at >= 0 {
		k.nextEndpoint = at
	}
}

// skip chooses the endpoint to ask next, because a node failed to answer: the one whose last turn is
// longest ago. So every address is asked within one round, however many other requests fail meanwhile.
//
// An endpoint that has answered must wait for its next turn, too, because a removed node that still runs
// keeps naming leaders that are gone.
func (k *cluster) skip(node env.Endpoint) {
	k.noteTurn(node)
	first := k.nextEndpoint
	for i := range k.endpoints {
		if at := (first + i) % len(k.endpoints); k.lastTurn[k.endpoints[at]] < k.lastTurn[k.current()] {
			k.nextEndpoint = at
		}
	}
}

func (k *cluster) noteTurn(node env.Endpoint) {
	k.turns++
	k.lastTurn[node] = k.turns
}

// preferKnownNode chooses another node's own address if a bootstrap address is next, because that
// may be another name of the silent node. It is for the first timeout only: if all known addresses
// are stale, the bootstrap addresses are the way back.
func (k *cluster) preferKnownNode(silent env.Endpoint) {
	known := len(k.nodes)
	if at := slices.Index(k.endpoints, silent); 0 <= at && at < known && known > 1 && k.nextEndpoint >= known {
		k.nextEndpoint = (at + 1) % known
	}
}
