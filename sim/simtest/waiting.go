package simtest

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
)

// watch is what a run keeps in order to explain itself.
type watch struct {
	// waiting is the only field that any goroutine may use.
	waiting atomic.Pointer[wait]
	// unfinished is the work that Settle has last found undone, or "".
	unfinished  string
	attendances []attendance
	gone        []appjudge.Finding
	// restingAt is when Settle first found the program at rest, if that is after busyAt.
	restingAt env.Time
	circumstances
	exits []appjudge.Exit
}

type wait struct {
	what  string
	since time.Time
}

// Waiting says what a run in real time waits for, such as "worker-1 to fetch orders", and since when. It returns
// "" when the run has ended, and in virtual time. Any goroutine may call it.
func (c *Cluster) Waiting() (what string, since time.Time) {
	if w := c.run.watch.waiting.Load(); w != nil && !isClosed(c.run.scheduler.over) {
		return w.what, w.since
	}
	return "", time.Time{}
}

// update is called at each patrol.
func (w *watch) update(r *run) {
	w.noteMembers(r)
	w.noteCircumstances(r)
	if !r.config.RealTime {
		return
	}
	if what, former := r.awaited(), w.waiting.Load(); former == nil || former.what != what {
		w.waiting.Store(&wait{what, time.Now()})
	}
}

// awaited says what keeps the run from going on.
func (r *run) awaited() string {
	j := &r.faults
	for _, in := range r.running() {
		if what := j.awaitedOf(in); what != "" {
			return in.process.name + " to " + what
		}
	}
	switch {
	case !slices.ContainsFunc(r.processes[1:], func(p *process) bool { return !p.stopping && !p.helper }):
		return "the test's own commands"
	case j.workAt != 0 && !r.Healed():
		return "its faults to strike and end"
	case j.awaitsTimeout():
		return "the timeouts of a dead process"
	case j.rebalancing:
		return "a rebalance to end"
	case j.workAt == 0 && len(j.feeds) == 0 && j.awaitsRules():
		return "the first record in a topic of the rules"
	case j.workAt == 0:
		return "a reader of each input partition"
	case r.since(r.busyAt) < r.config.timing().quiet:
		return "the program to come to rest"
	}
	return cmp.Or(r.watch.unfinished, "the quiet time to pass")
}

func (j *injector) awaitedOf(in *instance) string {
	switch {
	case in.process.stopping || in.deployed:
		return "exit"
	case j.workAt == 0 && in.connectedAt == 0:
		return "connect"
	case j.workAt == 0 && !in.working && !j.isMember(in):
		return "fetch or produce"
	case !j.run.Healed():
		return ""
	case j.isReturning(in.process):
		return "get back to work"
	}
	for _, t := range j.open {
		if j.run.transactors[t.Name] == in && j.run.since(j.run.busyAt) >= j.run.config.timing().quiet {
			return "end its transaction"
		}
	}
	return ""
}
