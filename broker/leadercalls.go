package broker

import (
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

// callLeader sends a request to the leader of a raft group, which may be this node. It calls done
// exactly once, and at once if it knows of no leader. It does not retry.
func (h *groupHost) callLeader(id api.GroupID, q *api.Request, done func(*api.Response)) {
	if g := h.local.groups[id]; g != nil && g.replica != nil && g.replica.Leads() {
		h.meta.calls.send(ownEndpoint, q, done)
		return
	}
	redirect := h.directory.notLeaderError(id)
	if redirect.GetLeaderAddress() == "" {
		done(&api.Response{Error: redirect})
		return
	}
	h.meta.calls.send(env.Endpoint(redirect.GetLeaderAddress()), q, done)
}

// isTransient reports whether a call between nodes may succeed later, or at another node.
func isTransient(e *api.Error) bool {
	return e.GetCode().Retriable() || !e.GetCode().Definite() || e.GetCode() == api.Code_WRONG_CLUSTER
}
