package shares

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// wire follows the locks in the requests that gateways make of their nodes, because logs have no deadlines.
type wire struct {
	locks map[lockKey]*lock
	// terms counts how often a node has begun to lead a partition.
	terms map[seat]int
	// acks counts the acknowledgements of a member at a leader, and releases those that give up all its records.
	acks, releases map[tenant]int
	// waiting judges the answer to each open request.
	waiting map[testbed.RequestKey]func(*api.Response)
}

type seat struct {
	node      env.Endpoint
	partition api.GroupID
}

type tenant struct {
	seat
	member string
}

type lockKey struct {
	seat
	group  string
	offset int64
}

type lock struct {
	tenant
	connection     env.Endpoint
	term, releases int
	// until is by the node's own clock, so it is exact under faults of clocks, too.
	until env.Time
}

func newWire() wire {
	return wire{map[lockKey]*lock{}, map[seat]int{}, map[tenant]int{}, map[tenant]int{}, map[testbed.RequestKey]func(*api.Response){}}
}

// Traced is called with each trace event of a node. A leader has no locks from before it last stepped down. It
// also steps down when its disk hangs, and may then go on without an election.
func (j *Judge) Traced(node env.Endpoint, e trace.Event) {
	if e.Name == testbed.BecameLeader || e.Name == "journal sync stalled, group frozen" {
		j.terms[seat{node, e.Group}]++
	}
}

// Sent is called with each message.
func (j *Judge) Sent(from, to env.Endpoint, m *api.Message) {
	if !j.applies() {
		return
	}
	q, r := m.GetRequest(), m.GetResponse()
	for _, g := range j.Groups {
		switch key := (testbed.RequestKey{Client: from, ID: q.GetId()}); g.Name {
		case q.GetAcquire().GetGroup():
			j.waiting[key] = j.acquiring(g, from, to, q.GetAcquire())
		case q.GetAcknowledge().GetGroup():
			j.waiting[key] = j.acknowledging(g, from, to, q.GetAcknowledge())
		}
	}
	if key := (testbed.RequestKey{Client: to, ID: r.GetId()}); r != nil && j.waiting[key] != nil {
		j.waiting[key](r)
		delete(j.waiting, key)
	}
}

func (j *Judge) acquiring(g *Group, connection, node env.Endpoint, q *api.AcquireRequest) func(*api.Response) {
	var tenants []tenant
	var acks []int
	for _, s := range q.Sources {
		t := tenant{j.seatOf(node, s.Topic, s.Partition), q.Member}
		tenants, acks = append(tenants, t), append(acks, j.acks[t])
	}
	return func(r *api.Response) {
		got := r.GetFetch().GetAcquisition()
		for _, some := range got.GetRanges() {
			t := tenants[got.Source]
			for at := some.First; at <= some.Last; at++ {
				key, maybeReset := lockKey{t.seat, g.Name, at}, g.Resets && some.Deliveries == 1
				if old := j.locks[key]; j.lasts(old) && !maybeReset {
					j.failLock(key, old, "delivers it to "+t.member)
				}
				j.locks[key] = &lock{t, connection, j.terms[t.seat], j.releases[t], j.deadline(g, node)}
				if j.acks[t] != acks[got.Source] { // a late acknowledgement may have ended the lock already
					delete(j.locks, key)
				}
			}
		}
	}
}

func (j *Judge) acknowledging(g *Group, connection, node env.Endpoint, q *api.AcknowledgeRequest) func(*api.Response) {
	t := tenant{j.seatOf(node, q.Topic, q.Partition), q.Member}
	if j.acks[t]++; q.ReleaseRest {
		j.releases[t]++
	}
	var key lockKey
	var held, renewed []*lock
	for _, a := range q.Acknowledgements {
		for at := a.First; at <= a.Last; at++ {
			key = lockKey{t.seat, g.Name, at}
			l := j.locks[key]
			switch {
			case l == nil || l.member != t.member:
				l = nil
			case a.Type == api.Acknowledgement_RENEW && l.connection == connection:
				renewed = append(renewed, l)
			default:
				delete(j.locks, key)
			}
			held = append(held, l)
		}
	}
	return func(r *api.Response) {
		allLast := len(held) > 0 && !slices.ContainsFunc(held, func(l *lock) bool { return !j.lasts(l) })
		if r.GetError().GetCode() == api.Code_INVALID_RECORD_STATE && allLast && !g.Resets {
			j.failLock(key, held[len(held)-1], "refuses its acknowledgement")
		}
		for _, l := range renewed {
			if r.Error == nil {
				l.until = j.deadline(g, node)
			}
		}
	}
}

func (j *Judge) seatOf(node env.Endpoint, topic *api.TopicRef, number int32) seat {
	return seat{node, j.run.GroupOf(testbed.TopicPartition{Topic: topic.GetName(), Number: api.Partition(number)})}
}

func (j *Judge) now(node env.Endpoint) env.Time { return j.run.World.Named(node).Now() }

func (j *Judge) deadline(g *Group, node env.Endpoint) env.Time {
	return j.now(node) + env.Time(g.InForce.Lock)*env.Millisecond
}

// lasts reports whether a member may still rely on a lock, which may be nil.
func (j *Judge) lasts(l *lock) bool {
	return l != nil && j.now(l.node) < l.until && l.term == j.terms[l.seat] && l.releases == j.releases[l.tenant] && j.run.World.IsOpen(l.connection)
}

func (j *Judge) failLock(key lockKey, l *lock, deed string) {
	j.run.FailAbout(LockBroken, oracle.About(oracle.Clients).On(l.node, l.connection).In(l.partition),
		"member %s of share group %q holds offset %d for another %d ms, but %s %s in the same term",
		l.member, key.group, key.offset, (l.until-j.now(l.node))/env.Millisecond, l.node, deed)
}
