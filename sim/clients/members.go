package clients

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// member is a member of the consumer group that uses our own client.
type member struct {
	*Client
	runner *runner.Member
	// instance is "" unless the member is static.
	instance string
}

func (c *Clients) newMember(one *Client) *member {
	config := c.memberConfig(one.Index)
	config.Log = c.logOf(one.Host)
	config.Subscribe = func(options core.ConsumerOptions, events core.ConsumerEvents) (runner.Consumer, *api.Error) {
		return c.promises.Subscribe(one.Host.Name, options, events)
	}
	config.Begins = func(member uint64, p core.AssignedPartition) {
		c.Group.Assigned(member, p)
		c.Assigned(one)
	}
	config.Overtaken, config.Stale = c.Group.Overtaken, c.Group.CheckEpoch
	config.Closes = func(reason string) { c.run.Recording.NoteAs(recording.Closes, one.Host.Name, recording.Closes+reason) }
	m := &member{one, runner.NewMember(config), config.Options.Instance}
	c.members = append(c.members, m)
	return m
}

func (m *member) Start()                 { m.startOwn(shortAttempt, m.runner.Start) }
func (m *member) Crashed()               { m.runner.Crash() }
func (m *member) Missing() testbed.Unmet { return m.clients.audit.missing() }

// watchGroup begins to read the group's offsets. If a dynamic member can take the work over, it offers
// the last static member's name to rogues.
func (c *Clients) watchGroup() {
	if slices.ContainsFunc(c.members, func(m *member) bool { return m.instance == "" }) {
		for _, m := range c.members {
			c.Group.Replaceable = cmp.Or(m.instance, c.Group.Replaceable)
		}
	}
	c.audit = &audit{clients: c}
	c.run.World.Agenda.After(auditEvery, c.audit.readRegularly)
}

// memberConfig draws the config of the group's member i.
func (c *Clients) memberConfig(i int) runner.MemberConfig {
	seed, w, varied := c.run.Plan.Seed, &c.run.Plan.Workload, c.run.Plan.Habits.Varied
	draw := func(purpose string, below int64) int64 {
		return prng.Scale(prng.Hash(seed, prng.HashString(purpose), uint64(i)), below)
	}
	options := core.ConsumerOptions{
		Group: plan.GroupName, Topics: c.run.Plan.Subscription(),
		Session:    2*env.Second + env.Time(draw("session", 6000))*env.Millisecond,
		Rebalance:  2*env.Second + env.Time(draw("rebalance", 6000))*env.Millisecond,
		Assignor:   api.Assignor(prng.Scale(prng.Hash(seed, prng.HashString("assignor")), 3)),
		FetchBytes: 1 + int32(draw("fetch", 64<<10)), FetchWait: env.Time(draw("wait", 500)) * env.Millisecond,
		BufferedBytes: 1 + int(draw("buffer", 256<<10)),
		PollInterval:  2*env.Second + env.Time(draw("interval", 4000))*env.Millisecond,
	}
	if w.Reborn {
		options.Topics = append(options.Topics, w.OwnTopics()...)
	}
	if w.Latest {
		options.Reset = core.ResetLatest
	}
	if draw("auto", 2) == 0 {
		options.AutoCommit = env.Time(50+draw("auto every", 1000)) * env.Millisecond
	}
	if draw("static", 3) == 0 {
		options.Instance = fmt.Sprintf("i%d", i)
	}
	tuneConsumer(c.run.Plan.Thresholds, &options)
	failEvery := 0
	if w.Failing {
		failEvery = int(draw("fail", 2) * (5 + draw("fail every", 60)))
	}
	var churn *prng.Stream
	if w.Churning && draw("churn", 3) > 0 {
		churn = prng.New(prng.Hash(seed, prng.HashString("churn times"), uint64(i)))
	}
	return runner.MemberConfig{
		Churn: churn, CommitAll: (w.Churning || varied) && draw("commit all", 2) == 0, Confirms: varied && draw("confirms", 3) == 0,
		FailEvery: failEvery, Name: c.recordedTopic, Options: options, Max: int(16 + draw("max", 64)),
		Work: env.Time(draw("work", 100)) * env.Millisecond, CommitEvery: int(1 + draw("commit", 5)),
		StallEvery: int(draw("stall", 2) * (40 + draw("stall every", 60))), Stall: options.PollInterval + env.Time(draw("stalled", 3000))*env.Millisecond,
		Until: histories.Time(c.run.Plan.Safety) * histories.Time(env.Millisecond),
	}
}

// recordedTopic returns the name that the history uses for a partition's topic. Clients delete
// topics and create them again under the same name, but the history gives each of these topics its
// own name.
func (c *Clients) recordedTopic(p core.TopicPartition) string {
	if slices.Contains(c.run.Plan.Topics(), p.Topic) {
		return p.Topic
	}
	return runner.Incarnation(p.Topic, c.topics.number(p.Topic, p.ID))
}

// incarnations lists, for each name, the topics that were created under it, in order.
type incarnations struct {
	// creating has the topic name of each CreateTopic request that was sent.
	creating map[testbed.RequestKey]string
	created  map[string][]api.TopicID
}

func newIncarnations() incarnations {
	return incarnations{creating: make(map[testbed.RequestKey]string), created: make(map[string][]api.TopicID)}
}

// sent is called for each message between clients and nodes. It learns the ids of created topics.
func (t *incarnations) sent(from, to env.Endpoint, m *api.Message) {
	if q := m.GetRequest(); q.GetCreateTopic() != nil {
		t.creating[testbed.RequestKey{Client: from, ID: q.GetId()}] = q.GetCreateTopic().GetName()
	}
	answer := m.GetResponse()
	if created := answer.GetCreateTopic(); created != nil {
		t.number(t.creating[testbed.RequestKey{Client: to, ID: answer.GetId()}], api.TopicID(created.GetId()))
	}
}

// number tells apart topics that were created under the same name: it returns 1 for the first, 2
// for the second, and so on. Ids are numbered in the order in which they are first seen. That is
// the order of creation, because a client reuses a name only if its last CreateTopic was answered.
func (t *incarnations) number(name string, id api.TopicID) int {
	at := slices.Index(t.created[name], id)
	if at < 0 {
		at = len(t.created[name])
		t.created[name] = append(t.created[name], id)
	}
	return at + 1
}
