package kafkaclient

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// ConsoleTimeout is the console's request timeout.
const ConsoleTimeout = 500 * env.Millisecond

// NewConsole returns a client that has three jobs until the heal. It surveys logs, runs drills on groups of
// its own, and probes how soon a partition or a coordinator answers.
func NewConsole(c Config) *Client {
	var doubts []func()
	return &Client{config: c, launch: func(p *process) application {
		p.timeout, p.backoff, p.sharesConns = ConsoleTimeout, 20*env.Millisecond, false
		p.floors = map[kmsg.Key]int16{
			kmsg.Metadata: 10, kmsg.JoinGroup: 5, kmsg.SyncGroup: 3, kmsg.Heartbeat: 3, kmsg.LeaveGroup: 3, kmsg.ConsumerGroupHeartbeat: 1, kmsg.EndTxn: 5,
		}
		if p.random.Chance(1, 2) { // the newest versions have the most logic
			maps.Copy(p.floors, map[kmsg.Key]int16{kmsg.ListOffsets: 7, kmsg.OffsetCommit: 9, kmsg.OffsetFetch: 8, kmsg.JoinGroup: 9, kmsg.ListGroups: 5})
		}
		if !c.Run.Plan.Config.Older {
			p.floors[kmsg.TxnOffsetCommit] = 5
		}
		return &console{process: p, doubts: &doubts}
	}}
}

// IsProbe reports whether an operation under way is one of the console's probes.
func (c *Client) IsProbe(op histories.Process) bool {
	app, ok := c.app.(*console)
	return ok && slices.Contains(app.probes, op)
}

type console struct {
	*process
	// doubts has the findings of surveys. The list outlives a crash of the process.
	doubts *[]func()
	// probes are the operations that the bound on a failover applies to.
	probes []histories.Process
	// lastPurpose is the purpose of the newest router. It is negative, so it is no request's key.
	lastPurpose kmsg.Key
	// drills counts the drills that this process has begun.
	drills int
}

func (c *console) step() {
	const surveyors, drillers, probers = 1, 2, 3
	done := countdown(surveyors+drillers+probers, c.Done)
	c.repeat(400, (&surveyor{newConsumer(c.newRouter(c.Run.Plan.Topics()...)), c.doubts}).survey, done)
	for range drillers {
		r := c.newRouter(c.Run.Plan.Topics()...)
		c.repeat(1_500, func(ended func()) {
			c.drills++
			runDrill(r, fmt.Sprintf("drill-%s-%d-%d", r.topics[0], c.Host.Life(), c.drills), ended)
		}, done)
	}
	reader, r := newConsumer(c.newRouter(c.Run.Plan.Workload.Topic)), c.newRouter(c.Run.Plan.Workload.Topic)
	group := &coordinator{router: r, name: plan.KafkaGroupName, purpose: r.purpose}
	c.probe(func(ended func()) {
		reader.list(pick(c.random, r.all()), api.OffsetSpec_LATEST, func(api.Offset) { ended() })
	}, done)
	c.probe(func(ended func()) { group.fetchOffsets(r.all()[:1], func([]api.Offset) { ended() }) }, done)
	c.probeProduces(done)
}

// probeProduces writes single records as an idempotent producer. It keeps to one partition, so that the
// other logs may stay idle.
func (c *console) probeProduces(done func()) {
	w := &c.Run.Plan.Workload
	p, partition := newProducer(c.newRouter(w.Topic)), api.Partition(c.random.Below(int64(w.Partitions)))
	c.probe(func(ended func()) {
		// The value is unique in the run: the raw client has the number w.Clients, and probes are 20 ms apart.
		number := int(c.Run.World.Agenda.Now() / env.Millisecond)
		p.produce(&workloads.Op{Client: w.Clients + 1, Number: number, Action: workloads.Produce, Partition: partition, Count: 1}, ended)
	}, done)
}

// newRouter returns a router with connections of its own, so that no job waits for another.
func (c *console) newRouter(topics ...string) *router {
	r := newRouter(c.process, topics...)
	c.lastPurpose--
	r.purpose, r.stays = c.lastPurpose, true
	return r
}

// repeat runs a job again and again until the heal, with pauses of up to longest milliseconds.
func (c *console) repeat(longest int64, job func(ended func()), done func()) {
	switch again := func() { c.pause(c.drawMillis(20, longest), func() { c.repeat(longest, job, done) }) }; {
	case c.Run.Healed():
		done()
	case !isServed(c.Run) || len(c.Run.PartitionsOf(c.Run.Plan.Workload.Topic)) == 0:
		again()
	default:
		job(again)
	}
}

// probe repeats a job that records one operation.
func (c *console) probe(job func(ended func()), done func()) {
	c.repeat(600, func(ended func()) {
		job(ended)
		c.probes = append(c.probes, c.history.open[len(c.history.open)-1])
	}, done)
}

func (c *console) check(done func()) {
	for _, doubt := range *c.doubts {
		doubt()
	}
	done()
}

func (c *console) crashed() {}

func (c *console) missing() testbed.Unmet {
	return testbed.NotYet(oracle.About(oracle.Clients), "it waits for a leader or a coordinator")
}

func pick[T any](random *prng.Stream, list []T) T { return list[random.Below(int64(len(list)))] }
