package shares

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// This file judges that locks end. Under faults, no time bounds a commit. But a leader logs its decisions in
// order, so a lock that was over when a request arrived has ended in the log before that request's delivery.

// arrival is when a request has reached a node.
type arrival struct {
	// at is the true time. By its own clock, the node has had a tick at ticked or later.
	at, ticked env.Time
}

// closing is a confirmed request to release all records of a member.
type closing struct {
	// number is its value of wire.releases, and at the true time of its answer.
	number int
	at     env.Time
}

// Woke implements testbed.NodeWatcher. A node that wakes has its tick, unless it had one within the interval.
func (j *Judge) Woke(node env.Endpoint, tick env.Time) { j.ticked[node] = j.now(node) - tick }

// Lost implements testbed.NodeWatcher.
func (j *Judge) Lost(connection env.Endpoint) { j.lost[connection] = j.run.World.Agenda.Now() }

// checkOverdue looks for a lock that has outlasted a later delivery, whose request came at a time.
func (j *Judge) checkOverdue(s *Share, where seat, later deed, came arrival) {
	if !s.isHeld(later) {
		return // the model may lack that delivery's entry
	}
	for i := range s.records {
		l := j.locks[lockKey{where, s.group, int64(s.offsetOf(i))}]
		if l == nil || l.term != j.terms[where] || !s.isHeld(l.delivery) {
			continue
		}
		if why := j.whyOver(l, came); why != "" {
			j.run.FailAbout(LockOverdue, oracle.About(oracle.Clients).On(l.node, l.connection).In(l.partition),
				"%s delivers offset %d of %v to share group %q, and member %s still holds offset %d, although %s",
				l.node, later.offset, s.place, s.group, l.member, l.delivery.offset, why)
		}
	}
}

// whyOver says why the leader must have ended a lock before a request came, or returns "".
func (w *wire) whyOver(l *lock, came arrival) string {
	switch lostAt, closed := w.lost[l.connection], w.closed[l.tenant]; {
	case lostAt > 0 && lostAt < came.at:
		return "its connection has ended"
	case closed.number > l.releases && closed.at < came.at:
		return "it has closed its session"
	case l.renewals == 0 && l.until <= came.ticked:
		return fmt.Sprintf("the lock's time was up at least %d ms before the last tick", (came.ticked-l.until)/env.Millisecond)
	}
	return ""
}

// isHeld reports whether a record is still locked by the last such delivery that was sent.
func (m *model) isHeld(d deed) bool {
	i := m.indexOf(d.offset)
	return i >= 0 && i < len(m.records) && m.records[i] == record{deliveries: d.count, holder: d.member} &&
		m.tally(d).logged == m.tally(d).sent
}
