package simtest

import (
	"cmp"
	"context"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// Cluster is a simulated cluster and the processes around it, in one run of a seed. Any goroutine of the
// run may call its methods. Once the run has failed, a method that waits or acts on the cluster ends the
// calling goroutine, as FailNow does.
type Cluster struct {
	run *run
	// self is the body's machine.
	self *instance
	// helpers is the set of the functions that have called Helper, by name.
	helpers sync.Map
}

var processName = regexp.MustCompile(`^[\pL\pN][\pL\pN ._-]{0,63}$`)

const maxProcesses = 1_000

// Go starts a process: it calls main on a new goroutine, with a client on a machine of its own. The name
// has up to 64 letters, digits, spaces, dots, dashes and underscores. A run can have 1,000 names.
//
// A fault may kill the process. Go cannot kill a goroutine, so the machine is cut off for good, ctx ends
// and the client is closed. main must then return; its result, log lines and panics are ignored. A restart
// calls main again with a new client. So main's variables are the process's memory, and what it shares
// with the body is its database. That database should refuse a write whose context has ended.
//
// If main returns nil, the process is done, and its name is free again. If main returns an error, the
// process restarts after a second, as under a supervisor. But the error fails the run if no fault has
// struck yet, or if the process started after the cluster had recovered in Settle.
//
// A panic in main fails the run. A panic on another goroutine ends the test binary, as always in Go.
func (c *Cluster) Go(name string, main func(context.Context, *client.Client) error) {
	c.launch(name, false, main)
}

func (c *Cluster) launch(name string, helper bool, main func(context.Context, *client.Client) error) {
	c.do(func(r *run) {
		switch former := r.find(name); {
		case !processName.MatchString(name):
			r.Fail(misuse, "Go(%q): a name has 1 to 64 letters, digits, spaces, dots, dashes and underscores, and begins with a letter or digit", name)
		case name == bodyName || name == "admin" || recording.IsNode(name):
			r.Fail(misuse, "Go(%q): the simulator uses the names test, admin, n1, n2 and so on; choose another", name)
		case former != nil && !isClosed(former.done):
			r.Fail(misuse, "Go(%q): a process of this name has not ended; choose another name, or Stop it first", name)
		case former == nil && len(r.processes) > maxProcesses:
			r.Fail(misuse, "Go(%q): at most %d processes are possible", name, maxProcesses)
		default:
			p := r.addProcess(name, main)
			p.helper = helper
			p.start()
		}
	})
}

// Wait waits until the named processes are done. Without names, it waits for all that have been started.
func (c *Cluster) Wait(names ...string) {
	if len(names) == 0 {
		c.do(func(r *run) { names = slices.Clone(r.Program.Hosts[1:]) })
	}
	for _, name := range names {
		var p *process
		c.do(func(r *run) { p = r.mustFind(name) })
		await(c, p.done)
	}
}

// Stop ends a process gracefully: its context ends, but its client works until it returns. Stop waits for
// that. The run fails if it takes two minutes.
func (c *Cluster) Stop(name string) { c.stop([]string{name}) }

// stop stops processes side by side.
func (c *Cluster) stop(names []string) {
	c.do(func(r *run) {
		for _, name := range names {
			if p := r.mustFind(name); p != nil {
				p.stop()
			}
		}
	})
	c.Wait(names...)
}

// Sleep lets the cluster's time pass. With Config.RealTime that takes longer than d on a starved machine.
func (c *Cluster) Sleep(d time.Duration) {
	if r := c.run; r.config.RealTime {
		passed := make(chan struct{})
		r.scheduler.post(func() { r.World.Agenda.After(env.Time(min(d, 2*maxTime)), func() { close(passed) }) })
		await(c, passed)
		return
	}
	await(c, time.After(d))
	c.do(func(*run) {}) // the goroutines that wake at the same instant go first
}

// pollEvery is the interval at which Await and Settle look.
const pollEvery = 100 * time.Millisecond

// Await waits until cond returns true, and calls it every 100 ms. If that takes longer than the limit,
// Await fails the run with a message that includes what.
func (c *Cluster) Await(what string, limit time.Duration, cond func() bool) {
	began := c.run.scheduler.now()
	left := func() time.Duration { return limit - time.Duration(c.run.scheduler.now()-began) }
	for ; !cond(); c.Sleep(min(pollEvery, left())) {
		if left() <= 0 {
			c.Fatalf("still waiting after %v: %s", limit, what)
		}
	}
}

// Inject starts a fault, and does not wait for its end. f.At counts from now. Shrinking never removes
// such a fault.
func (c *Cluster) Inject(f Fault) {
	c.do(func(r *run) {
		switch err := f.check(r.config.Nodes); {
		case err != nil:
			r.Fail(misuse, "%v", err)
		case r.Healed():
			r.Fail(misuse, "%v after Settle, which ends the faults for good; between faults use Sleep or Await", f.Kind)
		case r.referenceFor == 0:
			r.faults.scripted = true
			r.faults.schedule(f)
		}
	})
	c.Sleep(0) // a fault that is due strikes
}

// Isolate cuts a node off from the other nodes for a time. It is short for Inject.
func (c *Cluster) Isolate(node string, d time.Duration) {
	c.Inject(Fault{Kind: Isolate, Target: node, For: d})
}

// Crash cuts a node's power, and restarts it after a time. It is short for Inject.
func (c *Cluster) Crash(node string, d time.Duration) {
	c.Inject(Fault{Kind: Crash, Target: node, For: d})
}

// Kill kills a process, and restarts it after a time. It is short for Inject.
func (c *Cluster) Kill(process string, d time.Duration) {
	c.Inject(Fault{Kind: Kill, Target: process, For: d})
}

// Leader returns the node that was last elected to lead a partition, such as "n2". For a new partition it
// waits for the first election.
func (c *Cluster) Leader(topic string, partition int32) (node string) {
	for ; ; c.Sleep(pollEvery) {
		if c.do(func(r *run) { node = r.leader(plan.Target{Topic: topic, Partition: partition}) }); node != "" {
			return node
		}
	}
}

// Client returns the body's own client. The faults of processes do not hit it; those of nodes do.
func (c *Cluster) Client() *client.Client { return c.self.client }

// Context returns the body's context, which ends with the run.
func (c *Cluster) Context() context.Context { return c.self.ctx }

// Records reads all records of a topic, and returns them by partition and offset. It fails the run if the
// topic cannot be read, so call it after Settle.
func (c *Cluster) Records(topic string) (records []client.GroupRecord) {
	for record, err := range c.Client().Read(c.Context(), topic, client.ReadOptions{UntilEnd: true}) {
		if err != nil {
			c.Fatalf("%v", err)
		}
		records = append(records, record)
	}
	slices.SortStableFunc(records, func(a, b client.GroupRecord) int { return cmp.Compare(a.Partition, b.Partition) })
	return records
}

// Decode lets rules and stories see each key and value as decode returns it, such as Avro as JSON. Call it
// before anything is written. decode must return other data unchanged, also nil, and must not block or
// modify its argument. Its calls come one at a time. If a Confluent serializer has moved the schema's id into a
// header, decode gets that header followed by the data.
func (c *Cluster) Decode(decode func([]byte) []byte) {
	c.do(func(r *run) { r.judge.Decode = decode })
}

// Seed returns the seed of the run. Derive the program's random numbers from it.
func (c *Cluster) Seed() uint64 {
	c.run.askedSeed.Store(true)
	return cmp.Or(c.run.referenceFor, c.run.Plan.Seed)
}

// Addresses returns the addresses of the nodes in the simulated network, such as "n1:9092".
func (c *Cluster) Addresses() []string { return c.run.addresses() }

// do runs f on the world's goroutine, and waits for it. If the run has failed by then, do does not return.
func (c *Cluster) do(f func(*run)) {
	done := make(chan struct{})
	c.self.unlessDown(func() {
		if f(c.run); !c.run.Over() {
			close(done)
			c.self.Yield()
		}
	})
	await(c, done)
}

// holds evaluates a condition on the world's goroutine.
func (c *Cluster) holds(cond func(*run) bool) (holds bool) {
	c.do(func(r *run) { holds = cond(r) })
	return holds
}

// await receives from a channel. If the run ends first, await ends the goroutine.
func await[E any](c *Cluster, event <-chan E) {
	select {
	case <-event:
	case <-c.run.scheduler.over:
		runtime.Goexit()
	}
}
