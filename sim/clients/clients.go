// Not a stable API:
// package clients has the clients of a run that behave well: the clients of the workload, the
// members of the consumer group, the administrator, and the readers at the end.
//
// It owns their machines and client cores, and records their operations. It does not decide when a
// client crashes. Package promises and the checker judge the answers.
package clients

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/sim/internal/pipeline"
	"github.com/reprise-mq/reprise/sim/internal/promises"
	"github.com/reprise-mq/reprise/sim/ownership"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// Cluster is what the clients use of the simulated cluster.
type Cluster interface {
	// Bootstrap gives the bootstrap addresses for a client.
	Bootstrap() []env.Endpoint
	// LogBounds returns the start and end offsets of partition p of the workload's main topic.
	LogBounds(p api.Partition) (start, end api.Offset)
}

// Clients are all clients of a run that behave well.
type Clients struct {
	// All are the clients of the workload, then the members of our own consumer group, those of the
	// Kafka group, and the clients of the pipeline.
	All []*Client
	// Admin is the administrator's client. It is not among All.
	Admin *Admin
	// Homes tracks which cluster each client belongs to, because a fault can start a second one.
	Homes *Homes
	// Group judges who owns a partition of the consumer group; nil if the run has no group.
	Group *ownership.Judge
	// Pipeline is the workload of transactions. It does nothing in a plan without one.
	Pipeline *pipeline.Pipeline
	// Assigned is called when a member of the consumer group begins to read a partition.
	Assigned func(*Client)

	run      *testbed.Run
	cluster  Cluster
	topics   incarnations
	promises *promises.Judge
	audit    *audit  // reads the consumer group's committed offsets; nil without a group
	roamer   *roamer // the producer whose records may go to any partition, or nil
}

// New makes a Clients that has no clients yet. Add adds those of the plan.
func New(run *testbed.Run, c Cluster, admin *Admin) *Clients {
	all := &Clients{run: run, cluster: c, Admin: admin, Homes: newHomes(run), topics: newIncarnations(), promises: promises.New(run)}
	all.Pipeline = pipeline.New(run, admin.Do)
	if run.Plan.Workload.Grouped() {
		all.Group = ownership.New(run, all.isStatic)
	}
	return all
}

// Client is a machine with a client core, and its part of the workload. After a crash, the same
// workload continues on a new core.
type Client struct {
	Host *world.Host

	clients *Clients
	// runner is nil for a member of the consumer group. member is nil for every other client.
	runner *runner.Runner
	member *runner.Member
	// kafka is set if the client speaks Kafka's protocol. It then has no core, runner or member.
	kafka *kafkaclient.Client
	// piped is set for a client of the pipeline, which has no runner or member.
	piped pipeline.Application
	// writes: the client carries out operations of the plan, and is no member of a group.
	writes bool
	// scans: the client also runs a scanner. scanner is that of the current core.
	scans   bool
	scanner *scanner
	// attempt is how long the client waits for a response before it retries the request.
	attempt env.Time
	// started is when the current core began.
	started env.Time
	done    bool
}

const (
	// timeout is how long an operation of the workload may take.
	timeout = 8 * env.Second
	// How long a client waits for an answer before it retries. Half of the clients use the short
	// timeout, so that after a failover some clients already write to the new leader while others
	// still talk to the old one.
	longAttempt  = 2 * env.Second
	shortAttempt = 400 * env.Millisecond
)

// startCore starts or restarts a client core on h, with the cluster's bootstrap addresses.
func (c *Clients) startCore(h *world.Host, attempt env.Time) {
	c.startCoreAt(h, c.cluster.Bootstrap(), attempt)
}

// startCoreAt starts a client core with the given bootstrap addresses.
func (c *Clients) startCoreAt(h *world.Host, nodes []env.Endpoint, attempt env.Time) {
	c.Homes.started(h)
	h.Start(func(p world.Place) env.Process {
		config := core.Config{
			Bootstrap: nodes, AttemptTimeout: attempt, Codecs: testbed.NewCodecs(), Trace: c.run.Mark,
		}
		if h != c.Admin.host { // the administrator acts for the simulator, so it must not be refused
			tuneClient(c.run.Plan.Thresholds, &config)
		}
		client := core.New(config, p.Clock, p.Network, p.Random)
		c.promises.Started(h.Name, client, p.Clock)
		return client
	})
}

// log returns what the clients need to record their operations in the history.
func (c *Clients) log() runner.Log { return runner.Log{Recorder: c.run.Recorder, Now: c.run.Now} }

// logOf is log for a client whose operations package promises judges.
func (c *Clients) logOf(h *world.Host) runner.Log {
	log := c.log()
	log.Watch = func(o runner.Operation) func(core.Result) { return c.promises.Begin(h.Name, o) }
	return log
}

// Add makes the clients of the plan. Start starts them.
func (c *Clients) Add() {
	w := &c.run.Plan.Workload
	for i := range w.Clients {
		var ops []workloads.Op
		for _, op := range c.run.Plan.Operations {
			if op.Client == i {
				ops = append(ops, op)
			}
		}
		one := &Client{clients: c, Host: c.run.ClientHost(fmt.Sprintf("c%d", i+1)), attempt: longAttempt, writes: true}
		c.All = append(c.All, one)
		if slices.Contains(c.run.Plan.Kafka.Clients, i) {
			one.kafka = kafkaclient.NewWorker(one.kafkaConfig(), ops)
			continue
		}
		if i%2 == 0 {
			one.attempt = shortAttempt
		}
		one.scans = i < w.Scanners && !c.run.Plan.Unrestricted
		one.runner = runner.New(runner.Config{
			Log: c.logOf(one.Host), Ops: ops, Window: w.Window(i), There: c.exists, Timeout: timeout, Done: func() { one.done = true },
			Keyed: c.run.Plan.NeedsKeys(),
		})
	}
	if c.Group != nil {
		c.addMembers()
	}
	group := kafkaclient.NewGroup(c.run, c.cluster, c.isProducingDone)
	for i := range c.run.Plan.Kafka.Members {
		one := &Client{clients: c, Host: c.run.ClientHost(fmt.Sprintf("k%d", i+1))}
		one.kafka = group.NewMember(one.kafkaConfig())
		c.All = append(c.All, one)
	}
	c.addPipeline()
}

func (c *Client) kafkaConfig() kafkaclient.Config {
	return kafkaclient.Config{Run: c.clients.run, Cluster: c.clients.cluster, Host: c.Host, Done: func() { c.done = true }}
}

// exists reports whether partition p of a topic exists.
func (c *Clients) exists(topic string, p api.Partition) bool {
	return c.run.Partition(plan.Target{Topic: topic, Partition: int32(p)}) != nil
}

// Start starts the clients in c.All. If the plan needs them, it also starts two extra clients. The
// onlooker reads topics that other clients delete and recreate. The roamer produces records that
// may go to any partition.
func (c *Clients) Start() {
	for _, one := range c.All {
		one.start()
	}
	c.startOnlooker()
	c.startRoamer()
	c.Pipeline.Start()
}

// Heal ends the faults of all clients.
func (c *Clients) Heal() {
	c.Pipeline.Drain()
	for _, one := range c.All {
		one.Host.Resume()
		one.Host.SetClockRight()
		one.Restart()
	}
}

// Sent is called for every message between clients and nodes. It checks that each client stays with
// one cluster, and learns the ids of created topics and the heartbeats of members.
func (c *Clients) Sent(from, to env.Endpoint, m *api.Message) {
	c.Homes.check(from, to, m.GetRequest())
	c.promises.Sent(from, to, m)
	if c.Group != nil {
		c.topics.sent(from, to, m)
		c.Group.Contacts.Sent(from, to, m)
	}
}

// Done reports whether the client has carried out its part of the workload.
func (c *Client) Done() bool { return c.done }

// SpeaksKafka reports whether the client uses Kafka's protocol.
func (c *Client) SpeaksKafka() bool { return c.kafka != nil }

// start gives the client a new process and continues its part of the workload.
func (c *Client) start() {
	if c.kafka != nil {
		c.kafka.Start()
		return
	}
	c.started = c.clients.run.World.Agenda.Now()
	c.clients.startCore(c.Host, c.attempt)
	c.Host.Do(func(p env.Process) {
		if c.piped != nil {
			random := prng.New(c.clients.run.Plan.Seed + uint64(c.started)).Split(string(c.Host.Name))
			c.piped.Start(pipeline.Own(p.(*core.Client), random))
			return
		}
		if c.member != nil {
			c.member.Start(p.(*core.Client))
			return
		}
		c.runner.Start(p.(*core.Client))
		if c.scans {
			c.startScanner(p.(*core.Client))
		}
	})
}

// Crash kills the client and its operations under way.
func (c *Client) Crash() {
	c.Host.Kill()
	switch {
	case c.kafka != nil:
		c.kafka.Crashed()
	case c.piped != nil:
		c.piped.Crashed()
	case c.member != nil:
		c.member.Crash()
	default:
		c.runner.Crash()
	}
}

// Restart starts a client that is down.
func (c *Client) Restart() {
	if !c.Host.Up() {
		c.start()
	}
}
