package oracle

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/effects"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// MayBeDeposed reports whether a node may take itself for a group's leader without being it. That is
// impossible unless it has led in the term that its journal has.
func (o *Oracle) MayBeDeposed(node env.Endpoint, id api.GroupID) bool {
	h, g := o.hosts.byName[node], o.groups[id]
	if h == nil || g == nil || h.durable.image(id) == nil {
		return true
	}
	led := g.leadershipIn(h.durable.image(id).hard.Term)
	return led != nil && led.host == node
}

// replicaSelector is the subject of the orders that turn follower reads on (1) and off (0).
const replicaSelector = "replica.selector.class"

// checkReferrals checks that a node sends no reader to a follower once it knows that this is turned off.
func (o *Oracle) checkReferrals(from env.Endpoint, r *api.Response) {
	h := o.hosts.byName[from]
	if h == nil || !slices.ContainsFunc(r.GetAwaitRecords().GetLogs(), func(l *api.AwaitRecordsResponse_Log) bool { return l.GetPreferredNode() != 0 }) {
		return
	}
	known := func(d *order) bool { return d.settled && d.index <= h.seen[api.MetaGroup].applied }
	if values, mayBeUnset := o.possibleSetting(effects.Synonym{Name: replicaSelector, Scale: 1}, known); !mayBeUnset && !slices.Contains(values, 1) {
		o.fail(ConfigLost, h.about(api.MetaGroup), "%s sends a reader to a follower, although the setting %s is empty", h.name, replicaSelector)
	}
}

type nodeInRack struct {
	node api.NodeID
	rack string
}

func (l *logs) noteRacks(index api.Index) {
	for _, n := range l.Meta().Nodes() {
		l.racks[nodeInRack{n.ID, n.Rack}] = index
	}
}

// ExcusesRack reports whether a leader may take a node to be in a rack, although a client knows of another.
// The client's metadata may be of any age, but the leader had applied meta's log up to an index.
func (o *Oracle) ExcusesRack(node api.NodeID, rack string, applied api.Index) bool {
	until, had := o.racks[nodeInRack{node, rack}]
	return o.excuses.Use(excuse.FormerRack, had && until >= min(applied, o.LastCommitted(api.MetaGroup)))
}
