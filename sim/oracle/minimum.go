package oracle

import (
	"maps"
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
)

// checkMinimum checks that an acknowledged entry is on as many disks as min.insync.replicas demands. A majority of
// all replicas always is, so it looks only at a topic that has lost replicas, or awaits them.
func (t *ackTracker) checkMinimum(g *group, index api.Index, a *ack) {
	if a.untold || t.deleted(g.id) {
		return
	}
	p := t.Meta().PartitionOf(g.id)
	if p.Topic.Regrow < 2 {
		return
	}
	least := 0
	for _, c := range t.Meta().Configs(p.Topic) {
		if c.GetName() == "min.insync.replicas" {
			least, _ = strconv.Atoi(c.GetValue()) // meta has checked it
		}
	}
	if least < 2 {
		return
	}

	copies := 0
	for _, replica := range slices.Sorted(maps.Keys(g.homes)) {
		if t.replicaHolds(g, replica, index) {
			copies++
		}
	}
	if copies < least {
		t.fail(AckNotDurable, About(Replicas).On(a.from).In(g.id).At(index),
			"%s acknowledges offset %d of group %d, which only %v has synced, although min.insync.replicas is %d",
			a.from, a.offset, g.id, t.holders(g, index), least)
	}
}
