package oracle

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// The oracle learns committed entries from segments. A node applies and acknowledges an entry even if the
// write to its segment fails, because it learns of that only at its next sync. Nor can the oracle read
// beyond damage. This file says which entries the oracle may have missed in these ways.

// FolderOf returns the folder in which a node keeps its replicas of a group.
func FolderOf(id api.GroupID) string { return fmt.Sprintf("%s%d/", groupsFolder, id) }

// noteUnseen updates h.unseen for a group, and returns it. A node applies only what its journal has.
func (h *host) noteUnseen(id api.GroupID) api.Index {
	if h.disk.Flawed(FolderOf(id)) {
		for _, im := range []*image{h.written.image(id), h.durable.image(id)} {
			if im != nil {
				h.unseen[id] = max(h.unseen[id], im.end())
			}
		}
	}
	return h.unseen[id]
}

// excusesGap reports whether a host may be ahead of the oracle's log of a group.
func (l *logs) excusesGap(h *host, g *group) bool {
	return l.excuses.Use(excuse.UnseenEntries, h.noteUnseen(g.id) > g.last())
}

// skipsFrame is excusesGap for a frame behind the gap, which the oracle thus misses too.
func (l *logs) skipsFrame(h *host, g *group, index api.Index) bool {
	if !l.excusesGap(h, g) {
		return false
	}
	h.unseen[g.id] = max(h.unseen[g.id], index)
	return true
}

// mayBeApplied returns the highest index of a group that any host may have applied.
func (o *Oracle) mayBeApplied(id api.GroupID) api.Index {
	index := o.LastCommitted(id)
	for _, h := range o.hosts.order {
		index = max(index, h.noteUnseen(id))
	}
	return index
}

// excusesLag reports whether any host may be ahead of the oracle in one of some groups.
func (o *Oracle) excusesLag(groups ...api.GroupID) bool {
	lags := func(id api.GroupID) bool { return o.mayBeApplied(id) > o.LastCommitted(id) }
	return o.excuses.Use(excuse.UnseenEntries, slices.ContainsFunc(groups, lags))
}
