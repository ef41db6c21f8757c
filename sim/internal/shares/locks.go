package shares

import (
	"fmt"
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
	closed         map[tenant]closing
	// ticked has arrival.ticked for each node, and lost the true time at which a node saw a connection end.
	ticked, lost map[env.Endpoint]env.Time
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
	delivery       deed
	term, releases int
	// renewals counts those that have not been confirmed.
	renewals int
	// until is by the node's own clock, so it is exact under faults of clocks, too.
	until env.Time
}

func newWire() wire {
	return wire{
		locks: map[lockKey]*lock{}, terms: map[seat]int{}, acks: map[tenant]int{}, releases: map[tenant]int{}, closed: map[tenant]closing{},
		ticked: map[env.Endpoint]env.Time{}, lost: map[env.Endpoint]env.Time{}, waiting: map[testbed.RequestKey]func(*api.Response){},
	}
}

// Traced is called with each trace event of a node. A leader has no locks from before it last stepped down. It
// also steps down when its disk hangs, and may then go on without an election.
func (j *Judge) Traced(node env.Endpoint, e trace.Event) {
	switch e.Name {
	case testbed.BecameLeader, "journal sync stalled, group frozen":
		j.terms[seat{node, e.Group}]++
	case testbed.NodeServes:
		delete(j.ticked, node) // a restart sets its clock anew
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
	came := arrival{j.run.World.Agenda.Now(), j.ticked[node]}
	return func(r *api.Response) {
		got := r.GetFetch().GetAcquisition()
		if len(got.GetRanges()) == 0 {
			return
		}
		t, from := tenants[got.Source], q.Sources[got.Source]
		s := g.In(testbed.TopicPartition{Topic: from.Topic.GetName(), Number: api.Partition(from.Partition)})
		if err := checkPortion(got.Ranges, q.MaxRecords, int32(g.InForce.Deliveries)); err != nil {
			j.run.FailAbout(WrongShare, s.about().On(node, connection), "in %v, member %s of share group %q %v", s.place, t.member, g.Name, err)
		}
		var d deed
		for _, some := range got.Ranges {
			for at := some.First; at <= some.Last; at++ {
				key, maybeReset := lockKey{t.seat, g.Name, at}, g.Resets && some.Deliveries == 1
				if old := j.locks[key]; j.lasts(old) && !maybeReset {
					j.failLock(key, old, "delivers it to "+t.member)
				}
				d = deed{t.member, api.Offset(at), deliver, some.Deliveries}
				s.tally(d).sent++
				j.locks[key] = &lock{tenant: t, connection: connection, delivery: d, term: j.terms[t.seat], releases: j.releases[t], until: j.deadline(g, node)}
				if j.acks[t] != acks[got.Source] { // a late acknowledgement may have ended the lock already
					delete(j.locks, key)
				}
			}
		}
		j.run.World.Agenda.After(0, func() { j.checkOverdue(s, t.seat, d, came) }) // the node has yet to write the entry
	}
}

// checkPortion checks that deliveries halve from half the limit on, and that the last has one record.
func checkPortion(ranges []*api.ShareRange, asked, limit int32) error {
	var records, count int32
	for _, r := range ranges {
		records, count = records+int32(r.Last-r.First+1), max(count, r.Deliveries)
	}
	if halvings := count - max(2, (limit+1)/2); halvings > 0 && records > 1 && (count == limit || records > asked>>halvings) {
		return fmt.Errorf("asks for %d records and gets %d, although some are in delivery %d of %d", asked, records, count, limit)
	}
	return nil
}

func (j *Judge) acknowledging(g *Group, connection, node env.Endpoint, q *api.AcknowledgeRequest) func(*api.Response) {
	t := tenant{j.seatOf(node, q.Topic, q.Partition), q.Member}
	if j.acks[t]++; q.ReleaseRest {
		j.releases[t]++
	}
	releases := j.releases[t]
	keepsLetters := g.expectLetters(g.In(testbed.TopicPartition{Topic: q.Topic.GetName(), Number: api.Partition(q.Partition)}), t.seat)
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
				renewed, l.renewals = append(renewed, l), l.renewals+1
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
		if r.Error != nil {
			return
		}
		if len(q.Acknowledgements) > 0 {
			keepsLetters()
		}
		if q.ReleaseRest {
			j.closed[t] = closing{releases, j.run.World.Agenda.Now()}
		}
		for _, l := range renewed {
			l.until, l.renewals = j.deadline(g, node), l.renewals-1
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
