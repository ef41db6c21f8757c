package oracle

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// read is a client's request whose answer must be up to date.
type read struct {
	kind string
	sent env.Time
	// fetch is nil for other kinds.
	fetch *api.FetchRequest
}

// noteRead remembers a request that a leader may answer only after it has confirmed its leadership.
func (o *Oracle) noteRead(from env.Endpoint, q *api.Request) {
	switch q.GetBody().(type) {
	case *api.Request_ListOffsets, *api.Request_Beat, *api.Request_FetchOffsets, *api.Request_DescribeGroup,
		*api.Request_ClassicBeat, *api.Request_Fetch:
		o.reads[callKey{from, q.GetId()}] = read{q.Kind(), o.world.Now(), q.GetFetch()}
	}
}

// checkRead checks that a node has heard from another one between a read and its answer. A read that
// is not confirmed is stale only when a client happens to ask a deposed leader, which few runs show.
func (o *Oracle) checkRead(from, to env.Endpoint, r *api.Response) {
	key := callKey{to, r.GetId()}
	q, waits := o.reads[key]
	delete(o.reads, key)
	if h := o.hosts.byName[from]; waits && h != nil && h.lastHeard < q.sent && o.needsQuorum(h, q.fetch, r) && !o.hadSoleVoter() {
		o.fail(UnconfirmedRead, About().On(from), "%s answers a request %s of %s, and has heard from no other node since that was sent, %d us ago",
			from, q.kind, to, (o.world.Now()-q.sent)/env.Microsecond)
	}
}

// needsQuorum reports whether an answer would be wrong if its leader were deposed. Of the answers to a
// fetch, it picks the one that makes a client reset: that the offset is beyond the end. A node whose disk
// has failed may know records that the oracle does not.
func (o *Oracle) needsQuorum(h *host, fetch *api.FetchRequest, r *api.Response) bool {
	if fetch == nil {
		return r.GetError() == nil
	}
	if r.GetError().GetCode() != api.Code_OFFSET_OUT_OF_RANGE || h.disk.HadFault() {
		return false
	}
	p := o.partition(fetch.GetTopic(), fetch.GetPartition())
	if p == nil || fetch.GetOffset() <= 0 {
		return false
	}
	_, reached := o.group(p.Group).find(api.Offset(fetch.GetOffset() - 1))
	return !reached
}

// hadSoleVoter reports whether any group but meta has ever had only one voter. Such a voter has
// nobody to ask.
func (l *logs) hadSoleVoter() bool {
	for _, id := range slices.Sorted(maps.Keys(l.groups)) {
		g := l.groups[id]
		for i := firstIndex; id != api.MetaGroup && i <= g.last(); i++ {
			if len(g.conf(i).GetVoters()) == 1 {
				return true
			}
		}
	}
	return false
}
