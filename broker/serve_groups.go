package broker

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/coordinator"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/internal/dispatch"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file handles the requests of consumer groups, share groups and transactions. Below the handlers are
// the adapters through which the packages coordinator, fetch and dispatch use a raft group.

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
			refuse(api.Errorf(api.Code_INVALID_REQUEST,
				"consumer groups are in topic %s, not in %s; name that as the shard", api.GroupsTopic, p.Topic.Name))
			return
		}
		if r.Named {
			shards := p.Topic.Partitions
			p = shards[api.GroupShard(r.Group, len(shards))]
		}
		h.withLeader(p, func(e *api.Error) { h.relayToCoordinator(c, q, e) }, func(g *group) {
			if isVersion1(q) {
				g.host.shardClients[c.endpoint] = true
			}
			c.leased = true
			g.shard().Handle(r, c.endpoint, func(response *api.Response) { h.reply(c, h.boundedResponse(response)) })
		})
	})
	return true
}

// isVersion1 reports whether a request is a producer's, in version 1 of the transaction protocol.
func isVersion1(q *api.Request) bool {
	transactor := cmp.Or(
		q.GetAddToTransaction().GetTransactor(),
		q.GetCommitOffsets().GetTransactor(),
		q.GetEndTransaction().GetTransactor(),
	)
	return transactor.GetVersion1()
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
		Name:         api.GroupsTopic,
		Partitions:   int32(h.cfg.GroupShards),
		SegmentBytes: h.cfg.GroupSegmentBytes,
	}))
	h.refuse(c, api.Errorf(api.Code_NOT_READY, "topic %s is being made; retry after a pause", api.GroupsTopic))
}

// readsCommits reports whether a read is one of api.OffsetsTopic by Kafka's gateway, which asks for terms.
// For other clients, api.GroupsTopic has no records.
func readsCommits(topic *api.TopicRef, withTerms bool) bool {
	return withTerms && topic.GetName() == api.GroupsTopic && topic.GetId() == 0
}

// withCommits is withReaders for a shard.
func (h *handlers) withCommits(
	c caller, shard int32, wrong *api.Error, then func(*fetch.Commits, func(*api.Response)),
) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	if wrong != nil {
		refuse(wrong)
		return
	}
	h.withPartition(&api.TopicRef{Name: api.GroupsTopic}, shard, refuse, func(p *meta.Partition) {
		h.withLeader(p, refuse, func(g *group) {
			then(g.commits(), func(r *api.Response) { h.reply(c, r) })
		})
	})
}

// shares handles a request about the shares of partitions. It returns false for any other.
func (h *handlers) shares(c caller, request *api.Request) bool {
	answer := responder(func(r *api.Response) { h.reply(c, r) })
	switch body := request.GetBody().(type) {
	case *api.Request_Acquire:
		h.acquire(c, body.Acquire)
	case *api.Request_Acknowledge:
		q := body.Acknowledge
		h.withShares(q, dispatch.CheckAcknowledge(q), answer.refuse, func(g *group) {
			g.partition().dispatching().Acknowledge(c.endpoint, q, answer)
		})
	case *api.Request_AlterShare:
		q := body.AlterShare
		h.withShares(q, dispatch.CheckAlter(q), answer.refuse, func(g *group) {
			g.partition().dispatching().Alter(q, answer)
		})
	case *api.Request_DescribeShares:
		q := body.DescribeShares
		h.withPartitionLeader(q.GetTopic(), q.GetPartition(), answer.refuse, func(g *group) {
			g.describeShares(q, answer)
		})
	default:
		return false
	}
	return true
}

type shareRequest interface {
	GetTopic() *api.TopicRef
	GetPartition() int32
}

// withShares is withPartitionLeader for a request that changes shares, unless that is wrong.
func (h *handlers) withShares(q shareRequest, wrong *api.Error, refuse func(*api.Error), then func(*group)) {
	if wrong != nil {
		refuse(wrong)
		return
	}
	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, func(g *group) {
		if g.machine.level() >= api.ShareLevel {
			then(g)
			return
		}
		h.refuseLevel("a share group", api.ShareLevel, refuse, func(level api.Level) *api.Error {
			return api.Errorf(api.Code_INVALID_REQUEST,
				"share groups need cluster level %d, and the cluster has %d; upgrade all nodes", api.ShareLevel, level)
		})
	})
}

// acquire passes a request to the dispatcher, if this node can serve all its sources at once.
func (h *handlers) acquire(c caller, q *api.AcquireRequest) {
	if e := cmp.Or(dispatch.CheckAcquire(q), h.quotas.beginFetch(c.metered, &q.MaxBytes)); e != nil {
		h.refuse(c, e)
		return
	}

	var sources []*dispatch.Partition
	out := &api.Acquisition{LockMs: int32(h.dispatcher.Config(q.Group).LockDuration)}
	// The extra count keeps looked from answering while the dispatcher may still get the request.
	open := len(q.Sources) + 1
	looked := func() {
		open--
		if open == 0 {
			h.reply(c, api.NewResponse(&api.FetchResponse{Acquisition: out}))
		}
	}
	for i, source := range q.Sources {
		refuse := func(e *api.Error) {
			out.Refusals = append(out.Refusals, &api.Acquisition_Refusal{Source: int32(i), Error: e})
			looked()
		}
		h.withShares(source, nil, refuse, func(g *group) {
			if e := (shareLog{g}).CheckSpace(); e != nil {
				refuse(e)
				return
			}
			sources = append(sources, g.partition().dispatching())
			looked()
		})
	}
	if len(sources) < len(q.Sources) {
		// A source was refused, or has to wait for meta. The answer has no records, because the other
		// sources may lose their leader during that wait.
		looked()
		return
	}

	h.dispatcher.Acquire(c.endpoint, q, sources, func(out *api.FetchResponse, memory []byte) bool {
		response := h.complete(c, api.NewResponse(out))

		// These values are read first, because give takes the response apart.
		allowed := response.Error == nil
		source := out.Acquisition.Source
		bytes := len(out.Batches)

		// Withheld records must not count as delivered, or the group would finish records that no worker
		// has seen.
		sent := h.give(c, response, memory) && allowed
		if sent && bytes > 0 {
			h.traffic.addFetched(q.Sources[source].GetTopic(), bytes, false)
		}
		return sent
	})
}

// writeMarker ends a transaction in a participant that this node leads. It ignores a nearly full
// disk, because readers wait for the marker.
func (h *handlers) writeMarker(c caller, q *api.WriteMarkerRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	id := api.GroupID(q.GetGroup())
	valid := id != api.MetaGroup && q.GetNumber() != 0 && isProducer(q.GetProducerId(), q.GetEpoch())
	if !valid {
		refuse(api.Errorf(api.Code_INVALID_REQUEST,
			"a marker needs a partition, a producer id, an epoch and the number of a transaction"))
		return
	}
	p := h.meta.state.PartitionOf(id)
	if p == nil {
		refuse(h.directory.notLeaderError(id))
		return
	}

	// A partition in recovery refuses clients, but needs its markers for the recovery to end.
	h.withOwnLeader(p, refuse, func(g *group) {
		m, ok := g.machine.(participant)
		if !ok || g.machine.level() < api.TransactionLevel {
			g.refuseTransactions(refuse)
			return
		}
		m.writeMarker(q, func(response *api.Response) {
			if response.GetError() == nil {
				response = api.NewResponse(&api.WriteMarkerResponse{})
			}
			h.reply(c, response)
		})
	})
}

// shardLog implements coordinator.Log. A shard is a partition of the topic that stores the consumer
// groups.
type shardLog struct {
	group *group
	// shard is the coordinator that uses this shardLog. Installing a snapshot replaces the group's,
	// so Lost compares the two to detect that this coordinator is obsolete.
	shard *coordinator.Shard
}

func (l *shardLog) Propose(
	encode func(command.Tag, api.Milliseconds) ([]byte, *api.Error), done func(*api.Response),
) {
	l.group.propose(encode, done)
}

func (l *shardLog) Barrier(done func(*api.Error)) {
	g := l.group
	term := g.replica.Role().Term
	g.confirm(func(e *api.Error) {
		if e != nil {
			done(e)
			return
		}
		stillLeads := g.replica.Serves() && g.replica.Role().Term == term
		if !stillLeads {
			done(g.host.directory.notLeaderError(g.id))
			return
		}
		done(nil)
	})
}

func (l *shardLog) Serves() bool { return l.group.replica.Serves() }

func (l *shardLog) Lost() *api.Error {
	g := l.group
	if g.shard() != l.shard || !g.replica.Leads() {
		return g.host.directory.notLeaderError(g.id)
	}
	return nil
}

func (l *shardLog) Term() api.Term { return l.group.replica.Role().Term }

func (l *shardLog) WarnBlocked(why string) {
	l.group.host.trace(trace.Event{
		Level:  trace.Warn,
		Name:   "share group cannot begin a partition",
		Group:  l.group.id,
		Detail: why,
	})
}

// shardPeers implements coordinator.Peers.
type shardPeers struct{ group *group }

func (p shardPeers) Call(id api.GroupID, q *api.Request, done func(*api.Response)) {
	p.group.host.callLeader(id, q, done)
}

func (p shardPeers) Deleted(id api.GroupID) bool { return p.group.host.directory.isDeleted(id) }

func (p shardPeers) Enlist(q *api.CommitOffsetsRequest, done func(api.TransactionNumber, *api.Error)) {
	p.group.enlist(q.GetTransactor(), proto.Size(q), func(number uint64, e *api.Error) {
		done(api.TransactionNumber(number), e)
	})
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

// commitSource implements fetch.Shard.
type commitSource struct{ *shardLog }

func (s commitSource) Confirm(done func(*api.Error)) { s.Barrier(done) }
func (s commitSource) Groups() *consumergroup.State  { return s.shard.State() }
func (s commitSource) Meta() *meta.State             { return s.group.host.meta.state }

// shareLog implements dispatch.Log.
type shareLog struct{ *group }

func (l shareLog) NotLeader() *api.Error { return l.host.directory.notLeaderError(l.id) }
func (l shareLog) TraceMark(name string) { l.traceMark(name) }

// Trace implements dispatch.Log.
func (l shareLog) Trace(e trace.Event) {
	e.Group = l.id
	l.host.trace(e)
}

// Propose implements dispatch.Log.
func (l shareLog) Propose(changes []byte, done func(*api.Error)) {
	l.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return partition.EncodeShares(tag, now, changes), nil
	}, func(r *api.Response) { done(r.Error) })
}

// ConfirmGroup implements dispatch.Log.
func (l shareLog) ConfirmGroup(q *api.AcquireRequest, done func(*api.Error)) {
	unconfirmed := func(why api.Code) *api.Error {
		return api.Errorf(api.Code_NOT_READY,
			"the group's coordinator has not confirmed that it uses the partition (%s); join the group, and retry", why)
	}
	l.host.meta.confirm(func(e *api.Error) {
		p := l.host.meta.state.PartitionOf(l.id)
		shards := l.host.meta.state.TopicByName(api.GroupsTopic)
		if e != nil || p == nil || shards == nil {
			done(cmp.Or(e, unconfirmed(api.Code_UNKNOWN_GROUP)))
			return
		}

		shard := shards.Partitions[api.GroupShard(q.Group, len(shards.Partitions))]
		request := api.NewRequest(&api.FetchOffsetsRequest{
			Shard: &api.TopicRef{Name: shards.Name, Id: uint64(shards.ID)},
			Group: q.Group,
			Share: true,
			Kafka: &api.KafkaMember{Id: q.Member},
			Partitions: []*api.GroupPartition{
				{Topic: p.Topic.Name, TopicId: uint64(p.Topic.ID), Partition: int32(p.Number)},
			},
		})
		l.host.callLeader(shard.Group, request, func(r *api.Response) {
			if r.Error != nil {
				e = unconfirmed(r.Error.Code)
			}
			done(e)
		})
	})
}

// CheckSpace implements dispatch.Log.
func (l shareLog) CheckSpace() *api.Error {
	e := l.host.space.checkRoom(l.group)
	if e == nil {
		return nil
	}
	// Like a large pass of compaction, a queue may use a part of the reserve. So the queue can be drained
	// before its records are deleted.
	if l.host.space.canClean(l.group, 0, l.host.cfg.ReserveBytes) {
		return nil
	}
	return e
}

// Route implements dispatch.Mail.
func (l shareLog) Route(group string, done func(dispatch.Route, *api.Error)) {
	l.host.meta.confirm(func(e *api.Error) {
		if e != nil {
			done(dispatch.Route{}, e)
			return
		}
		done(l.route(group))
	})
}

func (l shareLog) route(group string) (dispatch.Route, *api.Error) {
	cluster := l.host.meta.state
	source := cluster.PartitionOf(l.id)
	if source == nil {
		return dispatch.Route{}, l.NotLeader()
	}
	config := cluster.GroupConfig(group)
	if config.DeadLetterTopic == "" {
		return dispatch.Route{}, nil
	}

	t, e := cluster.DeadLetterTopic(config.DeadLetterTopic)
	if e.GetCode() == api.Code_UNKNOWN_TOPIC_OR_PARTITION {
		if create := cluster.NewDeadLetterTopic(config.DeadLetterTopic); create != nil {
			l.host.meta.forward(api.NewRequest(create))
			e = api.Errorf(api.Code_NOT_READY, "topic %s is being created; if that lasts, create it yourself", create.Name)
		}
	}
	if e != nil {
		return dispatch.Route{}, e
	}

	maxBytes := l.host.cfg.MaxBatchBytes
	if limit, set := cluster.Config(t, meta.MaxMessageBytes); set {
		maxBytes = int(min(limit, batch.LargestBytes))
	}
	return dispatch.Route{
		Topic:           &api.TopicRef{Name: t.Name, Id: uint64(t.ID)},
		Partition:       source.Number % api.Partition(len(t.Partitions)),
		MaxBytes:        maxBytes,
		CopyRecord:      config.CopyRecord,
		SourceTopic:     source.Topic.Name,
		SourcePartition: source.Number,
	}, nil
}

// Send implements dispatch.Mail.
func (l shareLog) Send(to dispatch.Route, data []byte, done func(*api.Error)) {
	p, e := l.host.meta.state.Resolve(to.Topic, int32(to.Partition))
	if e != nil {
		done(e)
		return
	}
	request := api.NewRequest(&api.ProduceRequest{Topic: to.Topic, Partition: int32(to.Partition), Batch: data})
	request.Admitted = true // the node is no client, so the default quotas do not apply
	l.host.callLeader(p.Group, request, func(r *api.Response) { done(r.GetError()) })
}
