package quotas

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// Starved: clients under a quota timed out, waited beyond their turn, or got far less than the rate.
const Starved oracle.Name = "starved-by-quota"

const (
	// CrowdName is the topic and the client id of a crowd.
	CrowdName = "crowd"
	// crowdHost begins the names of its hosts.
	crowdHost = "task"
	// A record has valueBytes, and its request at most requestBytes.
	valueBytes, requestBytes = 1000, 1150
	// usualTimeout is the shortest default of the common Kafka clients.
	usualTimeout = 10 * env.Second
	// slack is what the judge allows for all that is not the quota's doing.
	slack = 6 * env.Second
)

// manner is how the Kafka clients of a crowd behave.
type manner struct {
	kafkaclient.Manner
	says string
}

var manners = []manner{
	{kafkaclient.Manner{Timeout: usualTimeout, Obeys: true}, "obey throttle times"},
	{kafkaclient.Manner{Timeout: 60 * env.Second}, "ignore throttle times"}, // as librdkafka does
	{kafkaclient.Manner{Timeout: usualTimeout, Reconnects: true}, "connect for each produce"},
	{kafkaclient.Manner{Timeout: 2 * env.Second}, "ignore throttle times, and retry after 2 s"},
}

// crowd is many clients on one quota. Each has one request under way.
type crowd struct {
	*Quotas
	manner
	rate int64
	// round is the time in which the quota allows one request of each client.
	round env.Time
	hosts []*world.Host
	tasks []task
}

// task is a client of either protocol.
type task interface {
	Produce(value []byte, done func())
	Fetch(done func())
}

// RunCrowd carries out Plan.Crowd in a healthy cluster.
func (k *Quotas) RunCrowd() {
	s, clients := prng.New(k.run.Plan.Seed).Split(CrowdName), k.run.Plan.Crowd
	c := &crowd{Quotas: k, manner: manners[s.Below(int64(len(manners)))]}
	seconds, requests := s.Between(12, 20), 3
	if s.Chance(1, 3) {
		seconds, requests = s.Between(2, 4), 6
	}
	c.round, c.rate = env.Time(seconds)*env.Second, int64(clients)*requestBytes/seconds+1
	k.crowded = true
	if c.prepare(); k.run.Over() {
		return
	}
	k.run.LogStep(fmt.Sprintf("%d clients share a quota of %d bytes a second, or one request each in %d s; Kafka's among them %s", clients, c.rate, seconds, c.says))
	for i := range clients {
		c.add(k.run.ClientHost(fmt.Sprint(crowdHost, i+1)), c.Obeys && s.Chance(1, 4))
	}
	c.work("produce", requests, c.overdraft, func(t task, done func()) { t.Produce(make([]byte, valueBytes), done) })
	c.work("fetch", 2, func(env.Time) int64 { return 1 }, task.Fetch)
	for _, h := range c.hosts {
		h.Kill()
	}
}

// prepare creates the topic, and waits until all nodes have the quota.
func (c *crowd) prepare() {
	created := false
	c.admin.Do(func(admin *core.Client) {
		q := &api.CreateTopicRequest{Name: CrowdName, Partitions: 1, ReplicationFactor: 1, Configs: c.run.Plan.KeepAll()}
		admin.CreateTopic(q, c.run.Liveness(), func(r core.Result) { created = r.Err == nil })
		admin.AlterQuotas([]*api.Quota{{ClientId: CrowdName, ProducerByteRate: &c.rate, ConsumerByteRate: &c.rate}}, c.run.Liveness(), func(core.Result) {})
	})
	if !c.run.Until(c.run.Liveness(), func() bool { return created && c.isLimited() }) {
		c.run.Fail(testbed.Stuck, "the topic or the quota of the crowd is not ready after %d ms", c.run.Plan.Liveness)
	}
}

func (c *crowd) isLimited() bool {
	for _, n := range c.cluster.Members() {
		if p := c.periodAt(n.Host.Name); p == nil || p.rateOf(account{client: CrowdName}) != c.rate {
			return false
		}
	}
	return true
}

func (c *crowd) add(h *world.Host, own bool) {
	failed := func(why string) {
		c.run.FailAbout(Starved, oracle.About(oracle.Clients).On(h.Name), "%s is not merely slowed down: %s", h.Name, why)
	}
	if c.hosts = append(c.hosts, h); own {
		h.Start(func(p world.Place) env.Process {
			client := core.New(core.Config{Bootstrap: c.cluster.Bootstrap(), ClientID: CrowdName, Codecs: testbed.NewCodecs()}, p.Clock, p.Network, p.Random)
			c.tasks = append(c.tasks, ownTask{client, failed})
			return client
		})
		return
	}
	config := kafkaclient.Config{Run: c.run, Cluster: c.cluster, Host: h, ClientID: CrowdName}
	c.tasks = append(c.tasks, kafkaclient.StartTask(config, CrowdName, c.Manner, func() {
		if c.Timeout >= usualTimeout {
			failed(fmt.Sprintf("a request has had no answer for %d s", c.Timeout/env.Second))
		}
	}))
}

// overdraft returns how many produces the crowd may be ahead of its rate after some time, by docs/guides/quotas.md.
func (c *crowd) overdraft(after env.Time) int64 {
	each := int64(1)
	if held := min(mutedTime, c.Timeout/2); !c.Obeys && c.round > held {
		each += int64(after / held)
	}
	return each * int64(len(c.tasks))
}

// work has each client make some requests. It judges the wait for each, and the rate of all.
func (c *crowd) work(what string, requests int, overdraft func(env.Time) int64, ask func(task, func())) {
	c.run.LogStep(fmt.Sprintf("each of them begins to %s %d records of %d bytes, one at a time", what, requests, valueBytes))
	agenda, all := c.run.World.Agenda, int64(requests*len(c.tasks))
	began, served := agenda.Now(), int64(0)
	var next func(client, left int)
	next = func(client, left int) {
		name, answered, patience := c.hosts[client].Name, false, c.round*3/2+slack
		agenda.After(patience, func() {
			if !answered {
				c.run.FailAbout(Starved, oracle.About(oracle.Clients).On(name), "%s has tried to %s a record for %d s, although the quota allows each client one in %d s",
					name, what, patience/env.Second, c.round/env.Second)
			}
		})
		ask(c.tasks[client], func() {
			answered, served = true, served+1
			if took := agenda.Now() - began; (served-overdraft(took))*valueBytes > allowance(c.rate, took) {
				c.run.Fail(WrongThrottle, "%d clients %s %d bytes in %d ms, with a quota of %d bytes a second", len(c.tasks), what, served*valueBytes, took/env.Millisecond, c.rate)
			}
			if left > 1 {
				next(client, left-1)
			}
		})
	}
	var spacing env.Time
	if c.run.Plan.Config.MemoryBytes > 0 {
		spacing = 30 * env.Millisecond // such a node may lack the memory for one request of each client
	}
	for i, h := range c.hosts {
		agenda.After(env.Time(i)*spacing, func() { h.Do(func(env.Process) { next(i, requests) }) })
	}
	if limit := env.Time(requests)*c.round + slack; !c.run.Until(limit, func() bool { return served == all }) && !c.run.Over() {
		c.run.Fail(Starved, "%d clients %s only %d of %d records in %d s, although their quota allows all", len(c.tasks), what, served, all, limit/env.Second)
	}
}

// ownTask is a task with our own client.
type ownTask struct {
	client *core.Client
	failed func(why string)
}

func (t ownTask) Produce(value []byte, done func()) {
	t.client.Produce(CrowdName, 0, []batch.Record{{Value: value}}, core.ProduceOptions{Timeout: usualTimeout, Patient: true}, t.expect(done))
}

func (t ownTask) Fetch(done func()) {
	t.client.Fetch(CrowdName, 0, 0, core.FetchOptions{MaxBytes: 1}, t.expect(done))
}

func (t ownTask) expect(done func()) func(core.Result) {
	return func(r core.Result) {
		if r.Err != nil {
			t.failed(r.Err.Error())
		}
		done()
	}
}
