package simtest

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/simtest/internal/memconn"
	"github.com/reprise-mq/reprise/sim/world"
)

// process is a program on a machine of its own. Only the world's goroutine may use it.
type process struct {
	run  *run
	name string
	host *world.Host
	main func(context.Context, *client.Client) error
	// helper: see Command.Helper.
	helper bool
	// current is nil while the process is down, and latest is not.
	current, latest *instance
	// hasWorked: an instance has fetched or produced. hasJoined: one has been a member of a group.
	hasWorked, hasJoined bool
	// transacts: an instance has taken a transactional id.
	transacts bool
	// fewAcks: an instance has produced without acks=all while a fault waited for a produce.
	fewAcks bool
	// inputs has the topics that its instances have fetched.
	inputs map[string]bool
	// outputs has the topics to which its instances have produced, sorted by name.
	outputs []string
	// hitAt is when the process last went down, restarted or resumed, or 0.
	hitAt env.Time
	// stopping: the process does not start again.
	stopping bool
	// done is closed when the process has ended for good.
	done chan struct{}
}

// instance is a process from one start until it is killed or returns.
type instance struct {
	run     *run
	process *process
	host    *world.Host
	client  *client.Client
	dialer  *memconn.Dialer
	ctx     context.Context
	cancel  context.CancelFunc
	// down is set before ctx ends by a kill, and dead is closed after that.
	down atomic.Bool
	dead chan struct{}
	// dials: the program has asked for the dialer.
	dials atomic.Bool
	// calm: the instance began after the cluster had recovered from its last fault.
	calm bool
	// pauses counts the Pause faults that last.
	pauses int
	// freeze, if not nil, stops or continues the instance's process of the operating system.
	freeze func(frozen bool)
	// destroy, if not nil, kills that process.
	destroy func()
	// prober is nil unless that process has a liveness probe.
	prober *prober
	// startedAt is when the instance began.
	startedAt env.Time
	// silentAt is when the instance died or was paused, and 0 while it runs.
	silentAt env.Time
	// marked: a fault has found its moment, and is about to strike. deployed: a Deploy has asked it to stop.
	marked, deployed bool
	// delays has the moments at which its requests are held back.
	delays moment
	gate   gate
	proxy  proxy
	activity
	// lastSent has when it last sent each kind of request.
	lastSent []appjudge.Request
	// account stands for the instance in the judge's account.
	account *applog.Instance
}

const (
	// restartDelay is the time after which a process that has returned an error starts again.
	restartDelay = env.Second
	// stopTime is how long a goroutine may take to return after its context has ended.
	stopTime = 2 * time.Minute
)

type instanceKey struct{}

// instanceOf returns the instance to which a context belongs, or nil.
func instanceOf(ctx context.Context) *instance {
	in, _ := ctx.Value(instanceKey{}).(*instance)
	return in
}

// boot starts the machine and a new client. It returns nil if that fails the run.
func (p *process) boot() *instance {
	in := &instance{run: p.run, process: p, host: p.host, dead: make(chan struct{}), calm: p.run.Healed() && p.run.Recovered()}
	in.account = p.run.judge.started(p.name)
	in.startedAt = p.run.worldTime()
	in.ctx, in.cancel = context.WithCancel(context.WithValue(context.Background(), instanceKey{}, in))
	in.dialer = memconn.NewDialer(p.host, connOwner{in, p.run.scheduler.newRank()})
	in.activity, p.latest, p.run.faults.startingAt = newActivity(), in, p.run.worldTime()
	p.host.Start(func(at world.Place) env.Process {
		in.gate = gate{Network: at.Network, in: in}
		at.Network = &in.gate
		in.proxy = proxy{Process: in.startClient(at), waiting: map[uint64]proxied{}}
		return &in.proxy
	})
	if in.client == nil {
		return nil
	}
	p.current = in
	return in
}

func (p *process) start() {
	if in := p.boot(); in != nil {
		in.spawn(func() error { return p.main(in.ctx, in.client) }, in.exited)
	}
}

func (p *process) restart() {
	if !p.stopping && p.current == nil {
		p.hitAt = p.run.worldTime()
		p.run.LogEvent(p.name, "starts again")
		p.start()
	}
}

// stop asks the process to return.
func (p *process) stop() {
	if p.stopping {
		return
	}
	p.stopping = true
	if p.current == nil {
		close(p.done)
		return
	}
	p.run.judge.Note(p.current.account, applog.Stopping)
	p.current.cancel()
	p.run.scheduler.yield()
	p.awaitStop()
}

func (p *process) awaitStop() {
	p.run.World.Agenda.After(env.Time(stopTime), func() {
		switch {
		case p.current == nil:
		case p.host.Paused():
			p.current.kill()
		default:
			stack := p.run.stacksOf(func(in *instance) bool { return in == p.current })
			p.run.Fail(ignoredContext, "process %s has not returned %v after its context ended\n\n%s", p.name, stopTime, stack)
		}
	})
}

// spawn runs f on a new goroutine. Then it calls ended on the world's goroutine, unless the instance has
// been killed.
func (in *instance) spawn(f func() error, ended func(error)) {
	r := in.run
	go func() {
		id := currentGoroutine()
		r.scheduler.post(func() { r.owners[id] = in })
		end := func() { r.Fail(outerFailure, "%s has ended its goroutine, as t.Fatal and t.Skip do", in.process.name) }
		defer func() {
			if what := recover(); what != nil {
				message := fmt.Sprintf("%s panicked: %v\n\n%s", in.process.name, what, programFrames(string(debug.Stack())))
				end = func() {
					r.panicked = what
					r.Fail(programPanic, "%s", message)
				}
			}
			in.unlessDown(end)
		}()
		err := f()
		end = func() { ended(err) }
	}()
	r.scheduler.yield()
}

// unlessDown posts f, which runs even while the instance is paused.
func (in *instance) unlessDown(f func()) bool {
	if in.down.Load() {
		return false
	}
	in.run.scheduler.post(func() {
		if !in.down.Load() {
			f()
		}
	})
	return true
}

// exited is called when the process's function has returned.
func (in *instance) exited(err error) {
	r, p := in.run, in.process
	r.judge.exited(in.account, err)
	switch {
	case in.deployed && !p.stopping:
		r.LogEvent(p.name, "has stopped")
		if in.prober != nil && in.prober.restarts {
			r.World.Agenda.After(restartDelay, p.restart)
		}
	case err == nil || p.stopping || p.helper:
		r.LogEvent(p.name, "has finished")
		p.stopping = true
	case in.calm || len(r.faults.struck) == 0:
		r.Fail(processError, "process %s returned an error: %v", p.name, err)
	default:
		r.LogEventAs(recording.Warned, p.name, "exits with an error: %s", oneLine(err.Error()))
		r.watch.noteExit(in, err)
		r.World.Agenda.After(restartDelay, p.restart)
	}
	in.kill()
}

// crash is kill by a fault. It has no effect on an instance that is down.
func (in *instance) crash() {
	if !in.down.Load() {
		in.run.mayLeak = in.run.mayLeak || in.dials.Load()
		in.kill()
	}
}

// kill cuts the instance off for good, and then asks its goroutines to return. The context ends before
// any call fails, so a program that sees such an error also sees that its context has ended.
func (in *instance) kill() {
	in.run.judge.Note(in.account, applog.Killed)
	in.host.Kill()
	in.down.Store(true)
	if in.destroy != nil {
		in.destroy()
	}
	in.process.current = nil
	in.silentAt, in.process.hitAt = in.run.worldTime(), in.run.worldTime()
	in.cancel()
	in.Yield()
	close(in.dead)
	in.dialer.Kill()
	in.Yield()
	go in.client.Close(in.ctx)
	in.Yield()
	if in.process.stopping {
		close(in.process.done)
		in.Yield()
	}
}

// pause holds the instance's events back until resume is called. Pauses may overlap.
func (in *instance) pause() (resume func()) {
	if in.pauses++; in.pauses == 1 {
		in.silentAt = in.run.worldTime()
	}
	in.host.Pause()
	if in.freeze != nil {
		in.freeze(true)
	}
	return func() {
		if in.pauses--; in.pauses == 0 && !in.down.Load() {
			in.silentAt, in.process.hitAt = 0, in.run.worldTime()
			in.host.Resume()
			if in.freeze != nil {
				in.freeze(false)
			}
		}
	}
}

// Post makes f an event of the instance's machine. It never blocks. It returns false if the instance is
// down, and f is dropped if that happens before its turn.
func (in *instance) Post(f func()) bool {
	return in.unlessDown(func() { in.host.Do(func(env.Process) { f() }) })
}

// Do is Post, but waits for f. It reports whether f has run.
func (in *instance) Do(f func()) bool {
	done := make(chan struct{})
	in.Post(func() {
		f()
		close(done)
		in.Yield()
	})
	select {
	case <-done:
		return true
	case <-in.dead:
		return false
	}
}

// Yield implements hosted.Scheduler.
func (in *instance) Yield() { in.run.scheduler.yield() }
