package core

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/timers"
)

// metadata keeps the client's view of the cluster up to date.
type metadata struct {
	limits  *limits.Client
	clock   env.Clock
	timers  *timers.Queue
	cluster *cluster
	// refreshTimer runs refreshNodes.
	refreshTimer timers.Timer
	// run starts an operation that does not count against the client's limit on pending operations.
	run func(o *operation, timeout env.Time)
	// writtenTopics returns the topics that the client writes to.
	writtenTopics func() map[string]bool
}

// topic returns a topic's entry in the metadata cache, and creates one if there is none. It returns
// nil if the client already uses too many topics.
func (m *metadata) topic(name string) *topic {
	if t := m.cluster.topics[name]; t != nil {
		return t
	}
	if len(m.cluster.topics) >= maxTopics {
		m.evictTopics()
	}
	if len(m.cluster.topics) >= maxTopics {
		return nil
	}
	t := &topic{name: name}
	m.cluster.topics[name] = t
	return t
}

// evictTopics forgets the topics that the client does not write to. It keeps a topic while the
// topic's look-up is in flight.
func (m *metadata) evictTopics() {
	used := m.writtenTopics()
	for _, name := range slices.Sorted(maps.Keys(m.cluster.topics)) {
		if t := m.cluster.topics[name]; !used[name] && !t.refreshing {
			delete(m.cluster.topics, name)
		}
	}
}

// awaitLookUp calls the callback after a look-up of the topic has finished. The callback gets true
// if the look-up was linearizable and began after this call. In that case even the answer "no such
// topic" is final.
func (m *metadata) awaitLookUp(t *topic, then func(confirmed bool)) {
	if t.refreshing {
		t.lateWaiters = append(t.lateWaiters, then)
		return
	}
	t.waiters = append(t.waiters, then)
	m.refreshTopic(t, true)
}

// refreshTopic looks up a topic's id and leaders, unless a look-up is in flight.
func (m *metadata) refreshTopic(t *topic, linearizable bool) { m.lookUpTopic(t, linearizable, "") }

// refreshIfStale asks for metadata if the cached metadata is old. Without this, a client that gets
// no errors would never learn of new nodes, and one day all nodes that it knows may be gone. The
// request goes to the given node, which has just answered another request.
func (m *metadata) refreshIfStale(name string, at env.Endpoint) {
	t, now := m.cluster.topics[name], m.clock.Now()
	if t == nil || now < m.cluster.refreshAt {
		return
	}
	m.cluster.refreshAt = now + m.limits.MetadataAge
	m.lookUpTopic(t, false, at)
}

// refreshNodes refreshes the cached list of nodes if no request has done so for some time.
// Otherwise all nodes that an idle client knows could be replaced before its next request.
func (m *metadata) refreshNodes() {
	now := m.clock.Now()
	m.timers.Set(&m.refreshTimer, now+m.limits.IdleMetadataAge)
	if now < m.cluster.refreshAt+m.limits.IdleMetadataAge {
		return
	}
	// Ask another node each time, because a removed node that still runs answers too, with old
	// metadata.
	m.cluster.nextEndpoint = (m.cluster.nextEndpoint + 1) % len(m.cluster.endpoints)
	var topics []*api.TopicRef // nil asks for all topics
	for _, name := range slices.Sorted(maps.Keys(m.cluster.topics)) {
		if m.cluster.topics[name].id != 0 {
			topics = []*api.TopicRef{{Name: name}} // one topic is enough, because every answer names all nodes
			break
		}
	}
	m.refreshMetadata(topics, func(r Result) {
		if r.Err != nil && !r.Err.Code.Retriable() { // the topic is deleted, or the client may not see it
			m.refreshMetadata(nil, func(Result) {})
		}
	})
}

// refreshMetadata refreshes the cached metadata of the given topics (nil means all). The request is
// internal, so it does not count against the application's limit on pending operations.
func (m *metadata) refreshMetadata(topics []*api.TopicRef, done func(Result)) {
	m.run(m.request(&api.MetadataRequest{Topics: topics}, func(r Result) {
		if r.Err == nil {
			m.cluster.refreshAt = m.clock.Now() + m.limits.MetadataAge
		}
		done(r)
	}), refreshTimeout)
}

// request returns an operation that asks any node for metadata, and updates the metadata cache with
// the answer.
func (m *metadata) request(request *api.MetadataRequest, done func(Result)) *operation {
	o := &operation{
		request: api.NewRequest(request),
		effect:  readOnly,
	}
	o.done = func(r Result) {
		if r.Err == nil {
			m.cluster.update(r.Response.GetMetadata(), false)
		}
		done(r)
	}
	return o
}

// lookUpTopic asks for a topic's metadata. It asks the given node first, or any node if that is "".
func (m *metadata) lookUpTopic(t *topic, linearizable bool, first env.Endpoint) {
	if t.refreshing {
		return
	}
	t.refreshing, t.linearizable = true, linearizable
	request := &api.MetadataRequest{Topics: []*api.TopicRef{{Name: t.name}}, Linearizable: linearizable}
	t.lookUp = &operation{
		request: api.NewRequest(request),
		effect:  readOnly, redirect: first, patient: true,
		done: func(r Result) { m.topicLookedUp(t, r) },
	}
	m.run(t.lookUp, 0)
}

func (m *metadata) topicLookedUp(t *topic, r Result) {
	confirmed, doubted := false, false
	if t.linearizable {
		t.denied = nil
	}
	switch {
	case r.Err == nil:
		confirmed = t.linearizable
		m.cluster.refreshAt = m.clock.Now() + m.limits.MetadataAge
		m.cluster.update(r.Response.GetMetadata(), t.linearizable)
		found := slices.ContainsFunc(r.Response.GetMetadata().Topics, func(i *api.TopicInfo) bool { return i.Name == t.name })
		if confirmed && !found {
			t.forget(t.id)
		}
	case r.Err.Code == api.Code_UNKNOWN_TOPIC_OR_PARTITION:
		confirmed, doubted = t.linearizable, !t.linearizable
		if confirmed {
			t.forget(t.id)
		}
	case m.cluster.isFinal(r.Err) && t.linearizable:
		confirmed, t.denied = true, r.Err
	}
	t.refreshing = false
	waiters := t.waiters
	t.waiters, t.lateWaiters = t.lateWaiters, nil
	for _, then := range waiters {
		then(confirmed)
	}
	if doubted && t.id != 0 {
		// The node that answered does not know a topic that the client has cached. Either that
		// node's metadata is stale or the topic was deleted; a linearizable look-up tells which.
		m.refreshTopic(t, true)
	}
	m.resumeWaiters(t)
}

// resumeWaiters handles callers that began to wait while the topic's last metadata request was
// already in flight. If the topic is known now, it calls them back. Otherwise it sends a new
// request.
func (m *metadata) resumeWaiters(t *topic) {
	if len(t.waiters) == 0 || t.refreshing {
		return
	}
	if t.id == 0 {
		m.refreshTopic(t, true)
		return
	}
	waiters := t.waiters
	t.waiters = nil
	for _, then := range waiters {
		then(false)
	}
}

// notePartitionError learns from a failed request to a partition: who leads the partition, and
// which node to ask next.
func (m *metadata) notePartitionError(ref *api.TopicRef, number api.Partition, from env.Endpoint, err *api.Error) {
	k := m.cluster
	leader := api.NodeID(err.LeaderId)
	k.setAddress(leader, err.LeaderAddress)
	if !changesLeader(err.Code) {
		return
	}
	if cannotAnswer(err.Code) || leader == 0 {
		k.skip(from) // this node cannot name the leader, so ask another one next
	}
	t := k.topics[ref.Name]
	p := t.partition(number)
	if p == nil || t.id != api.TopicID(ref.Id) {
		return
	}
	// Take the leader that the error names. If it names none, forget the cached leader only if the
	// error came from that node, or if that node has no address any more because it was removed.
	if held, known := k.nodes[p.leader]; leader != 0 || held == from || !known {
		p.leader = leader
	}
	if p.leader == 0 {
		m.refreshTopic(t, false)
	}
}

// noteError updates the cached meta leader and the choice of the next node to ask, after a request
// to the meta group, or to any node, has failed.
func (k *cluster) noteError(from env.Endpoint, err *api.Error) {
	leader := api.NodeID(err.LeaderId)
	k.setAddress(leader, err.LeaderAddress)
	if !changesLeader(err.Code) {
		return
	}
	if leader != 0 || k.nodes[k.metaLeader] == from {
		k.metaLeader = leader
	}
	if cannotAnswer(err.Code) || leader == 0 {
		k.skip(from)
	}
	if err.Code == api.Code_TIMED_OUT && !k.metaSilent {
		k.metaSilent = true
		k.preferKnownNode(from)
	}
}

// changesLeader reports whether a code says to ask another node.
func changesLeader(code api.Code) bool {
	return code == api.Code_NOT_LEADER || code == api.Code_LEADERSHIP_LOST || cannotAnswer(code)
}

// cannotAnswer reports whether a code says that the node cannot answer at present.
func cannotAnswer(code api.Code) bool {
	switch code {
	case api.Code_TIMED_OUT, api.Code_DISCONNECTED, api.Code_SHUTTING_DOWN, api.Code_NOT_READY, api.Code_META_UNAVAILABLE,
		api.Code_WRONG_CLUSTER:
		return true
	}
	return false
}
