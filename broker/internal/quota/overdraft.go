package quota

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
)

const (
	// Kafka sums a client's bytes in 11 samples of a second, and mutes it for what exceeds 10 s of its rate.
	kafkaSamples = 11
	kafkaCredit  = 10 * env.Second
	// maxOldDebt limits the debt from before those samples. Otherwise clients that evade their pauses would
	// make those of the others grow without end.
	maxOldDebt = 30 * env.Second
)

// mute is the time in which a connection may not overdraw an account again. It lapses if the rate changes.
type mute struct {
	account *account
	until   env.Time
}

// Overdraw is Admit for a produce that would wait unanswered, while its client's timeout runs (KIP-219).
// It admits the bytes whatever the account owes, and returns the whole debt as the pause. It refuses only
// a connection that comes back too early.
//
// Such a client ignores throttle times, or had sent the request already. Beyond MaxPause it is muted no
// longer than Kafka would mute it, because it would time out and send its records again.
func (m *Meter) Overdraw(now env.Time, l Limit, lane Lane, bytes uint32) (pause env.Time, admitted bool) {
	a := m.account(now, l)
	if last := m.mutes[lane.Connection]; last.account == a && now < last.until {
		return m.count(l, 0, last.until-now), false
	}
	cost := l.cost(bytes)
	recent := a.samples.add(now, cost)
	a.paidAt = min(charged(a.paidAt, now, cost), now+recent+maxOldDebt, now+maxAhead)
	pause = max(a.paidAt-now, 0)
	m.mutes[lane.Connection] = mute{a, now + min(pause, max(recent-kafkaCredit, MaxPause))}
	m.count(l, bytes, pause)
	return pause, true
}

// Disconnected forgets a connection. Its account keeps the debt.
func (m *Meter) Disconnected(connection env.Endpoint) { delete(m.mutes, connection) }

// VisitMuted calls visit with each connection whose last pause the meter remembers.
func (m *Meter) VisitMuted(visit func(connection env.Endpoint)) {
	for _, connection := range slices.Sorted(maps.Keys(m.mutes)) {
		visit(connection)
	}
}

// samples has the costs of an account's overdrafts in each of the latest seconds.
type samples [kafkaSamples]struct{ second, cost env.Time }

// add adds a cost, and returns the sum of all samples.
func (s *samples) add(now, cost env.Time) (sum env.Time) {
	second := now / env.Second
	latest := &s[uint64(second)%kafkaSamples]
	if latest.second != second {
		latest.second, latest.cost = second, 0
	}
	latest.cost = min(latest.cost+cost, maxAhead)
	for _, one := range s {
		if second-one.second < kafkaSamples {
			sum += one.cost
		}
	}
	return sum
}
