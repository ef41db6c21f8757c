package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// cutOffTicks is how long a node must be out of touch with the leader of the meta group before it
// counts as cut off. It is the longest election timeout, so that an ordinary failover is over sooner.
const cutOffTicks = 20

// isInTouch reports whether the node hears the leader of the meta group, and that leader does not list it
// as down. So a link that works only one way does not count, nor does the session of a removed node.
func (r *roster) isInTouch() bool {
	return r.directory.reachesMetaLeader() && !slices.Contains(r.down, uint64(r.identity.Node))
}

// watchContact is called at every tick.
func (r *roster) watchContact() {
	r.outOfTouch++
	if r.isInTouch() {
		r.outOfTouch = 0
	}
}

// markDoubts notes in a node's metadata that the node is cut off, and which leaders it has lost sight of.
func (r *roster) markDoubts(m *api.MetadataResponse) {
	if m.CutOff = r.outOfTouch >= r.cfg.stretch(cutOffTicks); !m.CutOff {
		return
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			p.LeaderInDoubt = !r.stillLeads(api.NodeID(p.Leader), api.GroupID(p.Group))
		}
	}
}

// stillLeads reports whether there is recent evidence for the leader that the directory names.
func (r *roster) stillLeads(leader api.NodeID, id api.GroupID) bool {
	last, seen := r.directory.sightings[leader]
	return leader == r.identity.Node || seen && r.clock.ticks-last.tick < r.cfg.stretch(silentTicks) && r.directory.isAnnounced(id)
}
