package quota

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

func producing(e Entity, rate int64) []*api.Quota {
	q := e.Message()
	q.ProducerByteRate = &rate
	return []*api.Quota{q}
}

var each = Name{Default: true}

func limitOf(id string, rate int64) Limit {
	return Table{}.With(producing(Entity{ClientID: each}, rate)).Find(Client{"u", id}, Produce)
}

func TestPrecedence(t *testing.T) {
	u, c, none := Name{Text: "u"}, Name{Text: "c"}, Name{}
	var table Table
	for i, step := range slices.Backward([]struct {
		entity Entity
		holder Client
	}{
		{Entity{u, c}, Client{"u", "c"}}, {Entity{u, each}, Client{"u", "c"}}, {Entity{u, none}, Client{"u", ""}},
		{Entity{each, c}, Client{"u", "c"}}, {Entity{each, each}, Client{"u", "c"}}, {Entity{each, none}, Client{"u", ""}},
		{Entity{none, c}, Client{"", "c"}}, {Entity{none, each}, Client{"", "c"}},
	}) {
		table = table.With(producing(step.entity, int64(i+1)))
		if got := table.Find(Client{"u", "c"}, Produce); got != (Limit{Rule{step.entity, Produce}, int64(i + 1), step.holder}) {
			t.Errorf("with a quota of %v, the limit is %+v", step.entity, got)
		}
	}
	if got := table.Find(Client{User: "u"}, Produce); got.Rate != 2 || table.Find(Client{"u", "c"}, Fetch).Rate != 0 {
		t.Errorf("a client without an id gets %+v, or fetches are limited", got)
	}
}

func TestBadQuotas(t *testing.T) {
	for _, q := range []*api.Quota{
		nil, {User: "u", DefaultUser: true}, {ClientId: "\xff"}, {User: strings.Repeat("u", MaxNameBytes+1)}, {User: "u", ConsumerByteRate: new(int64(-1))},
	} {
		if Check(q) == nil {
			t.Errorf("%v is accepted", q)
		}
	}
}

// Four lanes send as much as they can for 20 s.
func TestLanesShareTheRate(t *testing.T) {
	const rate, seconds, bytes = 100_000, 20, 10_000
	for name, c := range map[string]struct {
		wait       func(lane int, pause env.Time) env.Time
		reconnects bool
	}{
		"obeying":      {wait: func(_ int, pause env.Time) env.Time { return pause }},
		"one spinning": {wait: func(lane int, pause env.Time) env.Time { return pause * env.Time(min(lane, 1)) }},
		"backing off":  {wait: func(int, env.Time) env.Time { return 250 * env.Millisecond }},
		"reconnecting": {func(int, env.Time) env.Time { return 0 }, true},
	} {
		m, l, got, next, sum := NewMeter(), limitOf("c", rate), [4]int{}, [4]env.Time{}, 0
		for now := env.Time(0); now < seconds*env.Second; now += env.Millisecond {
			for i := range got {
				lane := Lane{Group: api.GroupID(i)}
				if c.reconnects {
					lane.Connection = env.Endpoint(fmt.Sprint(now))
				}
				if now < next[i] {
					continue
				}
				if pause, ok := m.Admit(now, l, lane, bytes); ok {
					got[i], sum = got[i]+bytes, sum+bytes
				} else {
					next[i] = now + c.wait(i, pause)
				}
			}
		}
		if sum < rate*seconds*95/100 || sum > rate*seconds+rate/2+bytes || !c.reconnects && slices.Min(got[:]) < sum/6 || len(m.turns) > maxTurns {
			t.Errorf("%s: the lanes get %v, with %d turns", name, got, len(m.turns))
		}
	}
}

func TestHigherRateShortensTheDebt(t *testing.T) {
	m := NewMeter()
	m.Admit(0, limitOf("c", 1000), Lane{}, 100_500)
	if pause, ok := m.Admit(0, limitOf("c", 100_000), Lane{}, 1); ok || pause != env.Second {
		t.Errorf("the pause is %d", pause)
	}
}

func TestAccountsAreBounded(t *testing.T) {
	m := NewMeter()
	for i := range maxAccounts + 10 {
		if _, ok := m.Admit(0, limitOf(fmt.Sprint(i), 1), Lane{}, 1); ok != (i <= maxAccounts) {
			t.Fatalf("client %d is admitted: %t", i, ok)
		}
	}
	if m.Sweep(3*MaxPause, Table{}.With(producing(Entity{ClientID: each}, 1))); len(m.accounts)+len(m.turns) > 0 || len(m.usage) != 1 {
		t.Errorf("%d accounts, %d turns and %d counts are left", len(m.accounts), len(m.turns), len(m.usage))
	}
}
