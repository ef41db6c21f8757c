package simtest

import (
	"context"
	"math"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/client/hosted"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/world"
)

// driver runs the core of an instance's client as a process of the world. It implements hosted.Driver
// and hosted.Scheduler.
type driver struct {
	// Process is the core, or closedCore.
	env.Process
	in      *instance
	clock   clock
	stopped atomic.Bool

	mu sync.Mutex
	// calls is the number of calls at the instant calledAt.
	calls    int
	calledAt env.Time
}

var newClient = hosted.NewClient.(func(client.Config, hosted.Host) (*client.Client, error))

// startClient makes the instance's client.
func (in *instance) startClient(at world.Place) env.Process {
	r, name := in.run, in.process.name
	d := &driver{Process: closedCore{}, in: in, clock: clock{at.Clock, at.Clock.Now() - r.World.Agenda.Now(), in}}
	var config client.Config
	if r.config.Client != nil && name != bodyName {
		r.config.Client(name, &config)
	}
	config.Bootstrap = r.addresses()
	var err error
	in.client, err = newClient(config, hosted.Host{Driver: d, Scheduler: d, Network: at.Network, Seed: uint64(at.Random.Below(math.MaxInt64))})
	if err != nil {
		r.Fail(misuse, "Config.Client for process %s: %v", name, err)
	}
	return d
}

func (d *driver) Clock() env.Clock    { return d.clock }
func (d *driver) Start(p env.Process) { d.Process = p }
func (d *driver) Yield()              { d.in.Yield() }

func (d *driver) Stop() {
	d.in.Do(func() {
		d.stopped.Store(true)
		d.Process = closedCore{}
	})
}

func (d *driver) Post(f func()) bool { return !d.stopped.Load() && d.in.Post(func() { d.call(f) }) }

func (d *driver) Do(f func()) bool {
	d.Called()
	called := false
	return d.in.Do(func() { called = d.call(f) }) && called
}

// call calls f, unless the client is closed.
func (d *driver) call(f func()) bool {
	if d.stopped.Load() {
		return false
	}
	f()
	return true
}

// PostWhenDone gives f its rank in advance, because a context cancels its children in random order.
func (d *driver) PostWhenDone(ctx context.Context, f func()) func() bool {
	s := &d.in.run.scheduler
	p := post{rank: s.newRank(), do: func() {
		if !d.in.down.Load() {
			d.in.host.Do(func(env.Process) { d.call(f) })
		}
	}}
	return context.AfterFunc(ctx, func() { s.add(p) })
}

// maxCallsAtOnce is more than the produces that a client accepts without blocking.
const maxCallsAtOnce = 100_000

// Called stops a goroutine that calls the client in a loop that never blocks.
func (d *driver) Called() {
	d.mu.Lock()
	if t := d.in.run.scheduler.now(); t != d.calledAt {
		d.calls, d.calledAt = 0, t
	}
	d.calls++
	spins := d.calls > maxCallsAtOnce
	d.mu.Unlock()
	if spins {
		r, stack := d.in.run, programFrames(string(debug.Stack()))
		r.scheduler.post(func() {
			r.Fail(ignoredContext, "%s keeps repeating a call that fails at once; it must return when its context has ended\n\n%s", d.in.process.name, stack)
		})
		select {}
	}
}

// clock is a machine's clock. Any goroutine may call Now, as the leases of subscriptions do.
type clock struct {
	env.Clock
	offset env.Time
	in     *instance
}

func (c clock) Now() env.Time {
	if c.in.down.Load() {
		return math.MaxInt64 // a kill ends every lease
	}
	return c.in.run.scheduler.now() + c.offset
}

// closedCore ignores the events of a closed client. A client has no events of a disk.
type closedCore struct{ env.Process }

func (closedCore) Wake()                              {}
func (closedCore) Receive(env.Endpoint, *api.Message) {}
func (closedCore) Lost(env.Endpoint)                  {}
func (closedCore) Flush()                             {}
