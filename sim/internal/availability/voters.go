package availability

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// A voter that has to catch up, or to copy or repair its log, does not count for a majority. How long that
// takes depends on how much it lacks, so this file bounds the time without progress.

const (
	// catchUpPause is the longest time in which the log of a voter that gets entries does not grow.
	catchUpPause = 250 * env.Millisecond
	// copyPauseTicks is how long an interrupted copy waits for a new offer. A leader makes four in that time.
	copyPauseTicks = 240
	// pieceTimeout is when a node gives a request for a piece up.
	pieceTimeout = 2 * env.Second
	// stepSyncs is what slow disks add to each of these: the source reads, and the voter syncs, each after a call under way.
	stepSyncs = 4
	// maxAsks is how often a voter may ask one node for one piece: two attempts, each sent twice. A repair
	// turns to the next node after each attempt, and after four it reads its own file again.
	maxAsks = 4
)

type replica struct {
	group api.GroupID
	host  env.Endpoint
}

// voter is the progress of a replica.
type voter struct {
	// synced is how far its log was synced at the last look.
	synced api.Index
	// furthest is the highest such index since the change of the world at the time since, and grewAt is when it
	// last grew. A log that starts over makes no progress until it is past that index.
	furthest      api.Index
	since, grewAt env.Time
	// offered is the index of the last snapshot that it was offered. offeredAt is the first offer since it last
	// got what was offered, because further ones are no progress, even if they come from new leaders.
	offered   api.Index
	offeredAt env.Time
	// askedAt is when it last asked for a new piece.
	askedAt env.Time
	// request is the id of its last request for a piece.
	request uint64
}

// piece is a part of a segment that a replica asks a node for.
type piece struct {
	replica
	source   env.Endpoint
	segment  uint64
	position int64
}

type pieceRequest struct {
	piece
	deadline env.Time
}

// copies has the requests for pieces.
type copies struct {
	// asks counts them since the world has last changed.
	asks map[piece]int
	// open has those within maxAsks that have no answer, by id.
	open map[uint64]pieceRequest
	// paidAt is when each host's rate allows its next request. Its replicas share that rate.
	paidAt map[env.Endpoint]env.Time
	// spentUntil is how long each source may blame its throttle or its link on the pieces that it has sent.
	spentUntil map[env.Endpoint]env.Time
}

func newCopies() copies {
	return copies{make(map[piece]int), make(map[uint64]pieceRequest), make(map[env.Endpoint]env.Time), make(map[env.Endpoint]env.Time)}
}

// lookAt brings the progress of a replica's log up to date.
func (j *Judge) lookAt(r replica) *voter {
	_, synced := j.run.Oracle.LogEnds(r.host, r.group)
	if j.voters[r] == nil {
		j.voters[r] = &voter{synced: synced, furthest: synced}
	}
	v := j.voters[r]
	if v.since < j.health.changed {
		v.since = j.health.changed
		v.furthest = min(v.synced, synced)
	}
	if synced > v.furthest {
		v.furthest = synced
		v.grewAt = j.now()
	}
	v.synced = synced
	return v
}

func (j *Judge) noteOffer(to replica, index api.Index) {
	v := j.lookAt(to)
	if v.synced >= v.offered && index > v.furthest {
		v.offeredAt = j.now()
	}
	v.offered = index
}

// notePiece follows the requests with which replicas copy or repair segments.
func (j *Judge) notePiece(from, to env.Endpoint, m *api.Message) {
	c := &j.copies
	if a := m.GetResponse(); a != nil {
		if bytes := len(a.GetCopySegment().GetData()); bytes > 0 {
			c.spentUntil[from] = j.now() + j.throttleTime(int64(bytes)) + j.run.Allow(pieceTimeout, stepSyncs)
		}
		if a.GetCopySegment().GetThrottled() && j.now() < c.spentUntil[from] {
			delete(c.asks, c.open[a.GetId()].piece) // the source has told the voter to ask again
		}
		delete(c.open, a.GetId())
	}
	q, id := m.GetRequest().GetCopySegment(), m.GetRequest().GetId()
	if q == nil || !j.run.Oracle.HasHost(from) {
		return
	}
	p := piece{replica{api.GroupID(q.GetGroup()), from}, to, q.GetSegment(), q.GetPosition()}
	j.lookAt(p.replica).request = id
	if c.asks[p]++; c.asks[p] <= maxAsks {
		c.open[id] = pieceRequest{p, j.now() + j.run.Allow(pieceTimeout, stepSyncs)}
		j.lookAt(p.replica).askedAt = j.now()
		if wait := j.copyTime(int64(q.GetLength())); wait > 0 {
			c.paidAt[from] = max(c.paidAt[from], j.now()+wait)
		}
	}
}

// throttleTime is how long a source's throttle holds it up after it has sent so many bytes.
func (j *Judge) throttleTime(bytes int64) env.Time {
	if rate := j.run.Plan.Config.LeaderThrottle; rate > 0 {
		return env.Time(bytes) * env.Second / env.Time(rate)
	}
	return 0
}

// copyTime is how long a node's own limits hold it up after a request for so many bytes.
func (j *Judge) copyTime(bytes int64) (longest env.Time) {
	for _, rate := range []int64{j.run.Plan.Config.CopyRate, j.run.Plan.Config.FollowerThrottle} {
		if rate > 0 {
			longest = max(longest, env.Time(bytes)*env.Second/env.Time(rate))
		}
	}
	return longest
}

// excuseOf returns why a voter does not count, or "" if it does.
func (j *Judge) excuseOf(r replica) excuse.Case {
	switch v, now := j.lookAt(r), j.now(); {
	case v.synced < v.offered && now < max(v.offeredAt, v.askedAt, j.copies.paidAt[r.host], j.health.changed)+j.run.Allow(copyPauseTicks*j.tick, stepSyncs):
		return excuse.Copying
	case now < j.copies.open[v.request].deadline:
		return excuse.Repairing
	case v.synced < j.run.Oracle.LastCommitted(r.group) && now < v.grewAt+j.run.Allow(catchUpPause, stepSyncs):
		return excuse.CatchingUp
	case r.group != api.MetaGroup && j.witnesses.lacking.has(j.health.index(r.host)):
		return excuse.NoWitnesses
	}
	return ""
}

// countExcuses counts the excuses without which a group would have to serve through some nodes.
func (j *Judge) countExcuses(s standing, reached nodeSet) {
	serves := func(s standing) bool {
		return slices.ContainsFunc(j.health.cliques, func(clique nodeSet) bool { return s.hasMajority(clique & reached) })
	}
	for _, name := range s.excuses {
		j.run.Excuses().Use(name, !serves(s) && serves(standing{quorums: s.unexcused}))
	}
	weak := j.health.where(func(m *machine) bool { return m.condition == impaired || m.condition == hanging })
	needed := !serves(s) && slices.ContainsFunc(j.health.cliques, func(clique nodeSet) bool { return s.hasMajority((clique | weak) & reached) })
	j.run.Excuses().Use(excuse.ImpairedNode, needed || weak.has(s.leader) && serves(s))
}
