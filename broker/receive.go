package broker

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/liveness"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/broker/trace"
)

// receivePeer handles a batch of messages from another node. The batch may be meant for another
// cluster, or for a node that had this address before. It may also come from a process that is not
// known to be its sender (see claim). Then it is dropped.
func (n *Node) receivePeer(from env.Endpoint, in *api.PeerBatch) {
	if n.identity.Cluster == "" || n.failed != nil {
		return
	}
	if in.GetClusterId() != n.identity.Cluster {
		n.strangers.noteStranger(from, in.GetClusterId())
		return
	}
	if in.GetTo() != uint64(n.identity.Node) { // meant for a node that had this address before
		n.trace(trace.Event{Level: trace.Mark, Name: "message for another node dropped", Detail: string(from)})
		return
	}
	sender := api.NodeID(in.GetFrom())
	if n.announcer.isDisplaced(sender, from) {
		n.announcer.ask(from)
		return
	}
	n.directory.noteSighting(sender, from, api.Level(in.GetLevel()))
	n.space.heard(sender, in.GetLowSpace(), in.GetSpareBytes())
	n.announcer.checkSender(sender, from)
	if !n.serving {
		return
	}
	n.quiescence.sessions.Heard(sender, liveness.Number(in.GetSession()))
	n.roster.heard(sender, in)
	for _, hint := range in.GetLeaders() {
		n.directory.noteHint(hint)
	}
	n.handlers.heardOfReaders(sender, in)
	n.outbox.receiveMarks(sender, in)
	n.receiveParts(sender, in)
	for id, m := range peerbatch.Messages(in) {
		n.receiveRaft(sender, id, m)
	}
	n.quiescence.follow(sender, in.GetQuiescent())
}

func (n *Node) receiveRaft(sender api.NodeID, id api.GroupID, m *raftpb.Message) {
	g := n.local.groups[id]
	if g == nil || g.replica == nil || n.stall.frozen[id] || g.excludes(api.ReplicaID(m.GetFrom())) {
		return
	}
	g.noteRoute(api.ReplicaID(m.GetFrom()), sender)
	n.quiescence.received(g, m)
	if !n.space.rejects(id, m) && !g.renewal.rejects(m, n.clock.ticks) {
		n.host.gate.Disk.Add(peerbatch.AppendBytes(m.Entries))
		g.replica.Step(m)
	}
}

// route names the node from which a replica's last message came.
type route struct {
	replica api.ReplicaID
	node    api.NodeID
	// unreadableUntil is the tick before which a leader sends the replica no readers.
	unreadableUntil uint64
}

// noteRoute notes on which node a replica is.
func (g *group) noteRoute(r api.ReplicaID, node api.NodeID) {
	for i := range g.routes {
		if g.routes[i].replica == r {
			g.routes[i].node = node
			return
		}
	}
	if len(g.routes) == g.host.limits.Routes {
		g.routes = slices.Delete(g.routes, 0, 1)
	}
	g.routes = append(g.routes, route{replica: r, node: node})
}

func (g *group) routeTo(r api.ReplicaID) (api.NodeID, bool) {
	if g.replica != nil && g.replica.ID() == r {
		return g.host.identity.Node, true
	}
	for _, known := range g.routes {
		if known.replica == r {
			return known.node, true
		}
	}
	return 0, false
}
