package oracle

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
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
