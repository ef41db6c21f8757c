// Package clients has the clients of a run that behave well: the clients of the workload, the
// members of the consumer group, the administrator, and the readers at the end.
//
// It owns their machines and client cores, and records their operations. It does not decide when a
// client crashes. Package promises and the checker judge the answers.
//
// This package is not a stable API.
package clients

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/sim/internal/pipeline"
	"github.com/reprise-mq/reprise/sim/internal/promises"
	"github.com/reprise-mq/reprise/sim/internal/shares"
	"github.com/reprise-mq/reprise/sim/ownership"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// Cluster is what the clients use of the simulated cluster.
type Cluster interface {
	// Bootstrap gives the bootstrap addresses for a client.
	Bootstrap() []env.Endpoint
	// LogBounds returns the start and end offsets of partition p of the workload's main topic.
	LogBounds(p api.Partition) (start, end api.Offset)
	// AppliedEnd returns the end of a partition's log on one node, or 0.
	AppliedEnd(host env.Endpoint, id api.GroupID) api.Offset
}

// Clients are all clients of a run that behave well.
type Clients struct {
	// All has a client for each of Plan.Clients.
	All []*Client
	// Admin is the administrator's client. It is not among All.
	Admin *Admin
	// Homes tracks which cluster each client belongs to, because a fault can start a second one.
	Homes *Homes
	// Group judges who owns a partition of the consumer group; nil if the run has no group.
	Group *ownership.Judge
	// Shares judges the share groups.
	Shares *shares.Judge
	// Pipeline is the workload of transactions. It does nothing in a plan without one.
	Pipeline *pipeline.Pipeline
	// Assigned is called when a member of the consumer group begins to read a partition.
	Assigned func(*Client)

	run      *testbed.Run
	cluster  Cluster
	workers  []*worker
	members  []*member
	topics   incarnations
	promises *promises.Judge
	audit    *audit      // reads the consumer group's committed offsets; nil without a group
	roamer   *roamer     // the producer whose records may go to any partition, or nil
	schemas  *schemaLoad // what the keepers of a registry ask, or nil
}

// New makes a Clients that has no clients yet. Add adds those of the plan.
func New(run *testbed.Run, c Cluster, admin *Admin) *Clients {
	all := &Clients{run: run, cluster: c, Admin: admin, Homes: newHomes(run), topics: newIncarnations(), promises: promises.New(run)}
	all.Pipeline, all.Shares = pipeline.New(run, admin.Do), shares.New(run)
	if run.Plan.Workload.Grouped() {
		all.Group = ownership.New(run)
	}
	return all
}

const (
	// timeout is how long an operation of the workload may take.
	timeout = 8 * env.Second
	// patienceSyncs is what slow disks add to that. It exceeds the bound on a failover, which a timeout would hide.
	patienceSyncs = 50
	// How long a client waits for an answer before it retries. Half of the clients use the short
	// timeout, so that after a failover some clients already write to the new leader while others
	// still talk to the old one.
	longAttempt  = 2 * env.Second
	shortAttempt = 400 * env.Millisecond
)

func attemptOf(client int) env.Time { return [...]env.Time{shortAttempt, longAttempt}[client%2] }

// timeoutOf returns the timeout of a workload client's operations. With Habits.Restless, that of every third client
// runs out during a failover.
func (c *Clients) timeoutOf(client int) env.Time {
	if p := c.run.Plan; p.Habits.Restless && client%3 == 0 {
		return env.Time(prng.New(p.Seed+uint64(client)).Split("timeout").Between(150, 900)) * env.Millisecond
	}
	return c.patient(timeout)
}

// patient stretches a timeout for the slowest disks of the plan. Run.Allow would not do, because a client keeps
// its settings while disks change.
func (c *Clients) patient(timeout env.Time) env.Time {
	return timeout + patienceSyncs*env.Time(c.run.Plan.DiskDelay())*env.Millisecond
}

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
		if c.run.Plan.HasQuotas() {
			config.ClientID = string(h.Name)
		}
		if h != c.Admin.host { // the administrator acts for the simulator, so it must not be refused
			tuneClient(c.run.Plan.Thresholds, &config)
			if config.OperationTimeout > 0 {
				config.OperationTimeout = c.patient(config.OperationTimeout)
			}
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
	group := kafkaclient.NewGroup(c.run, c.isProducingDone)
	var queues []*kafkaclient.ShareGroup
	for _, g := range c.Shares.Groups {
		queues = append(queues, kafkaclient.NewShareGroup(c.run, g, c.isProducingDone))
	}
	for _, who := range c.run.Plan.Clients() {
		one := &Client{Client: who, clients: c, Host: c.run.ClientHost(who.Name())}
		switch who.Kind {
		case plan.WorkloadClient:
			one.app = c.newWorker(one)
		case plan.GroupMember:
			one.app = c.newMember(one)
		case plan.KafkaMember:
			one.app = group.NewMember(one.kafkaConfig())
		case plan.ShareMember:
			one.app = queues[c.run.Plan.Kafka.ShareMembers()[who.Index]].NewMember(one.kafkaConfig())
		case plan.ShareOperator:
			one.app = queues[who.Index].NewOperator(one.kafkaConfig())
		case plan.Keeper:
			one.app = c.newKeeper(one)
		case plan.Flooder:
			one.app = c.newFlooder(one)
		case plan.KafkaConsole:
			one.app = kafkaclient.NewConsole(one.kafkaConfig())
		default:
			one.app = c.newPiped(one)
		}
		c.All = append(c.All, one)
	}
	if c.Group != nil {
		c.watchGroup()
	}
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
	for _, g := range c.Shares.Groups {
		if g.DeadLetters.Used() {
			c.Admin.finishLetters(g)
		}
	}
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
	c.Shares.Sent(from, to, m)
	if c.Group != nil {
		c.topics.sent(from, to, m)
		c.Group.Contacts.Sent(from, to, m)
	}
}
