package clients

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/sim/internal/pipeline"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// Client is a machine with an application. After a crash, the same application continues in a new process.
type Client struct {
	plan.Client
	Host *world.Host

	clients *Clients
	app     application
	// started is when the current process began.
	started env.Time
	done    bool
}

// application is what a client runs.
type application interface {
	// Start starts a process on the client's host.
	Start()
	// Crashed is called when that process has ended, with its operations under way.
	Crashed()
	// Missing describes what an application that is not done waits for.
	Missing() testbed.Unmet
}

// Done reports whether the client has carried out its part of the workload.
func (c *Client) Done() bool { return c.done }

// SpeaksKafka reports whether the client uses Kafka's protocol.
func (c *Client) SpeaksKafka() bool {
	_, speaks := c.app.(*kafkaclient.Client)
	return speaks
}

// IsTimed reports whether the bound on a failover applies to an operation that the client has just begun.
func (c *Client) IsTimed(op histories.Process) bool {
	if app, ok := c.app.(*kafkaclient.Client); ok {
		return app.IsProbe(op)
	}
	return c.Kind == plan.WorkloadClient || c.Kind == plan.GroupMember
}

// Crash kills the client and its operations under way.
func (c *Client) Crash() {
	c.Host.Kill()
	c.app.Crashed()
}

// Restart starts a client that is down.
func (c *Client) Restart() {
	if !c.Host.Up() {
		c.start()
	}
}

func (c *Client) start() {
	c.started = c.clients.run.World.Agenda.Now()
	c.app.Start()
}

func (c *Client) finish() { c.done = true }

// startOwn starts a process with our own client, and calls a function in it.
func (c *Client) startOwn(attempt env.Time, begin func(*core.Client)) {
	c.clients.startCore(c.Host, attempt)
	c.Host.Do(func(p env.Process) { begin(p.(*core.Client)) })
}

func (c *Client) kafkaConfig() kafkaclient.Config {
	return kafkaclient.Config{Run: c.clients.run, Cluster: c.clients.cluster, Host: c.Host, Done: c.finish}
}

// worker carries out operations of the plan with our own client.
type worker struct {
	*Client
	runner *runner.Runner
	// scanner is that of the current process, or nil.
	scanner *scanner
	// givesUp: an operation has timed out long after the heal, so that fewer operations are no sign of progress.
	givesUp bool
}

func (c *Clients) newWorker(one *Client) application {
	p := c.run.Plan
	ops := slices.DeleteFunc(slices.Clone(p.Operations), func(op workloads.Op) bool { return op.Client != one.Index })
	if slices.Contains(p.Kafka.Clients, one.Index) {
		return kafkaclient.NewWorker(one.kafkaConfig(), ops)
	}
	w := &worker{Client: one}
	w.runner = runner.New(runner.Config{
		Log: w.watchTimeouts(c.logOf(one.Host)), Ops: ops, Window: p.Workload.Window(one.Index), There: c.exists, Timeout: c.timeoutOf(one.Index), Done: one.finish,
		Keyed: p.NeedsKeys(), Headers: p.Habits.Headers, TopicConfigs: p.KeepAll(), MayStamp: p.SetsConfig("message.timestamp.type"),
	})
	c.workers = append(c.workers, w)
	return w
}

func (w *worker) Start() {
	attempt := attemptOf(w.Index)
	if w.clients.run.Plan.Overload.Used() {
		attempt = longAttempt // on a busy disk, every sync may outlast a short attempt
	}
	w.startOwn(attempt, func(client *core.Client) {
		w.runner.Start(client)
		if p := w.clients.run.Plan; w.Index < p.Workload.Scanners && !p.Unrestricted {
			w.startScanner(client)
		}
	})
}

func (w *worker) Crashed() { w.runner.Crash() }

func (w *worker) Missing() testbed.Unmet {
	oldest := w.clients.Unanswered()
	return testbed.NotYet(oldest.About.On(w.Host.Name), "client %s is not done (operations not begun: %d); %s", w.Host.Name, w.runner.Left(), oldest.Text)
}

// piped runs a worker or a reader of the pipeline with our own client.
type piped struct {
	pipeline.Application
	client  *Client
	attempt env.Time
}

func (c *Clients) newPiped(one *Client) application {
	app, kafka := c.Pipeline.Add(one.Client, one.finish)
	if kafka {
		return kafkaclient.NewLibrary(one.kafkaConfig(), app)
	}
	return piped{app, one, attemptOf(len(c.All) - c.run.Plan.FirstWorker())}
}

func (p piped) Start() {
	c := p.client
	random := prng.New(c.clients.run.Plan.Seed + uint64(c.started)).Split(c.Name())
	c.startOwn(p.attempt, func(client *core.Client) { p.Application.Start(pipeline.Own(client, random)) })
}
