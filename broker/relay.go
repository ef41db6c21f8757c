package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// relays reports whether this node passes a request on to the leader of the meta group. It never
// passes on the renewal of a replica, because the leader would take it for this node's own request
// (see renewsItself).
func (h *handlers) relays(q *api.Request) bool {
	if move := q.GetMoveReplica(); move != nil && move.GetFrom() == move.GetTo() {
		return false
	}
	return q.GetRelay() && h.meta.state.Level() >= api.KafkaLevel && !h.meta.group.replica.Leads()
}

// relay passes a request on to the leader of the meta group. Before it answers, this node tries to
// apply the change itself, so that the client's next request sees it.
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
		h.meta.confirm(func(*api.Error) { h.reply(c, response) })
	})
}

// relayToCoordinator passes an operator's request about transactions on to the leader that the error
// names, if the request asks for that. It refuses any other with the error, because coordinators know
// members and producers by their connections.
func (h *handlers) relayToCoordinator(c caller, q *api.Request, e *api.Error) {
	if !q.GetRelay() || e.GetLeaderAddress() == "" || q.GetListTransactions() == nil && q.GetAbortTransaction() == nil {
		h.refuse(c, e)
		return
	}
	h.passOn(env.Endpoint(e.GetLeaderAddress()), &api.Request{Body: q.GetBody()}, func(r *api.Response) { h.reply(c, r) })
}

// passOn sends a client's request to a leader. If another cluster has the leader's address, the
// client gets a retriable error, because the client itself has asked the right cluster.
func (h *handlers) passOn(leader env.Endpoint, q *api.Request, done func(*api.Response)) {
	h.meta.calls.send(leader, q, func(r *api.Response) {
		if r.GetError().GetCode() == api.Code_WRONG_CLUSTER {
			r = &api.Response{Error: api.Errorf(api.Code_NOT_READY, "the leader is no longer at %s; retry after a pause", leader)}
		}
		done(r)
	})
}
