package simtest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Faults between the processes and Config.Services. A call is what a process sends to a service, and its answer
// is what comes back next. Each fault waits for one of the first six calls from Fault.At on, so that seeds hit
// each step of a transaction. Its target is a service or a process.
const (
	// SlowService: each call takes 200 ms longer.
	SlowService Kind = 1 << (57 + iota)
	// BreakService: each call is lost, and its connection is reset.
	BreakService
	// LoseServiceAnswer: a service answers a call, but the connection is reset first. It has no length.
	LoseServiceAnswer
	// KillBeforeCall: a process is killed as it sends a call, and the call is lost.
	KillBeforeCall
	// KillAfterCall: a process is killed when a service has answered, before it gets the answer.
	KillAfterCall
	// KillDuringCall: the calls of a process hang until it commits offsets, for at most 6 s. Then it is
	// killed, and they are lost. It waits for a stable group.
	KillDuringCall
	// HangService: each call waits until the fault ends, and reaches the service then, even if its caller
	// has timed out meanwhile.
	HangService
)

// ServiceFaults is a set of kinds that seeds draw only if there are Config.Services.
const ServiceFaults = SlowService | BreakService | LoseServiceAnswer | KillBeforeCall | KillAfterCall | KillDuringCall |
	HangService

const callDelay = 200 * env.Millisecond

// drawServiceFaults draws faults in addition to the others, so that naming a service changes none of those.
// The kinds take turns, two in each seed.
func (c *Config) drawServiceFaults(seed uint64) (faults []Fault) {
	// Only one call of a transaction is its commit, and another fault may cut a long wait short.
	times := map[Kind]int{LoseServiceAnswer: 3, KillAfterCall: 3, KillDuringCall: 2}
	turns := []Kind{KillDuringCall, SlowService, LoseServiceAnswer, KillBeforeCall, BreakService, KillAfterCall}
	if c.Faults&ServiceFaults == HangService {
		turns = []Kind{HangService} // beside other kinds, only drawLast draws it
	}
	if turns = slices.DeleteFunc(turns, func(k Kind) bool { return c.Faults&k == 0 }); len(turns) == 0 || len(c.Services) == 0 {
		return nil
	}
	s := prng.New(seed).Split("services")
	for i := range uint64(2) {
		kind := turns[(2*(seed-1)+i)%uint64(len(turns))]
		for range max(times[kind], 1) {
			f := c.drawFault(s, kind)
			if f.Target = pick(s, c.Services).Name; kind == SlowService {
				f.For += c.FaultTime / 2 // other faults then find the program behind with its work
			}
			faults = append(faults, f)
		}
	}
	return faults
}

// serviceTraffic is the injector's view of the services.
type serviceTraffic struct {
	// called has the names of the services that have had a call.
	called []string
	// troubles has the faults that last.
	troubles []*trouble
	// broken has the routes on which no answer has arrived since a connection was reset.
	broken []route
}

// route is the way from an instance to a service.
type route struct {
	in      *instance
	service string
}

// trouble is a fault that delays or breaks the calls to a service while it lasts.
type trouble struct {
	kind Kind
	// process names the process whose calls are hit. An empty name means all processes.
	process string
	service string
}

// connection implements tcpproxy.Gate. Only the world's goroutine may use its route.
type connection struct {
	x *executable
	route
}

func (x *executable) connect(service string) *connection {
	c := &connection{x, route{service: service}}
	x.run.scheduler.post(func() {
		if p := x.run.find(x.name); p != nil {
			c.in = p.latest
		}
	})
	return c
}

func (c *connection) Call() bool {
	return c.ask(func(j *injector, passes chan<- bool) {
		if !slices.Contains(j.called, c.service) {
			j.called = append(j.called, c.service)
		}
		j.reachedCall(c.route, beforeCall)
		j.admitCall(c.route, SlowService|KillDuringCall|HangService, passes)
	})
}

func (c *connection) Answer() bool {
	return c.ask(func(j *injector, passes chan<- bool) {
		hit := j.reachedCall(c.route, afterCall)
		if at := slices.Index(j.broken, c.route); at >= 0 && !hit {
			j.broken = slices.Delete(j.broken, at, at+1)
			j.run.judge.NoteCall(c.in.account, applog.Reconnected, c.service)
		}
		passes <- !hit
	})
}

func (c *connection) Unreachable(err error) {
	c.ask(func(_ *injector, done chan<- bool) {
		c.x.output.add(c.in, fmt.Sprintf("ERROR: the simulator cannot reach the service %s: %v", c.service, err))
		close(done)
	})
}

// ask waits for a decision of the world's goroutine. A connection that came before the process is refused.
func (c *connection) ask(decide func(*injector, chan<- bool)) bool {
	r, decision := c.x.run, make(chan bool, 1)
	r.scheduler.post(func() {
		if c.in == nil {
			close(decision)
			return
		}
		decide(&r.faults, decision)
	})
	select {
	case passes := <-decision:
		return passes
	case <-r.scheduler.over:
		return false
	}
}

// admitCall decides on a call, as soon as no trouble of the given kinds delays it.
func (j *injector) admitCall(to route, delaying Kind, passes chan<- bool) {
	has := func(set Kind) bool {
		return slices.ContainsFunc(j.troubles, func(t *trouble) bool {
			return t.kind&set != 0 && t.service == to.service && (t.process == "" || t.process == to.in.process.name)
		})
	}
	switch end := to.in.account.End; {
	case end != nil && end.Kind == applog.Killed:
		passes <- false
	case has(delaying):
		j.run.World.Agenda.After(callDelay, func() { j.admitCall(to, KillDuringCall|HangService, passes) })
	case has(BreakService):
		j.noteReset(to, applog.CallFailed)
		passes <- false
	default:
		passes <- true
	}
}

// noteReset leaves the failed retries of an outage out of the account.
func (j *injector) noteReset(to route, kind applog.Kind) {
	if !slices.Contains(j.broken, to) {
		j.broken = append(j.broken, to)
	} else if kind == applog.CallFailed {
		return
	}
	j.run.judge.NoteCall(to.in.account, kind, to.service)
}

// reachedCall strikes with a fault that has waited for a moment of a call, and reports whether there is one.
func (j *injector) reachedCall(to route, m moment) bool {
	const spread = 6
	// The calls of a process that is only starting are about no record.
	if in := to.in; in.down.Load() || in.marked || in.process.hasJoined && !in.working {
		return false
	}
	for i, a := range j.waiting {
		if kinds[a.Kind].moment != m || !slices.Contains([]string{"", to.service, to.in.process.name}, a.Target) {
			continue
		}
		// A member commits nothing in a rebalance, which the end of another fault may start.
		if a.Kind == KillDuringCall && (!j.isSteady() || j.unfinished > 0) {
			continue
		}
		// A program that writes in batches may not get to the chosen call in time.
		if j.waiting[i].calls++; a.calls >= j.random(a.Fault).Below(spread) || a.chance >= 2*busyTime {
			j.waiting = slices.Delete(j.waiting, i, i+1)
			j.strikeCall(a.Fault, to)
			return true
		}
	}
	return false
}

func (j *injector) strikeCall(f Fault, to route) {
	r, p, in := j.run, j.planned(f), to.in
	p.Kind = plan.Kind(strings.Replace(string(p.Kind), "{}", to.service, 1))
	if f.Kind&(LoseServiceAnswer|KillDuringCall) != 0 {
		p.Length = 0 // it has none, or none that is known yet
	}
	t := &trouble{f.Kind, in.process.name, to.service}
	if f.Kind&(SlowService|BreakService|HangService) != 0 && f.Target != t.process {
		t.process = ""
	}
	target := cmp.Or(t.process, t.service)
	j.note(f.Kind, p)
	r.LogFault(p, target, histories.Begin)
	switch f.Kind {
	case LoseServiceAnswer:
		r.LogFault(p, target, histories.End)
		j.noteReset(to, applog.AnswerLost)
	case SlowService, BreakService, HangService:
		j.keepLoad(f)
		j.last(f, p, target, effect{undo: j.addTrouble(t)})
	case KillDuringCall:
		j.last(Fault{For: time.Millisecond}, p, target, effect{steps: []step{j.killAtCommit(f, in)}, undo: j.addTrouble(t)})
	default:
		j.last(f, p, target, j.apply(Kill, in))
	}
}

func (j *injector) addTrouble(t *trouble) (remove func()) {
	j.troubles = append(j.troubles, t)
	return func() { j.troubles = slices.DeleteFunc(j.troubles, func(other *trouble) bool { return other == t }) }
}

// killAtCommit waits for a commit that a client's timer sends while the program hangs in a call.
func (j *injector) killAtCommit(f Fault, in *instance) step {
	begun := j.run.worldTime()
	return step{
		limit: autoCommitEvery + env.Second,
		until: func() bool { return in.down.Load() || in.committedAt > begun && in.wroteAt > in.committedAt },
		then:  func() { j.strikeProcess(Fault{Kind: Kill, At: f.At, For: f.For}, in) },
	}
}
