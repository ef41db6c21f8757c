package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/trace"
)

// shutdownTicks is how long a node that shuts down waits for other nodes to take over leadership.
const shutdownTicks = 20

// shutdown hands leadership to other nodes before the node stops.
type shutdown struct {
	*self
	local *localGroups
	asked bool
	ticks int
}

func (s *shutdown) begin() {
	if s.asked {
		return
	}
	s.asked = true
	s.trace(trace.Event{Level: trace.Info, Name: "leadership is handed over"})
	s.transferAll()
}

// isDone reports whether the node may stop. It waits until other replicas have taken over the
// node's raft groups, but only for shutdownTicks.
func (s *shutdown) isDone() bool {
	return s.asked && (!s.serving || s.ticks >= shutdownTicks || !slices.ContainsFunc(s.local.order, (*group).mayHandOver))
}

func (s *shutdown) transferAll() {
	if !s.asked || !s.serving {
		return
	}
	s.ticks++
	for _, g := range s.transferable() {
		to, _ := g.successor(anyReplica)
		g.replica.Transfer(to)
	}
}

// transferable lists the raft groups that this node leads and that another replica could lead.
func (s *shutdown) transferable() []*group {
	return slices.DeleteFunc(slices.Clone(s.local.order), func(g *group) bool {
		if g.replica == nil || !g.replica.Leads() {
			return true
		}
		_, ok := g.replica.Successor(anyReplica)
		return !ok
	})
}

// mayHandOver reports whether this node leads the group, and hears the node of another voter. That voter need not be
// able to lead right now, because raft forgets every ten ticks which followers are active.
func (g *group) mayHandOver() bool {
	if g.replica == nil || !g.replica.Leads() {
		return false
	}
	return slices.ContainsFunc(g.successors(g.replica.ID()), func(id api.ReplicaID) bool {
		node, _ := g.host.directory.nodeOf(g.id, id)
		return g.replica.CanLead(id) || g.host.clock.ticks-g.host.directory.sightings[node].tick < shutdownTicks
	})
}

func anyReplica(api.ReplicaID) bool { return true }
