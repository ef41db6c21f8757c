package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// describeMetaLeader answers with the leader's view of the meta group, in which a replica has the id of its node.
func (h *handlers) describeMetaLeader(c caller, q *api.Request) {
	switch level := h.meta.state.Level(); {
	case !h.serving || !h.meta.hasState():
		h.refuse(c, api.Errorf(api.Code_NOT_READY, "node %d is starting; retry after a pause", h.identity.Node))
	case level < api.SettingsLevel:
		h.refuse(c, api.Errorf(api.Code_INVALID_REQUEST, "the cluster is at level %d, and describes its quorum from level %d on; upgrade all nodes", level, api.SettingsLevel))
	case h.relays(q):
		h.relay(c, q)
	case !h.meta.group.replica.Leads():
		h.refuse(c, h.directory.notLeaderError(api.MetaGroup))
	default:
		status, now := h.meta.group.describe(), int64(h.clock.now())
		for _, p := range status.Progress {
			node := api.NodeID(p.Replica)
			p.HeardAt, p.InSyncAt = h.timeOf(h.directory.sightings[node].tick, now), h.timeOf(h.roster.inSyncAt[node], now)
		}
		h.reply(c, api.NewResponse(&api.DescribeNodeResponse{NodeId: uint64(h.identity.Node), Groups: []*api.GroupStatus{status}, Now: now}))
	}
}

// timeOf converts a past tick to the wall clock's milliseconds. 0 stands for never in both.
func (h *handlers) timeOf(tick uint64, now int64) int64 {
	if tick == 0 {
		return 0
	}
	return now - int64(env.Time(h.clock.ticks-tick)*h.cfg.Tick/env.Millisecond)
}

// noteInSync updates inSyncAt. This node must lead the meta group.
func (r *roster) noteInSync() {
	behind := r.meta.group.replica.Behind()
	for _, node := range r.meta.state.Nodes() {
		if !slices.Contains(behind, uint64(node.ID)) {
			r.inSyncAt[node.ID] = r.directory.sightings[node.ID].tick
		}
	}
}
