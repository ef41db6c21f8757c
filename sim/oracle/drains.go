package oracle

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// DrainIgnored: a node got a replica of another partition while it was drained.
const DrainIgnored Name = "drain-ignored"

// checkDrains is called after each entry of the meta group.
func (l *logs) checkDrains() {
	before := l.drained
	l.drained = make(map[api.NodeID][]api.GroupID)
	for _, n := range l.Meta().Nodes() {
		if !n.Draining {
			continue
		}
		had, was := before[n.ID]
		l.drained[n.ID] = nil
		for _, p := range l.Meta().ReplicasOn(n.ID) {
			if was && !slices.Contains(had, p.Group) {
				l.fail(DrainIgnored, About(Replicas).In(p.Group), "node %d is drained, and gets a replica of %s", n.ID, p)
			}
			l.drained[n.ID] = append(l.drained[n.ID], p.Group)
		}
	}
}
