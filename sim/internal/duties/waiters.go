package duties

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// A node answers every request, even if its client has left. Only a poll may be dropped instead. So the judge
// follows all requests to their answers, and asks the node for what it has parked.

// WaiterKept: a node keeps a request, or what it has parked for one, after its time or its connection has ended.
const WaiterKept oracle.Name = "waiter-kept"

const (
	// answerTime bounds a request in a calm cluster. It covers a coordinator's 5 s for the end of a transaction,
	// and a call to another node that times out.
	answerTime = 8 * env.Second
	// answerSyncs is for how many slow syncs or reads it may wait beyond that. A search reads a log piece by piece.
	answerSyncs = 100
	// lateTicks is how long a node that is not busy may keep a poll after its time.
	lateTicks ticks = 10
	// linkTicks is how long a link to a silent node keeps its window full. Pieces of segments wait for room in it.
	linkTicks = 200
)

// waiters has the requests that a process has not answered, apart from polls.
type waiters struct {
	unanswered []*waiter
	// gone has the connections that the process has lost.
	gone map[env.Endpoint]bool
	// heardAt has the time of each node's latest message, by this node's clock.
	heardAt map[env.Endpoint]env.Time
	// slowness is the delay of disks that bounds allowed for at the last look.
	slowness env.Time
}

func newWaiters() waiters {
	return waiters{gone: make(map[env.Endpoint]bool), heardAt: make(map[env.Endpoint]env.Time)}
}

type waiter struct {
	testbed.RequestKey
	kind string
	// group is set in a classic join or sync, which waits for the other members.
	group string
	// forPiece: another node asks for a piece of a segment.
	forPiece bool
	// since is when it came or the cluster was last disturbed, by the node's clock.
	since env.Time
}

func (p *process) beginWait(key testbed.RequestKey, q *api.Request) {
	isPoll := q.GetFetch() != nil || q.GetAwaitRecords() != nil || q.GetAcquire() != nil
	wantsNoAnswer := q.GetProduce() != nil && q.GetProduce().Acks == api.Acks_NONE
	if isPoll || wantsNoAnswer {
		return
	}
	join := q.GetClassicJoin()
	p.longestRebalance = max(p.longestRebalance, env.Time(max(join.GetRebalanceMs(), join.GetSessionMs()))*env.Millisecond)
	group := cmp.Or(join.GetGroup(), q.GetClassicSync().GetGroup())
	p.unanswered = append(p.unanswered, &waiter{
		RequestKey: key, kind: q.Kind(), group: group, forPiece: q.GetCopySegment() != nil, since: p.node.Host.Now(),
	})
}

func (p *process) endWait(key testbed.RequestKey) {
	if i := slices.IndexFunc(p.unanswered, func(w *waiter) bool { return w.RequestKey == key }); i >= 0 {
		p.unanswered = slices.Delete(p.unanswered, i, i+1)
	}
}

// noteGone is called when the process has been told that a client's connection is lost.
func (p *process) noteGone(client env.Endpoint) {
	p.gone[client] = true
	delete(p.sessions, client)
	for _, w := range p.open {
		w.gone = w.gone || w.Client == client
	}
	if p.isJudged() {
		p.expectNothingFor(client, p.broker.Parked()[client])
	}
}

func (p *process) expectNothingFor(client env.Endpoint, parked broker.Parked) {
	if parked != (broker.Parked{}) {
		p.fail(WaiterKept, oracle.About(oracle.Clients).On(client), "has lost the connection %s, and still keeps for it: %+v", client, parked)
	}
}

func (p *process) checkWaiters() {
	p.checkParked(p.broker.Parked(), len(p.open) > 0 && p.isBusy())
	p.checkAnswers()
}

// checkParked holds what the node has parked against the requests that are open. A request that was waiting for a
// barrier when its connection was lost may be parked after that, until its own time is up.
func (p *process) checkParked(parked map[env.Endpoint]broker.Parked, busy bool) {
	p.open = slices.DeleteFunc(p.open, func(w *poll) bool { return w.gone && !busy && parked[w.Client].Polls == 0 })
	places := make(map[env.Endpoint]int)
	for _, w := range p.open {
		places[w.Client] += w.places
		if !busy {
			p.checkPollTime(w)
		}
	}
	for _, client := range slices.Sorted(maps.Keys(parked)) {
		if polls := parked[client].Polls; polls > places[client] {
			p.fail(WaiterKept, oracle.About(oracle.Clients).On(client),
				"lets %s wait for records at %d places, but the requests that it has not answered explain only %d", client, polls, places[client])
		}
		asks := places[client] > 0 || slices.ContainsFunc(p.unanswered, func(w *waiter) bool { return w.Client == client })
		if p.gone[client] && !asks {
			p.expectNothingFor(client, parked[client])
		}
	}
}

// checkPollTime is called only while the node is not busy, so the poll has begun to wait, and waits for nothing else.
func (p *process) checkPollTime(w *poll) {
	now := p.node.Host.Now()
	if w.due == 0 {
		w.due = now + w.wait
	}
	late := fact{what: "keeps a poll after its time", name: string(w.Client), numbers: [2]uint64{w.ID}}
	if now > w.due && p.calm() && p.holds(late).age > lateTicks {
		p.fail(WaiterKept, oracle.About(oracle.Clients).On(w.Client), "has not answered a poll of %s that came %d ms ago and may wait for %d ms, although it has nothing else to do",
			w.Client, (now-w.began)/env.Millisecond, w.wait/env.Millisecond)
	}
}

func (p *process) checkAnswers() {
	now, slowness := p.node.Host.Now(), p.run.Allow(0, 1)
	// The bound falls when disks are quick again, so the waits begin anew then.
	disturbed := !p.calm() || slowness != p.slowness
	p.slowness = slowness
	for _, w := range p.unanswered {
		if disturbed {
			w.since = now
		}
		bound := p.run.Allow(answerTime/shortestTick*max(p.config.Tick, shortestTick), answerSyncs)
		if w.group != "" {
			bound += p.longestRebalance
			p.checkCoordinator(w)
		}
		askerIsSilent := w.forPiece && now-p.heardAt[w.Client] > answerTime/2
		if now-w.since > bound && p.run.Excuses().Use(excuse.SilentAsker, askerIsSilent) {
			bound += linkTicks * p.config.Tick
		}
		if now-w.since > bound {
			p.fail(WaiterKept, oracle.About(oracle.Clients).On(w.Client), "has not answered the request %s of %s in %d ms without a fault; the bound is %d ms",
				w.kind, w.Client, (now-w.since)/env.Millisecond, bound/env.Millisecond)
		}
	}
}

// checkCoordinator needs no long bound, because only the leader of a group's shard can end a rebalance.
func (p *process) checkCoordinator(w *waiter) {
	shards := p.run.Oracle.Meta().Shards()
	if len(shards) == 0 {
		return
	}
	r, here := p.replicas[shards[api.GroupShard(w.group, len(shards))].Group]
	deposed := fact{what: "keeps a rebalance without leading", name: string(w.Client), numbers: [2]uint64{w.ID}}
	// A node that is behind in meta may first have to ask whether the shards exist.
	if here && !r.leads() && p.replicas[api.MetaGroup].isCurrent() && !p.isBusy() && p.holds(deposed).age > lateTicks {
		p.fail(WaiterKept, oracle.About(oracle.Consumers).In(r.Group).On(w.Client),
			"has not answered the request %s of %s, although it no longer coordinates group %q", w.kind, w.Client, w.group)
	}
}

// shortestTick is the least that a tick counts for, because shorter ones make no timeout in seconds shorter.
const shortestTick = 50 * env.Millisecond

// AllAnswered returns a function that reports whether the nodes have answered the requests that are open now, apart
// from polls. A run waits for that, because a request that is forgotten late would otherwise never reach its bound.
func (j *Judge) AllAnswered() func() bool {
	open := make(map[*waiter]bool)
	var holders []*process
	for _, id := range slices.Sorted(maps.Keys(j.processes)) {
		holders = append(holders, j.processes[id])
		for _, w := range j.processes[id].unanswered {
			open[w] = true
		}
	}
	return func() bool {
		return !slices.ContainsFunc(holders, func(p *process) bool {
			return j.running(p.id) == p && len(p.unanswered) > 0 && open[p.unanswered[0]]
		})
	}
}
