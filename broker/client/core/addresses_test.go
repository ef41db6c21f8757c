package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// The client knows a stale address, and of its bootstrap addresses only one leads to the node.
func TestClientFindsANewAddressInOneRound(t *testing.T) {
	for _, silent := range []bool{false, true} {
		for seed := range uint64(20) {
			t.Run(fmt.Sprintf("silent=%v/seed=%d", silent, seed), func(t *testing.T) { findNewAddress(t, seed, silent) })
		}
	}
}

func findNewAddress(t *testing.T, seed uint64, silent bool) {
	l := &lab{t: t, cluster: testcluster.New(t, seed, world.Unwatched{})}
	node := l.cluster.Host("n1:1")
	startAt := func(address env.Endpoint) {
		node.MoveTo(address)
		l.cluster.Start("n1:1", func(c *broker.Config) { c.Init, c.Address = true, address })
		l.cluster.Run(env.Second)
	}
	read := func(done func(core.Result)) { l.ListOffsets("t", 0, api.OffsetSpec_EARLIEST, 0, done) }
	startAt("old:1")
	l.host = l.cluster.StartClient(func(p world.Place) env.Process {
		l.network, l.Client = p.Network, core.New(core.Config{Bootstrap: []env.Endpoint{"a:1", "b:1", "c:1", "d:1", "n1:1"}}, p.Clock, l, p.Random)
		return l
	})
	l.cluster.Run(env.Millisecond)
	l.must(func(done func(core.Result)) {
		l.CreateTopic(&api.CreateTopicRequest{Name: "t", Partitions: 1}, 0, done)
	})
	l.cluster.Run(env.Second)
	l.must(read)
	node.Kill()
	startAt("new:1")
	if silent {
		l.network = blackHole{l.network, "old:1"}
	}
	begun := l.cluster.World.Agenda.Now()
	l.must(read)
	if took := l.cluster.World.Agenda.Now() - begun; took > 1500*env.Millisecond {
		t.Errorf("the answer takes %d ms", took/env.Millisecond)
	}
}

// blackHole drops the messages to one address, and reports nothing.
type blackHole struct {
	env.Network
	at env.Endpoint
}

func (b blackHole) Send(to env.Endpoint, m *api.Message) {
	if to != b.at {
		b.Network.Send(to, m)
	}
}

// Four of five addresses swallow what is sent to them. The first may cost a timeout of 2 s, the second 600 ms,
// and each turn of the search 100 ms.
func TestSilentAddressesCostOneTimeout(t *testing.T) {
	addresses := []env.Endpoint{"a:1", "b:1", "c:1", "d:1", "n1:1"}
	for seed := range uint64(24) {
		l := &lab{t: t, cluster: testcluster.New(t, seed, world.Unwatched{})}
		l.cluster.Start("n1:1", func(c *broker.Config) { c.Init = true })
		l.host = l.cluster.StartClient(func(p world.Place) env.Process {
			l.network, l.Client = p.Network, core.New(core.Config{Bootstrap: addresses}, p.Clock, l, p.Random)
			for _, at := range addresses[:4] {
				l.network = blackHole{l.network, at}
			}
			return l
		})
		l.cluster.Run(env.Second)
		begun := l.cluster.World.Agenda.Now()
		l.must(func(done func(core.Result)) {
			if seed%2 == 0 {
				l.Metadata(&api.MetadataRequest{}, 0, done)
			} else {
				l.CreateTopic(&api.CreateTopicRequest{Name: "t", Partitions: 1}, 0, done)
			}
		})
		if took := l.cluster.World.Agenda.Now() - begun; took > 3100*env.Millisecond {
			t.Errorf("seed %d: the answer takes %d ms", seed, took/env.Millisecond)
		}
	}
}

// linkedLab returns a client with open links to five nodes.
func linkedLab(t *testing.T) (*lab, []env.Endpoint) {
	l, nodes := newLab(t), []env.Endpoint{"n1:1", "n2:1", "n3:1", "n4:1", "n5:1"}
	for _, node := range nodes[1:] {
		l.cluster.Start(node, func(c *broker.Config) { c.Join = nodes[:1] })
		l.must(func(done func(core.Result)) { l.DescribeNode(node, 0, done) })
	}
	l.cluster.Run(env.Second)
	l.must(l.describeCluster)
	return l, nodes
}

func (l *lab) describeCluster(done func(core.Result)) { l.Metadata(&api.MetadataRequest{}, 0, done) }

// A network partition breaks no link.
func TestSilentLinksCostOneTimeout(t *testing.T) {
	for reachable := range 5 {
		l, nodes := linkedLab(t)
		for _, at := range slices.Delete(nodes, reachable, reachable+1) {
			l.network = blackHole{l.network, at}
		}
		begun := l.cluster.World.Agenda.Now()
		l.must(l.describeCluster)
		if took := l.cluster.World.Agenda.Now() - begun; took > 3200*env.Millisecond {
			t.Errorf("the answer of node %d takes %d ms", reachable+1, took/env.Millisecond)
		}
	}
}

func TestRetryWaitsAtANodeThatAnswersPings(t *testing.T) {
	l, _ := linkedLab(t)
	attempts := 0
	l.loses = func(m *api.Message) bool {
		if m.GetRequest().GetMetadata() != nil {
			attempts++
		}
		return m.GetResponse().GetMetadata() != nil
	}
	if l.call(func(done func(core.Result)) { l.Metadata(&api.MetadataRequest{}, 6*env.Second, done) }); attempts != 3 {
		t.Errorf("%d attempts in three timeouts", attempts)
	}
}
