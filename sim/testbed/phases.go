package testbed

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/eventqueue"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Phases are the phases of a run: the cluster is founded, then faults happen, then everything
// heals. The times of plan and history count from the end of the first phase.
type Phases struct {
	agenda  *eventqueue.Agenda
	readyAt env.Time
	ready   bool
	healed  bool
}

// BeginFaults marks the cluster as ready, and begins the phase in which faults happen.
func (p *Phases) BeginFaults() { p.readyAt, p.ready = p.agenda.Now(), true }

// EndFaults ends the phase in which faults happen.
func (p *Phases) EndFaults() { p.healed = true }

// Ready reports whether the cluster was founded.
func (p *Phases) Ready() bool { return p.ready }

// Healed reports whether the faults are over.
func (p *Phases) Healed() bool { return p.healed }

// ReadyAt is the virtual time at which the cluster was ready, 0 before.
func (p *Phases) ReadyAt() env.Time { return p.readyAt }

// Now is the time since the cluster was ready, as used in histories.
func (p *Phases) Now() histories.Time {
	return histories.Time(max(p.agenda.Now()-p.readyAt, 0))
}

// At converts a time of the plan to the simulation's virtual time.
func (p *Phases) At(t plan.Milliseconds) env.Time { return p.readyAt + env.Time(t)*env.Millisecond }

// BeforeHeal calls a function after a delay, unless the fault phase is over by then.
func (p *Phases) BeforeHeal(delay env.Time, do func()) {
	p.agenda.After(delay, func() {
		if !p.healed {
			do()
		}
	})
}

// After calls a function when the fraction part/whole of a fault's length has passed, unless the
// fault phase is over by then.
func (p *Phases) After(f *plan.Fault, part, whole int64, do func()) {
	p.BeforeHeal(env.Time(f.Length)*env.Millisecond*env.Time(part)/env.Time(whole), do)
}
