package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// This file handles the requests that read records, and decides which replica serves a reader (KIP-392).
// That choice never matters for safety, because a quorum confirms each read of a follower.
// docs/design/followers.md has the reasons.

// fetch passes a fetch to its partition, if this node serves it.
func (h *handlers) fetch(c caller, q *api.FetchRequest) {
	if e := h.quotas.beginFetch(c.metered, &q.MaxBytes); e != nil {
		h.refuse(c, e)
		return
	}
	if readsCommits(q.GetTopic(), q.GetWithTerms()) {
		h.withCommits(c, q.GetPartition(), fetch.Check(q), func(v *fetch.Commits, answer func(*api.Response)) {
			v.Fetch(q, answer)
		})
		return
	}

	answer := func(response *api.Response) {
		if response.Error != nil && q.GetAnyReplica() {
			h.sendBack(q, response.Error)
		}
		h.reply(c, response)
	}
	h.withReaders(q, fetch.Check(q), answer, func(p *fetch.Partition) {
		p.Fetch(c.endpoint, q, func(response *api.Response, memory []byte) {
			if response.Error != nil {
				answer(response)
				return
			}
			// The response is completed before its bytes are counted, because a quota may withhold the records.
			response = h.complete(c, response)
			h.traffic.addFetched(q.GetTopic(), len(response.GetFetch().GetBatches()), p.Follows())
			h.give(c, response, memory)
		})
	})
}

// awaitRecords waits for records in any of several partitions, unless it sends the reader to a follower.
func (h *handlers) awaitRecords(c caller, q *api.AwaitRecordsRequest) {
	find := h.readersOf
	if q.GetAnyReplica() {
		find = h.anyReadersOf
	}

	preferred := h.refer(c, q)
	if preferred != nil {
		// The copy has no time to wait, so the reader learns at once where it should fetch.
		q = &api.AwaitRecordsRequest{
			Positions: q.Positions,
			Isolation: q.Isolation,
			Session:   q.Session,
			Forgotten: q.Forgotten,
		}
	}

	h.reader.Await(c.endpoint, q, find, func(response *api.Response) {
		for i, log := range response.GetAwaitRecords().GetLogs() {
			if i < len(preferred) && log.HighWatermark >= 0 {
				log.PreferredNode = uint64(preferred[i])
			}
		}
		h.reply(c, response)
	})
}

// readersOf returns the readers of a partition, or nil if this node would refuse a fetch from it.
func (h *handlers) readersOf(topic *api.TopicRef, partition int32) (readers fetch.Watched) {
	p, e := h.meta.state.Resolve(topic, partition)
	if e != nil {
		return nil
	}
	h.withLeader(p, func(*api.Error) {}, func(g *group) {
		if p.Topic.Name == api.GroupsTopic {
			readers = g.commits()
		} else {
			readers = g.partition().readers
		}
	})
	return readers
}

// listOffsets passes a request for an offset to its partition, if this node serves it.
func (h *handlers) listOffsets(c caller, q *api.ListOffsetsRequest) {
	if readsCommits(q.GetTopic(), q.GetWithTerm()) {
		h.withCommits(c, q.GetPartition(), fetch.CheckSpec(q), func(v *fetch.Commits, answer func(*api.Response)) {
			v.ListOffsets(q, answer)
		})
		return
	}
	answer := func(response *api.Response) { h.reply(c, response) }
	h.withReaders(q, fetch.CheckSpec(q), answer, func(p *fetch.Partition) { p.ListOffsets(q, answer) })
}

func (h *handlers) withReaders(
	q readRequest, wrong *api.Error, answer func(*api.Response), then func(*fetch.Partition),
) {
	refuse := func(e *api.Error) { answer(&api.Response{Error: e}) }
	if wrong != nil {
		refuse(wrong)
		return
	}
	h.withReplica(q, refuse, func(g *group) { then(g.partition().readers) })
}

// dropReaders drops the fetches of a client that is gone.
func (h *handlers) dropReaders(client env.Endpoint) {
	for _, g := range h.local.order {
		if g.hasRecords() {
			g.partition().readers.Drop(client)
		} else if m, ok := g.machine.(*shardMachine); ok {
			m.commits.Drop(client)
		}
	}
	h.reader.Drop(client)
	h.dispatcher.Drop(client)
}

// referralTicks is how lately a leader must have heard a node to send it readers. It is the shortest
// election timeout, so the leader stops before a follower that is cut off sends them back.
const referralTicks = 10

// readRequest is a request that a follower may be allowed to answer.
type readRequest interface {
	GetTopic() *api.TopicRef
	GetPartition() int32
	GetAnyReplica() bool
}

// withReplica is withPartitionLeader, but also accepts a follower if the request does.
func (h *handlers) withReplica(q readRequest, refuse func(*api.Error), then func(*group)) {
	if q.GetAnyReplica() {
		if g := h.follower(q.GetTopic(), q.GetPartition()); g != nil {
			then(g)
			return
		}
	}
	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, then)
}

// anyReadersOf is readersOf, but also accepts a follower.
func (h *handlers) anyReadersOf(topic *api.TopicRef, partition int32) fetch.Watched {
	if readers := h.readersOf(topic, partition); readers != nil {
		return readers
	}
	if g := h.follower(topic, partition); g != nil {
		return g.partition().readers
	}
	return nil
}

// follower returns a partition's group if this node serves its readers as a follower, or else nil.
func (h *handlers) follower(topic *api.TopicRef, partition int32) *group {
	p, g := h.sharedLog(topic, partition)
	if g == nil || !g.followsInSync() || !h.isEntitled(p, g) {
		return nil
	}
	removed := p.NodeOf(g.replica.ID()) == 0
	slower := h.speeds.hangs() || h.speeds.isBetter(p.NodeOf(g.replica.Role().Leader))
	if removed || h.shutdown.asked || slower {
		return nil
	}
	return g
}

// sharedLog returns a partition whose followers may serve readers, or nil. The group is nil unless
// this node has an open replica.
func (h *handlers) sharedLog(topic *api.TopicRef, partition int32) (*meta.Partition, *group) {
	p, e := h.meta.state.Resolve(topic, partition)
	on, _ := h.meta.state.Setting(meta.FollowerReads)
	enabled := on != 0 && h.meta.state.Level() >= api.SettingsLevel
	if e != nil || !enabled {
		return nil, nil
	}
	if p.Topic.Name == api.GroupsTopic || p.Recovery.Pending {
		return nil, nil
	}

	if g := h.local.groups[p.Group]; g != nil && g.replica != nil {
		return p, g
	}
	return p, nil
}

// sendBack names the leader in the error of a fetch. If this node's replica is the cause, it also tells the
// leader.
func (h *handlers) sendBack(q *api.FetchRequest, e *api.Error) {
	p, g := h.sharedLog(q.GetTopic(), q.GetPartition())
	leads := g != nil && g.leads
	if p == nil || leads {
		return
	}

	// After the error alone, franz-go would stay with this follower for up to 30 minutes.
	leader := h.directory.notLeaderError(p.Group)
	e.LeaderId = leader.LeaderId
	e.LeaderAddress = leader.LeaderAddress

	if _, here := p.ReplicaOn(h.identity.Node); !here || !e.GetCode().Retriable() {
		return
	}
	// The leader would return the reader at once unless it hears of the refusal. All replicas are told,
	// because this node may not know which one leads.
	for _, r := range p.Replicas {
		if r.Node != h.identity.Node {
			out := &h.roster.outbox.batchFor(r.Node).batch
			out.Unreadable = append(out.Unreadable, uint64(p.Group))
		}
	}
}

// heardOfReaders takes from a batch what concerns the readers of followers. The directory has its hints already.
func (h *handlers) heardOfReaders(sender api.NodeID, in *api.PeerBatch) {
	for _, hint := range in.GetLeaders() {
		if g := h.local.groups[api.GroupID(hint.GetGroup())]; g != nil && !g.followsInSync() {
			g.dismissReaders()
		}
	}

	for _, id := range in.GetUnreadable() {
		if g := h.local.groups[api.GroupID(id)]; g != nil && g.leads {
			for i := range g.routes {
				if g.routes[i].node == sender {
					g.routes[i].hasRefused = true
				}
			}
		}
	}
}

// refer returns for each position the node at which the reader should fetch instead, or 0. The
// list is nil if there is no such node.
func (h *handlers) refer(c caller, q *api.AwaitRecordsRequest) (nodes []api.NodeID) {
	if q.GetRack() == "" || q.GetRack() == h.cfg.Rack {
		return nil
	}
	for i, at := range q.GetPositions() {
		p, g := h.sharedLog(at.GetTopic(), at.GetPartition())
		if g == nil || !g.accepts(at) {
			continue
		}
		if r, ok := h.replicaIn(q.GetRack(), c.listener, p, g); ok {
			if nodes == nil {
				nodes = make([]api.NodeID, len(q.GetPositions()))
			}
			nodes[i] = r.Node
			// A leader usually delays the news of a commit, for which the follower's readers would have to wait.
			g.replica.ExpectReaders(r.ID)
		}
	}
	return nodes
}

// replicaIn returns the first follower in a rack that can serve the clients of a listener.
func (h *handlers) replicaIn(rack string, listener uint32, p *meta.Partition, g *group) (meta.Replica, bool) {
	for _, r := range g.listedReplicas(p) {
		node := h.meta.state.Node(r.Node)
		suits := node != nil && node.Rack == rack && !h.keepsReader(g, r.ID) && g.takesReaders(r)
		if !suits {
			continue
		}
		reachable := listener == 0 || h.roster.extraAddress(r.Node, listener) != ""
		if reachable {
			return r, true
		}
	}
	return meta.Replica{}, false
}

// keepsReader is called for each reader from a follower's rack. It reports whether the leader must keep the reader,
// because that follower has turned one away lately. The time counts from the first reader that returns. Counted from
// the refusal, it could always be over before a slow client is back, and that client would never get a record.
func (h *handlers) keepsReader(g *group, follower api.ReplicaID) bool {
	i := slices.IndexFunc(g.routes, func(to route) bool { return to.replica == follower })
	if i < 0 {
		return true
	}
	to := &g.routes[i]
	if to.hasRefused {
		to.hasRefused = false
		to.unreadableUntil = h.clock.ticks + uint64(h.limits.UnreadableTicks)
	}
	return h.clock.ticks < to.unreadableUntil
}

// partitionLog implements fetch.Log. Through it the package fetch reads a partition's log.
type partitionLog struct{ group *group }

func (r partitionLog) Confirm(done func(*api.Error)) { r.group.confirm(done) }
func (r partitionLog) Serves() bool                  { return r.group.replica.Serves() }
func (r partitionLog) Follows() bool                 { return r.group.replica.Follows() }
func (r partitionLog) Term() api.Term                { return r.group.replica.Role().Term }
func (r partitionLog) State() *partition.State       { return r.group.partition().state }
func (r partitionLog) Store() *segment.Store         { return r.group.replica.Store() }

// Lost implements fetch.Log. It returns NOT_LEADER if the given log is no longer in use: the topic
// was deleted, the replica has moved, or a snapshot has replaced the log. A failed read of such a
// log is not disk damage, because its files were removed on purpose.
func (r partitionLog) Lost(log *segment.Store) *api.Error {
	g := r.group
	if g.host.local.groups[g.id] == g && g.replica.Store() == log {
		return nil
	}
	return g.host.directory.notLeaderError(g.id)
}
