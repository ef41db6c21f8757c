package oracle

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// read is a client's request whose answer must be up to date.
type read struct {
	kind string
	sent env.Time
}

// noteRead remembers a request that a leader may answer only after it has confirmed its leadership.
func (o *Oracle) noteRead(from env.Endpoint, q *api.Request) {
	switch q.GetBody().(type) {
	case *api.Request_ListOffsets, *api.Request_Beat, *api.Request_FetchOffsets, *api.Request_DescribeGroup, *api.Request_ClassicBeat:
		o.reads[callKey{from, q.GetId()}] = read{q.Kind(), o.world.Now()}
	}
}

// checkRead checks that a node has heard from another one between a read and its answer. A read that
// is not confirmed is stale only when a client happens to ask a deposed leader, which few runs show.
func (o *Oracle) checkRead(from, to env.Endpoint, r *api.Response) {
	key := callKey{to, r.GetId()}
	q, waits := o.reads[key]
	delete(o.reads, key)
	if waits && r.GetError() == nil && o.Unconfirmed(from, q.sent) {
		o.fail(UnconfirmedRead, About().On(from), "%s answers a request %s of %s, and has heard from no other node since that was sent, %d us ago",
			from, q.kind, to, (o.world.Now()-q.sent)/env.Microsecond)
	}
}

// Unconfirmed reports whether no quorum can have confirmed a node as a partition's leader since a time.
func (o *Oracle) Unconfirmed(node env.Endpoint, since env.Time) bool {
	h := o.hosts.byName[node]
	return h != nil && h.lastHeard < since && !o.hadSoleVoter(node)
}

// hadSoleVoter reports whether a node may have had the only voter of any group but meta. Such a voter has
// nobody to ask.
func (l *logs) hadSoleVoter(node env.Endpoint) bool {
	for _, id := range slices.Sorted(maps.Keys(l.groups)) {
		if id != api.MetaGroup && l.groups[id].hadSoleVoter(node, 0) {
			return true
		}
	}
	return false
}

// WasSoleMetaVoter reports whether a node may have been the only voter of the meta group at an entry or later.
// Such a voter confirms a read without a message.
func (l *logs) WasSoleMetaVoter(node env.Endpoint, from api.Index) bool {
	return l.groups[api.MetaGroup].hadSoleVoter(node, from)
}

func (g *group) hadSoleVoter(node env.Endpoint, from api.Index) bool {
	for i := min(max(from, g.first.Index), g.last()); i <= g.last(); i++ {
		if voters := g.conf(i).GetVoters(); len(voters) == 1 && cmp.Or(g.homes[api.ReplicaID(voters[0])], node) == node {
			return true
		}
	}
	return false
}
