package broker

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/coordinator"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

// shardLog implements coordinator.Log. A shard is a partition of the topic that stores the consumer
// groups.
type shardLog struct {
	group *group
	// shard is the coordinator that uses this shardLog. Installing a snapshot replaces the group's,
	// so Lost compares the two to detect that this coordinator is obsolete.
	shard *coordinator.Shard
}

func (l *shardLog) Propose(encode func(command.Tag, api.Milliseconds) ([]byte, *api.Error), done func(*api.Response)) {
	l.group.propose(encode, done)
}

func (l *shardLog) Barrier(done func(*api.Error)) {
	g := l.group
	term := g.replica.Role().Term
	g.confirm(func(e *api.Error) {
		if e == nil && (!g.replica.Serves() || g.replica.Role().Term != term) {
			e = g.host.directory.notLeaderError(g.id)
		}
		done(e)
	})
}

func (l *shardLog) Serves() bool { return l.group.replica.Serves() }

func (l *shardLog) Lost() *api.Error {
	if g := l.group; g.shard() != l.shard || !g.replica.Leads() {
		return g.host.directory.notLeaderError(g.id)
	}
	return nil
}

func (l *shardLog) Term() api.Term { return l.group.replica.Role().Term }

func (l *shardLog) WarnBlocked(why string) {
	l.group.host.trace(trace.Event{Level: trace.Warn, Name: "share group cannot begin a partition", Group: l.group.id, Detail: why})
}

// shardPeers implements coordinator.Peers.
type shardPeers struct{ group *group }

func (p shardPeers) Call(id api.GroupID, q *api.Request, done func(*api.Response)) {
	p.group.host.callLeader(id, q, done)
}

func (p shardPeers) Deleted(id api.GroupID) bool { return p.group.host.directory.isDeleted(id) }

func (p shardPeers) Enlist(q *api.CommitOffsetsRequest, done func(api.TransactionNumber, *api.Error)) {
	p.group.enlist(q.GetTransactor(), proto.Size(q), func(number uint64, e *api.Error) { done(api.TransactionNumber(number), e) })
}

// shardConnections implements coordinator.Connections.
type shardConnections struct{ host *groupHost }

func (s shardConnections) IsOpen(at env.Endpoint) bool    { return s.host.shardClients[at] }
func (s shardConnections) After(wait env.Time, do func()) { s.host.clock.callAfter(wait, do) }

// clusterView implements coordinator.Cluster: it tells coordinators what this node knows of the
// cluster.
type clusterView struct{ host *groupHost }

func (s clusterView) Uptime() api.Milliseconds          { return s.host.clock.uptime() }
func (s clusterView) Meta() *meta.State                 { return s.host.meta.state }
func (s clusterView) MetaIndex() api.Index              { return s.host.meta.group.replica.Applied() }
func (s clusterView) ConfirmMeta(done func(*api.Error)) { s.host.meta.group.confirm(done) }

// consumerGroups handles a request about consumer groups or transactions: if this node leads its shard, the
// shard answers. It returns false if the request is about something else.
func (h *handlers) consumerGroups(c caller, q *api.Request) bool {
	r, ok := coordinator.Parse(q)
	if !ok {
		return false
	}
	refuse := func(e *api.Error) { h.refuse(c, e) }
	if e := r.Check(); e != nil {
		refuse(e)
		return true
	}
	h.withPartition(r.Topic, r.Partition, refuse, func(p *meta.Partition) {
		if p.Topic.Name != api.GroupsTopic {
			refuse(api.Errorf(api.Code_INVALID_REQUEST, "consumer groups are in topic %s, not in %s; name that as the shard", api.GroupsTopic, p.Topic.Name))
			return
		}
		if shards := p.Topic.Partitions; r.Named {
			p = shards[api.GroupShard(r.Group, len(shards))]
		}
		h.withLeader(p, func(e *api.Error) { h.relayToCoordinator(c, q, e) }, func(g *group) {
			if isVersion1(q) {
				g.host.shardClients[c.endpoint] = true
			}
			g.shard().Handle(r, c.endpoint, func(response *api.Response) { h.reply(c, h.boundedResponse(response)) })
		})
	})
	return true
}

// isVersion1 reports whether a request is a producer's, in version 1 of the transaction protocol.
func isVersion1(q *api.Request) bool {
	return cmp.Or(q.GetAddToTransaction().GetTransactor(), q.GetCommitOffsets().GetTransactor(), q.GetEndTransaction().GetTransactor()).GetVersion1()
}

// lacksGroupsTopic reports whether a request asks for the topic that stores the consumer groups,
// and this topic does not exist yet.
func (h *handlers) lacksGroupsTopic(q *api.MetadataRequest) bool {
	for _, ref := range q.GetTopics() {
		if ref.GetName() == api.GroupsTopic && ref.GetId() == 0 {
			return h.meta.state.TopicByName(api.GroupsTopic) == nil
		}
	}
	return false
}

// createGroupsTopic asks the meta group to create the topic that stores the consumer groups. It
// answers the client with NOT_READY, so the client asks again after a pause.
func (h *handlers) createGroupsTopic(c caller) {
	if e := h.space.checkRoomForTopic(); e != nil {
		h.refuse(c, e)
		return
	}
	h.meta.forward(api.NewRequest(&api.CreateTopicRequest{
		Name: api.GroupsTopic, Partitions: int32(h.cfg.GroupShards), SegmentBytes: h.cfg.GroupSegmentBytes,
	}))
	h.refuse(c, api.Errorf(api.Code_NOT_READY, "topic %s is being made; retry after a pause", api.GroupsTopic))
}
