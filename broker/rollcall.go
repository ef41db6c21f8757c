package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// rollCallTicks is how long a roll call waits for nodes. A node that is up answers several
// heartbeats of the meta group in this time.
const rollCallTicks = 20

// rollCall finds out which nodes are live, for a request that may change the voters of a raft group.
// A node counts only if the leader of the meta group hears from it after the request has arrived. It
// is not enough that the node was heard lately, because operators act right after a failure.
//
// rollCall refuses the request if the new voters would have no live majority. Otherwise it calls the
// function then with the nodes that are silent.
func (h *handlers) rollCall(c caller, q *api.Request, then func(silent []api.NodeID)) {
	if !meta.ChangesVoters(q) || h.renewsItself(c, q.GetMoveReplica()) {
		then(h.directory.silentNodes())
		return
	}
	began := h.clock.ticks
	var look func()
	look = func() {
		if !h.meta.group.replica.Leads() {
			h.refuse(c, h.directory.notLeaderError(api.MetaGroup))
			return
		}
		silent := h.directory.unheardSince(began)
		e := h.meta.state.CheckMajority(q, silent)
		// A move goes ahead as soon as enough nodes have answered, because a drain makes many. The
		// other requests wait for all, because meta chooses their voters by who is silent.
		wantsMore := e != nil || q.GetMoveReplica() == nil && q.GetReassign() == nil
		switch {
		case wantsMore && len(silent) > 0 && h.clock.ticks-began < rollCallTicks:
			h.clock.callAfter(h.cfg.Tick, look)
		case e != nil:
			h.refuse(c, e)
		default:
			then(silent)
		}
	}
	look()
}

// renewsItself reports whether a node asks to renew its own replica. It has lost that replica's log
// already, so the renewal takes nothing away.
func (h *handlers) renewsItself(c caller, q *api.MoveReplicaRequest) bool {
	address, known := h.directory.addressOf(api.NodeID(q.GetFrom()))
	return q.GetFrom() == q.GetTo() && known && address == c.endpoint
}

// unheardSince lists the other nodes from which no message has come after a tick.
func (d *directory) unheardSince(tick uint64) (nodes []api.NodeID) {
	for _, node := range d.meta.state.Nodes() {
		if node.ID != d.identity.Node && d.sightings[node.ID].tick <= tick {
			nodes = append(nodes, node.ID)
		}
	}
	return nodes
}
