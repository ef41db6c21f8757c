package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/world"
)

// operator is a client of a cluster whose answers to CreateTopic a test can delay or lose.
type operator struct {
	*core.Client
	cluster *cluster
	host    *world.Host
	// delay is added to each answer.
	delay env.Time
	// lose, if set, is called in place of the next answer that meta has decided.
	lose func(from env.Endpoint)
}

// newOperator starts three nodes whose release knows the given level, and a client.
func newOperator(t *testing.T, level api.Level) *operator {
	c := newCluster(t, 3)
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			if cfg.Level, cfg.Init = level, i == 0; i > 0 {
				cfg.Join = three[:1]
			}
		})
	}
	c.prepareTopic(three...)
	c.Run(5 * env.Second)
	o := &operator{cluster: c, host: c.World.Host("operator", world.Config{Client: true})}
	o.host.Start(func(p world.Place) env.Process {
		o.Client = core.New(core.Config{Bootstrap: three}, p.Clock, p.Network, p.Random)
		return o
	})
	return o
}

func (o *operator) Receive(from env.Endpoint, m *api.Message) {
	switch r, lose := m.GetResponse(), o.lose; {
	case r.GetCreateTopic() == nil && r.GetError().GetCode() != api.Code_TOPIC_ALREADY_EXISTS:
		o.Client.Receive(from, m)
	case lose != nil:
		o.lose = nil
		lose(from)
	default:
		o.After(o.delay, func() { o.Client.Receive(from, m) })
	}
}

func (o *operator) create(name string) (result core.Result) {
	ended := false
	o.host.Do(func(env.Process) {
		o.CreateTopic(createTopic(name, 1).GetCreateTopic(), 20*env.Second, func(r core.Result) { result, ended = r, true })
	})
	o.cluster.waitFor("result", func() bool { return ended })
	return result
}

// The leader of meta dies, and its answer is lost. The next leader gives that answer, be it a
// success or a refusal. Below the level of tokens the outcome stays unknown.
func TestChangeOfMetaIsRepeated(t *testing.T) {
	for _, test := range []struct {
		level    api.Level
		topic    string
		want     api.Code
		definite bool
	}{
		{api.IdempotencyLevel, "new", api.Code_OK, true},
		{api.IdempotencyLevel, "t", api.Code_TOPIC_ALREADY_EXISTS, true},
		{api.IdempotencyLevel - 1, "new", api.Code_DISCONNECTED, false},
	} {
		o := newOperator(t, test.level)
		o.lose = func(from env.Endpoint) { o.After(0, o.cluster.Hosts[from].Kill) }
		if r := o.create(test.topic); r.Err.GetCode() != test.want || r.Definite != test.definite {
			t.Errorf("%+v: %+v", test, r)
		}
	}
}

// Every answer takes longer than a first attempt waits. The change succeeds at every level.
func TestChangeOfMetaUsesItsTime(t *testing.T) {
	for _, level := range []api.Level{0, api.HighestLevel} {
		o := newOperator(t, level)
		o.delay = 5 * env.Second
		if r := o.create("new"); r.Err != nil {
			t.Errorf("at level %d: %v", level, r.Err)
		}
	}
}

// Creating a topic with many partitions does not block a node, because the node creates only a few
// replicas per tick.
func TestLargeTopicBeginsBitByBit(t *testing.T) {
	partitions := 4*broker.MaxCreations + 1
	c := newCluster(t, 1, lone)
	c.ok(func() *api.Request { return createTopic("t", int32(partitions)) }, lone)
	n := c.Nodes[lone]
	most := n.Open() - 1
	for range 2 * partitions / broker.MaxCreations {
		last := n.Open()
		c.Run(broker.DefaultConfig().Tick)
		most = max(most, n.Open()-last)
	}
	if n.Open() != 1+partitions || most > broker.MaxCreations {
		t.Errorf("%d groups are open, and %d began in a tick", n.Open(), most)
	}
	c.expectFine()
}
