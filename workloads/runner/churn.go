package runner

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// DrawTime draws a time from 0 to most. Each power of two, from a thousandth of most on, is about
// equally likely, so short times come as often as long ones.
func DrawTime(random *prng.Stream, most env.Time) env.Time {
	const halvings = 10
	return env.Time(random.Below(1 + int64(most)>>random.Below(halvings)))
}

// Bounds of the times for which a member with MemberConfig.Churn stays in its group, and stays away.
const (
	maxStay = 60 * env.Second
	maxAway = 8 * env.Second
)

// leaveLater makes a member with MemberConfig.Churn close its present consumer at some time. A member
// that is processing records then finishes them first. A poll that waits is cut short.
func (m *Member) leaveLater() {
	if m.config.Churn == nil {
		return
	}
	consumer, stay := m.consumer, DrawTime(m.config.Churn, maxStay)
	if stay >= m.timeLeft() {
		return
	}
	m.client.After(stay, func() {
		if m.consumer != consumer || m.closing {
			return
		}
		if !m.polling {
			m.markProcessed()
			m.consumer.Done()
		}
		m.closeConsumer("it leaves the group for a while")
	})
}

// rejoin starts a new consumer after the last one was closed.
func (m *Member) rejoin() {
	if m.config.Churn == nil {
		m.Start(m.client)
		return
	}
	life := m.life
	m.client.After(min(DrawTime(m.config.Churn, maxAway), m.timeLeft()), func() {
		if m.life == life {
			m.Start(m.client)
		}
	})
}

// timeLeft is the time until MemberConfig.Until. It is negative afterwards.
func (m *Member) timeLeft() env.Time { return env.Time(m.config.Until - m.config.Log.Now()) }
