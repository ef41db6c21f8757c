package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// Only a leader knows which replicas are in sync, but every node answers Metadata. So a leader's
// announcement names the replicas that are behind.

// firstAnswerTicks is how long a new leader waits for its followers before it calls them behind.
const firstAnswerTicks = 20

// behind lists the replicas that lag in a group that this node leads. A new leader has yet to hear
// from its followers, so at first it names only those that its predecessor has named.
func (g *group) behind() []uint64 {
	list := g.replica.Behind()
	if g.host.clock.ticks-g.ledSince < firstAnswerTicks {
		before := g.host.directory.hints[g.id].GetBehind()
		list = slices.DeleteFunc(list, func(id uint64) bool { return !slices.Contains(before, id) })
	}
	return list
}

// syncChanged reports whether the last announcement of a group that this node leads is out of date.
func (g *group) syncChanged() bool {
	return g.pace.phase != quiescent && !slices.Equal(g.behind(), g.host.directory.hints[g.id].GetBehind())
}

// isBehind reports whether a replica is not known to be in sync with the leader on the given node.
// After its start, this node cannot tell until the leader repeats its announcement.
func (d *directory) isBehind(id api.GroupID, r meta.Replica, leader api.NodeID) bool {
	hint, announced := d.hints[id]
	return r.Node != leader && (!announced && leader != 0 || slices.Contains(hint.GetBehind(), uint64(r.ID)))
}
