package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// ownEndpoint is where a node sends its requests to itself. It is no valid address.
const ownEndpoint env.Endpoint = "this node"

// loopback is a network that keeps the messages for ownEndpoint. Node.Flush delivers them, so that
// no handler runs in the middle of another one, or while an entry is applied.
type loopback struct {
	env.Network
	queue []*api.Message
}

// Send implements env.Network.
func (l *loopback) Send(to env.Endpoint, m *api.Message) {
	if to == ownEndpoint {
		l.queue = append(l.queue, m)
		return
	}
	l.Network.Send(to, m)
}

// deliver passes the kept messages to the node, and those that they cause.
func (l *loopback) deliver(n *Node) {
	for i := 0; i < len(l.queue); i++ {
		n.Receive(ownEndpoint, l.queue[i])
	}
	l.queue = nil
}

// detour is where to call a group's leader after a call has failed. Leaders announce themselves only
// once, so a node without a replica may have missed that. A detour ends with news of a later term.
type detour struct {
	to   env.Endpoint
	term api.Term
}

// callLeader sends a request to the leader of a raft group, which may be this node. It calls done
// exactly once, and at once if it knows of no node to ask. It follows one redirect.
func (h *groupHost) callLeader(id api.GroupID, q *api.Request, done func(*api.Response)) {
	h.tryLeader(id, q, func(response *api.Response) {
		if e := response.GetError(); e.GetCode() == api.Code_NOT_LEADER && e.GetLeaderAddress() != "" {
			h.tryLeader(id, q, done)
			return
		}
		done(response)
	})
}

func (h *groupHost) tryLeader(id api.GroupID, q *api.Request, done func(*api.Response)) {
	d := h.directory
	to, term := d.leaderEndpoint(id), d.leaderTerm(id)
	if to == "" {
		done(&api.Response{Error: d.notLeaderError(id)})
		return
	}
	h.meta.calls.send(to, &api.Request{Body: q.GetBody()}, func(response *api.Response) {
		if e := response.GetError(); e != nil && isTransient(e) && d.leaderEndpoint(id) == to {
			d.detours[id] = detour{d.nextEndpoint(id, to, env.Endpoint(e.GetLeaderAddress())), term}
		}
		done(response)
	})
}

// isTransient reports whether a call between nodes may succeed later, or at another node.
func isTransient(e *api.Error) bool {
	return e.GetCode().Retriable() || !e.GetCode().Definite() || e.GetCode() == api.Code_WRONG_CLUSTER
}

// leaderEndpoint returns where a group's leader probably is, or "".
func (d *directory) leaderEndpoint(id api.GroupID) env.Endpoint {
	if g := d.local.groups[id]; g != nil && g.replica != nil && g.replica.Leads() {
		return ownEndpoint
	}
	if way := d.detours[id]; way.to != "" && way.term == d.leaderTerm(id) {
		return way.to
	}
	node, _ := d.leaderOf(id)
	address, _ := d.addressOf(node)
	return d.nextEndpoint(id, "", address)
}

// nextEndpoint returns the suggested address if it is another node's. Otherwise it returns the
// replica after the one that has failed, or "" if no other node has a replica.
func (d *directory) nextEndpoint(id api.GroupID, failed, suggested env.Endpoint) env.Endpoint {
	if suggested != "" && suggested != d.cfg.Address {
		return suggested
	}
	holders := d.holders(id)
	if len(holders) == 0 {
		return ""
	}
	return holders[(slices.Index(holders, failed)+1)%len(holders)]
}
