package testbed

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

// Each backlog would be done after 100 s, and the time for recovery is 10 s.
func TestAwaitGoesOnOnlyWithProgress(t *testing.T) {
	for _, c := range []struct {
		name     string
		position func(second int64) int64
		ends     int64
		late     int64
	}{
		{"steady", func(s int64) int64 { return s }, 100, 90_000},
		{"with pauses just below the limit", func(s int64) int64 { return s / 9 }, 100, 90_000},
		{"with a pause just above it", func(s int64) int64 { return s / 11 }, 10, 0},
		{"stops halfway", func(s int64) int64 { return min(s, 50) }, 60, 0},
		{"starts over", func(s int64) int64 { return s % 5 }, 14, 0},
		{"grows", func(s int64) int64 { return -s }, 10, 0},
	} {
		p := &plan.Plan{Liveness: 10_000}
		w := world.New(1, p.Config.Network, tracehash.New(nil), world.Unwatched{})
		for s := range env.Time(200) {
			w.Agenda.At(s*env.Second, func() {})
		}
		second := func() int64 { return int64(w.Agenda.Now() / env.Second) }
		r := New(p, w, oracle.New(nil))
		r.Measure = func() Positions { return Positions{{What: "work"}: c.position(second())} }
		done := r.Await(func() bool { return second() >= 100 })
		if done != (c.late > 0) || second() != c.ends || r.Counts.LateMillis != c.late {
			t.Errorf("%s: done is %t after %d s, %d ms late; want %d s and %d ms", c.name, done, second(), r.Counts.LateMillis, c.ends, c.late)
		}
	}
}

// Each second has 100,000 events, and the time for recovery never runs out.
func TestOnlyProgressAllowsMoreEvents(t *testing.T) {
	for _, c := range []struct {
		name                        string
		progressUntil, doneAt, ends int64
	}{
		{"steady", 35, 35, 35},
		{"stops", 4, 35, 34},
		{"has no end", 200, 200, 150},
	} {
		p := &plan.Plan{Liveness: 1000_000}
		w := world.New(1, p.Config.Network, tracehash.New(nil), world.Unwatched{})
		var repeat func()
		repeat = func() { w.Agenda.After(10*env.Microsecond, repeat) }
		repeat()
		second := func() int64 { return int64(w.Agenda.Now() / env.Second) }
		r := New(p, w, oracle.New(nil))
		r.Measure = func() Positions { return Positions{{What: "work"}: min(second(), c.progressUntil)} }
		done := r.Await(func() bool { return second() >= c.doneAt })
		if v := r.Violation(); done != (c.ends == c.doneAt) || done != (v == nil) || second() != c.ends {
			t.Errorf("%s: done is %t after %d s, with the violation %v; want %d s", c.name, done, second(), v, c.ends)
		}
	}
}

// The recovery never comes, and the run waits 2,000 s for it.
func TestUnrestrictedRunMayWaitInVain(t *testing.T) {
	for _, c := range []struct {
		name                  string
		pause                 env.Time
		unrestricted, endless bool
	}{
		{"clients retry with pauses", 125 * env.Microsecond, true, false},
		{"the same in a run that must recover", 125 * env.Microsecond, false, true},
		{"the pauses are a little shorter", 80 * env.Microsecond, true, true},
		{"a retry has no pause", 50 * env.Microsecond, true, true},
		{"time stands still", 0, true, true},
	} {
		p := &plan.Plan{Liveness: 2_000_000, Unrestricted: c.unrestricted}
		w := world.New(1, p.Config.Network, tracehash.New(nil), world.Unwatched{})
		var repeat func()
		repeat = func() { w.Agenda.After(c.pause, repeat) }
		repeat()
		r := New(p, w, oracle.New(nil))
		r.Measure = func() Positions { return nil }
		r.Await(func() bool { return false })
		if v := r.Violation(); (v != nil) != c.endless {
			t.Errorf("%s: the violation is %v after %d events", c.name, v, w.Agenda.Taken())
		}
	}
}
