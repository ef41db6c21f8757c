package broker

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/fetch"
	"github.com/reprise-mq/reprise/broker/internal/dispatch"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/meta"
)

// This file has the entry point for all requests, and what the handlers share: sending the answer,
// finding the leader of a partition, and relaying a request to another node.

// handlers answer requests. Every request is answered exactly once, except for a produce with acks
// NONE, which is never answered.
type handlers struct {
	*self
	network         env.Network
	lender          env.Lender // or nil
	announcer       *announcer
	checker         batch.Checker // without codecs
	directory       *directory
	dispatcher      *dispatch.Dispatcher
	jobs            *jobs.Pool
	local           *localGroups
	meta            *metaGroup
	quotas          *quotas
	reader          *fetch.Reader
	roster          *roster
	shutdown        *shutdown
	space           *diskSpace
	diskReporter    *diskReporter
	speeds          *diskSpeeds
	slowDisk        *slowDisk
	foreignClusters *foreignClusters
	traffic         *traffic
}

// caller identifies a request: the endpoint that sent it, and its id.
type caller struct {
	endpoint env.Endpoint
	id       uint64
	// anyCluster: the request does not name the cluster that it is for. So the response names the
	// cluster that has answered.
	anyCluster bool
	// listener is the number of the listener by which the request came.
	listener uint32
	// metered is nil unless a quota applies to the request.
	metered *metered
	// leased: the request changes a partition or a shard, so its success may be told only under the lease.
	leased bool
}

func callerOf(from env.Endpoint, q *api.Request) caller {
	return caller{
		endpoint:   from,
		id:         q.GetId(),
		anyCluster: q.GetClusterId() == "",
		listener:   q.GetListener(),
		leased:     changesPartition(q),
	}
}

// changesPartition reports whether a request is a client's change of records or shares.
func changesPartition(q *api.Request) bool {
	switch q.GetBody().(type) {
	case *api.Request_Produce, *api.Request_AppendAt, *api.Request_RestoreRecords, *api.Request_DeleteRecords,
		*api.Request_Acknowledge, *api.Request_AlterShare:
		return true
	}
	return false
}

// handle passes a request to its handler.
func (h *handlers) handle(c caller, q *api.Request) {
	if e := h.foreignClusters.checkRequest(q); e != nil {
		wantsAnswer := q.GetProduce().GetAcks() != api.Acks_NONE || q.GetProduce() == nil
		if wantsAnswer {
			h.refuse(c, e)
		}
		return
	}

	c.metered = h.quotas.find(c.endpoint, q)
	switch body := q.GetBody().(type) {
	case *api.Request_Produce:
		h.produce(c, body.Produce)
	case *api.Request_Admit:
		h.admit(c, body.Admit)
	case *api.Request_DescribeQuotas:
		h.describeQuotas(c)
	case *api.Request_WriteMarker:
		h.writeMarker(c, body.WriteMarker)
	case *api.Request_Fetch:
		h.fetch(c, body.Fetch)
	case *api.Request_AwaitRecords:
		h.awaitRecords(c, body.AwaitRecords)
	case *api.Request_ListOffsets:
		h.listOffsets(c, body.ListOffsets)
	case *api.Request_DeleteRecords:
		h.deleteRecords(c, body.DeleteRecords)
	case *api.Request_RestoreRecords:
		h.restoreRecords(c, body.RestoreRecords)
	case *api.Request_AppendAt:
		h.appendAt(c, body.AppendAt)
	case *api.Request_DescribeProducers:
		h.describeProducers(c, body.DescribeProducers)
	case *api.Request_Metadata:
		h.metadata(c, body.Metadata)
	case *api.Request_DescribeGroupConfigs:
		h.describeGroupConfigs(c, body.DescribeGroupConfigs)
	case *api.Request_DescribeSettings:
		h.describeSettings(c)
	case *api.Request_DescribeNode:
		h.describeNode(c, q)
	case *api.Request_RecoverPartition:
		h.recoverPartition(c, q)
	case *api.Request_Resolve:
		h.resolve(c, body.Resolve)
	case *api.Request_CopySegment:
		h.copySegment(c, body.CopySegment)
	case *api.Request_UpdateNode:
		h.updateNode(c, q)
	case nil:
		// Clients send an empty request to open a link, and learn the cluster level from the answer.
		h.reply(c, &api.Response{
			Level: uint64(h.meta.state.Level()),
			Error: api.Errorf(api.Code_INVALID_REQUEST,
				"the request has no body that this node knows: it is empty, or of a newer version; "+
					"use a client of the node's version"),
		})
	default:
		handled := h.shares(c, q) || h.describeAccess(c, q) || h.consumerGroups(c, q)
		if !handled {
			h.changeMeta(c, q)
		}
	}
}

func (h *handlers) reply(c caller, response *api.Response) { h.send(c, h.complete(c, response)) }

// complete adds to a response what depends on its caller.
func (h *handlers) complete(c caller, response *api.Response) *api.Response {
	if c.leased && response.Error == nil && !h.meta.lease.holds() {
		// The request began under the lease, but the node may have been paused since, and a recovery may have ended.
		response = &api.Response{Error: api.Errorf(api.Code_LEADERSHIP_LOST,
			"node %d lost contact with the meta group during the request, which may still have taken effect", h.identity.Node)}
	}
	if c.metered != nil {
		h.quotas.finish(c.metered, response)
	}
	response = h.roster.forListener(c.listener, response)
	response.Id = c.id

	// Any successful answer binds the client to this cluster, not only an answer with metadata. Otherwise
	// a client that has written here could go on in another cluster.
	if c.anyCluster && response.Error == nil {
		response.ClusterId = h.identity.Cluster
	}
	return response
}

func (h *handlers) send(c caller, response *api.Response) {
	h.network.Send(c.endpoint, &api.Message{Body: &api.Message_Response{Response: response}})
}

// give is send for an answer with batches; see fetch.Answer. It returns false if the client certainly does
// not get them.
func (h *handlers) give(c caller, response *api.Response, memory []byte) (sent bool) {
	hasBatches := memory != nil || len(response.GetFetch().GetBatches()) > 0
	if hasBatches && c.endpoint == ownEndpoint {
		// The loopback keeps its messages, and the batches may lie in memory that is only lent.
		h.send(c, proto.CloneOf(response))
		return true
	}
	if hasBatches && h.lender != nil {
		return h.lender.Deliver(c.endpoint, response, memory)
	}
	h.send(c, response)
	return true
}

func (h *handlers) refuse(c caller, e *api.Error) { h.reply(c, &api.Response{Error: e}) }

// withPartitionLeader looks up a partition. If this node leads it, then() is called with its raft
// group. Otherwise, or if the partition belongs to the internal __groups topic, refuse() is called
// with an error. Before it reports a topic as unknown, the node confirms that its metadata is up to
// date.
func (h *handlers) withPartitionLeader(
	ref *api.TopicRef, partition int32, refuse func(*api.Error), then func(*group),
) {
	h.withPartition(ref, partition, refuse, func(p *meta.Partition) {
		if p.Topic.Name == api.GroupsTopic {
			refuse(api.Errorf(api.Code_INVALID_REQUEST,
				"topic %s holds the consumer groups and no records: "+
					"nothing can be produced to it, read or deleted; see group list", p.Topic.Name))
			return
		}
		h.withLeader(p, refuse, then)
	})
}

func (h *handlers) withLeader(p *meta.Partition, refuse func(*api.Error), then func(*group)) {
	// A recovered partition must take no records until it has its floor, and the shards have done their part.
	if p.Recovery.Pending {
		refuse(api.Errorf(api.Code_NOT_LEADER, "%s is being recovered; retry after a pause", p))
		return
	}
	h.withOwnLeader(p, refuse, func(g *group) {
		if !h.isEntitled(p, g) {
			refuse(h.meta.lease.refusal())
			return
		}
		then(g)
	})
}

// isEntitled reports whether this node knows that no recovery which has given up its replica can have ended.
func (h *handlers) isEntitled(p *meta.Partition, g *group) bool {
	return h.meta.lease.holds() && !p.Recovery.Excludes(g.replica.ID())
}

// withOwnLeader is withLeader for the requests of nodes, which a recovery needs in order to end.
func (h *handlers) withOwnLeader(p *meta.Partition, refuse func(*api.Error), then func(*group)) {
	g := h.local.groups[p.Group]
	leads := g != nil && g.replica != nil && g.replica.Leads()
	if !leads || h.slowDisk.frozen[g.id] {
		refuse(h.directory.notLeaderError(p.Group))
		return
	}
	if h.shutdown.asked {
		refuse(api.Errorf(api.Code_SHUTTING_DOWN, "node %d is leaving; ask another", h.identity.Node))
		return
	}
	then(g)
}

func (h *handlers) withPartition(
	ref *api.TopicRef, partition int32, refuse func(*api.Error), then func(*meta.Partition),
) {
	if p, e := h.meta.state.Resolve(ref, partition); e == nil {
		then(p)
		return
	}

	// This node's metadata may be old, so only a confirmed state can prove that the partition is unknown.
	h.meta.group.replica.Read(func(err error) {
		if err != nil {
			refuse(h.directory.readError(api.MetaGroup, err))
			return
		}
		p, e := h.meta.state.Resolve(ref, partition)
		if e != nil {
			refuse(e)
			return
		}
		then(p)
	})
}

var errNoRoute = errors.New("nobody knows where the replica is")

// relays reports whether this node passes a request on to the leader of the meta group.
func (h *handlers) relays(q *api.Request) bool {
	// The renewal of a replica is never passed on, because the leader would take it for this node's own
	// request (see renewsItself).
	if move := q.GetMoveReplica(); move != nil && move.GetFrom() == move.GetTo() {
		return false
	}
	return q.GetRelay() && h.meta.state.Level() >= api.KafkaLevel && !h.meta.group.replica.Leads()
}

// relay passes a request on to the leader of the meta group.
func (h *handlers) relay(c caller, q *api.Request) {
	redirect := h.directory.notLeaderError(api.MetaGroup)
	if redirect.GetLeaderAddress() == "" {
		h.refuse(c, redirect)
		return
	}

	relayed := &api.Request{Body: q.GetBody(), IdempotencyToken: q.GetIdempotencyToken()}
	h.passOn(env.Endpoint(redirect.GetLeaderAddress()), relayed, func(response *api.Response) {
		if response.GetError() != nil {
			h.reply(c, response)
			return
		}
		// This node tries to apply the change before it answers, so that the client's next request sees it.
		// The leader has made the change, so a failure of this wait is no error for the client.
		h.meta.confirm(func(*api.Error) { h.reply(c, response) })
	})
}

// relayToCoordinator passes an operator's request about transactions on to the leader that the error
// names, if the request asks for that. It refuses any other request with the error.
func (h *handlers) relayToCoordinator(c caller, q *api.Request, e *api.Error) {
	// The requests of members and producers cannot be relayed, because coordinators know these clients by
	// their connections.
	fromOperator := q.GetListTransactions() != nil || q.GetAbortTransaction() != nil
	canRelay := q.GetRelay() && e.GetLeaderAddress() != ""
	if !fromOperator || !canRelay {
		h.refuse(c, e)
		return
	}

	relayed := &api.Request{Body: q.GetBody()}
	h.passOn(env.Endpoint(e.GetLeaderAddress()), relayed, func(r *api.Response) { h.reply(c, r) })
}

// passOn sends a client's request to a leader.
func (h *handlers) passOn(leader env.Endpoint, q *api.Request, done func(*api.Response)) {
	h.meta.calls.send(leader, q, func(r *api.Response) {
		if r.GetError().GetCode() == api.Code_WRONG_CLUSTER {
			// Another cluster has the leader's address. The client gets a retriable error, because the
			// client itself has asked the right cluster.
			e := api.Errorf(api.Code_NOT_READY, "the leader is no longer at %s; retry after a pause", leader)
			r = &api.Response{Error: e}
		}
		done(r)
	})
}
