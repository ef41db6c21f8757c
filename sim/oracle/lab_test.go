package oracle_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// lab is a cluster of three nodes with an oracle. Tests can change the events that the oracle sees.
type lab struct {
	*testcluster.Cluster
	t      *testing.T
	oracle *oracle.Oracle
	client *world.Host
	// Functions that can change an event before the oracle sees it; nil passes the real event.
	durable     func(host env.Endpoint, op disk.Operation, show func(disk.Operation))
	sent        func(from, to env.Endpoint, m *api.Message, show func(*api.Message))
	directBytes int
	// hidden is a folder whose writes the oracle does not see, or "".
	hidden string
	// journal has the durable writes to each host's journal.
	journal map[env.Endpoint][]disk.Operation
}

var names = []env.Endpoint{"n1:1", "n2:1", "n3:1"}

// Now and Disk implement oracle.World.
func (l *lab) Now() env.Time                     { return l.World.Agenda.Now() }
func (l *lab) Disk(host env.Endpoint) *disk.Disk { return l.Host(host).Disk }

// watcher passes events to the oracle, through the test's hooks lab.durable and lab.sent.
type watcher struct {
	world.Unwatched
	*lab
}

func (w watcher) Called(host env.Endpoint, op disk.Operation) {
	if w.hidden == "" || !strings.HasPrefix(op.Name, w.hidden) {
		w.oracle.Called(host, op)
	}
}

func (w watcher) Returned(env.Endpoint) { w.oracle.Returned() }

func (w watcher) Durable(host env.Endpoint, op disk.Operation) {
	if strings.HasPrefix(op.Name, "journal/") {
		kept := op
		kept.Data = bytes.Clone(op.Data)
		w.journal[host] = append(w.journal[host], kept)
	}
	show := func(op disk.Operation) { w.oracle.Durable(host, op) }
	if w.durable != nil {
		w.durable(host, op, show)
		return
	}
	show(op)
}

func (w watcher) Sent(from, to env.Endpoint, m *api.Message, _ uint64) {
	show := func(m *api.Message) { w.oracle.Sent(from, to, m) }
	if w.sent != nil {
		w.sent(from, to, m, show)
		return
	}
	show(m)
}

func newLab(t *testing.T, seed uint64) *lab {
	return newDirectLab(t, seed, broker.DefaultConfig().DirectBytes)
}

// newDirectLab returns a lab whose nodes have the given Config.DirectBytes.
func newDirectLab(t *testing.T, seed uint64, directBytes int) *lab {
	l := &lab{t: t, directBytes: directBytes, journal: make(map[env.Endpoint][]disk.Operation)}
	l.Cluster = testcluster.New(t, seed, watcher{lab: l})
	l.StopOracle("the lab has its own, which is shown forged events")
	l.oracle = oracle.New(l)
	l.Traced = l.oracle.Traced
	for _, name := range names {
		l.oracle.AddHost(name)
		l.boot(name)
	}
	l.run(3 * env.Second)
	l.client = l.StartClient(func(p world.Place) env.Process {
		return core.New(core.Config{Bootstrap: names}, p.Clock, p.Network, p.Random)
	})
	made := false
	l.client.Do(func(p env.Process) {
		p.(*core.Client).CreateTopic(&api.CreateTopicRequest{Name: "t", Partitions: 1}, 0, func(r core.Result) { made = r.Err == nil })
	})
	l.run(2 * env.Second)
	if !made {
		t.Fatal("the topic was not made")
	}
	return l
}

func (l *lab) boot(name env.Endpoint) {
	l.Start(name, func(c *broker.Config) {
		c.SegmentBytes, c.CheckpointBytes = 8<<10, 8<<10
		c.DirectBytes = l.directBytes
		if c.Init = name == names[0]; !c.Init {
			c.Join = names[:1]
		}
	})
}

// restart cuts a node's power and starts it again.
func (l *lab) restart(name env.Endpoint, down env.Time) {
	l.Hosts[name].Crash(disk.Crash{Lose: 100})
	l.run(down)
	l.oracle.Restarting(name)
	l.boot(name)
}

func (l *lab) run(d env.Time) {
	l.World.Run(l.World.Agenda.Now()+d, func() bool { return l.oracle.Violation() != nil })
}

// produce appends a number of batches, and then lets the cluster run for a second.
func (l *lab) produce(batches int) {
	l.send(batches)
	l.run(env.Second)
}

// send appends a batch every 10 ms.
func (l *lab) send(batches int) {
	for i := range batches {
		l.client.Do(func(p env.Process) {
			value := []byte(fmt.Sprintf("%d %s", i, strings.Repeat("x", 300)))
			p.(*core.Client).Produce("t", 0, []batch.Record{{Value: value}}, core.ProduceOptions{}, func(core.Result) {})
		})
		l.run(10 * env.Millisecond)
	}
}

// work writes records, restarts the leader, and writes more records. Then it compares every node
// with the oracle's logs.
func (l *lab) work() {
	l.produce(40)
	leader, _, _ := l.oracle.Leader(l.group())
	l.restart(leader, 2*env.Second)
	l.run(2 * env.Second)
	l.produce(40)
	for _, name := range names {
		l.compareNode(name)
	}
}

func (l *lab) compareNode(name env.Endpoint) {
	if l.oracle.Violation() == nil {
		l.oracle.CompareState(name, l.Nodes[name].Inspect())
	}
}

// group is the raft group of the topic's partition.
func (l *lab) group() api.GroupID { return l.oracle.Topics()[0].Groups[0] }

// view is a node's replica of the partition.
func (l *lab) view(name env.Endpoint) broker.GroupView {
	for _, v := range l.Nodes[name].Inspect() {
		if v.Group == l.group() {
			return v
		}
	}
	l.t.Fatalf("%s has no replica", name)
	return broker.GroupView{}
}

// want expects a violation with a given name, or none for "".
func (l *lab) want(name oracle.Name) {
	l.t.Helper()
	switch v := l.oracle.Violation(); {
	case v == nil && name != "":
		l.t.Errorf("nothing was found, want %s", name)
	case v != nil && v.Name != name:
		l.t.Errorf("found %s: %s; want %q", v.Name, v.Message, name)
	}
}

// changeRaftMessages returns a hook for lab.sent that calls f for each raft message before the
// oracle sees it. f may modify the message, or call add to insert others.
func changeRaftMessages(f func(m *raftpb.Message, add func(*raftpb.Message))) func(_, _ env.Endpoint, m *api.Message, show func(*api.Message)) {
	return func(_, _ env.Endpoint, m *api.Message, show func(*api.Message)) {
		sent := m.GetPeer()
		if sent == nil {
			show(m)
			return
		}
		shown := proto.Clone(sent).(*api.PeerBatch)
		shown.Raft, shown.Heartbeats, shown.HeartbeatAnswers = nil, nil, nil
		for group, message := range peerbatch.Messages(sent) {
			add := func(m *raftpb.Message) { new(peerbatch.Packer).Add(shown, group, m) }
			f(message, add)
			add(message)
		}
		show(&api.Message{Body: &api.Message_Peer{Peer: shown}})
	}
}
