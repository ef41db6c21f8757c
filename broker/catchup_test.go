package broker_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

var catchUpNodes = []env.Endpoint{"n1:1", "n2:1", "n3:1"}

// newCatchUpCluster starts three nodes with a topic t of one partition.
func newCatchUpCluster(t *testing.T, replicas int32) *cluster {
	c := newCluster(t, 1, catchUpNodes...)
	c.Run(5 * env.Second)
	c.mustSucceed(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: replicas})
	})
	c.Run(5 * env.Second)
	return c
}

func (c *cluster) mustSucceed(q func() *api.Request) {
	c.t.Helper()
	if err := c.askUntilFinal(q, catchUpNodes[:2]...).GetError(); err != nil {
		c.t.Fatal(err)
	}
}

// awaitCatchUp probes a node at an interval, as /readyz does, and returns how long it took until
// the node was ready.
func (c *cluster) awaitCatchUp(name env.Endpoint, interval env.Time) env.Time {
	c.t.Helper()
	var catchUp broker.CatchUp
	n, ready, begun := c.Nodes[name], false, c.World.Agenda.Now()
	for ; !ready; c.Run(interval) {
		if c.World.Agenda.Now()-begun > 600*env.Second {
			c.t.Fatalf("%s does not get ready: %v", name, catchUp.Check(n))
		}
		if n.Serves() {
			n.AskMeta(func(err error) { ready = ready || err == nil && catchUp.Check(n) == nil })
		}
	}
	return c.World.Agenda.Now() - begun
}

// restartBehind restarts node 3 after it has missed records, of which half are deleted. So it has to
// copy the log, at the given bytes per second.
func (c *cluster) restartBehind(missed int, copyRate int64) {
	c.Hosts["n3:1"].Kill()
	data := records(c.t, batch.NoProducer, strings.Repeat("x", 4000))
	for range missed {
		c.mustSucceed(func() *api.Request { return produce("t", 0, slices.Clone(data)) })
	}
	c.mustSucceed(func() *api.Request {
		return api.NewRequest(&api.DeleteRecordsRequest{Topic: topic("t"), Before: int64(missed / 2)})
	})
	c.Run(120 * env.Second)
	c.Start("n3:1", func(cfg *broker.Config) { cfg.CopyRate = copyRate })
}

func TestNodeIsReadyOnceItHasCaughtUp(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.restartBehind(300, 64<<10)
	c.awaitCatchUp("n3:1", env.Millisecond)
	if end := c.Nodes["n3:1"].Partitions()[0].LogEnd; end < 300 {
		t.Errorf("the node is ready with %d of 300 records", end)
	}
}

func TestWholeClusterGetsReady(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	for _, name := range catchUpNodes {
		c.Hosts[name].Kill()
		c.Start(name, func(*broker.Config) {})
	}
	for _, name := range catchUpNodes {
		if took := c.awaitCatchUp(name, 100*env.Millisecond); took > 5*env.Second {
			t.Errorf("%s is ready after %d ms", name, took/env.Millisecond)
		}
	}
}

// A partition without a majority delays the node by maxLeaderless.
func TestNodeIsReadyWithoutALeader(t *testing.T) {
	c := newCatchUpCluster(t, 2)
	holders := slices.DeleteFunc(slices.Clone(catchUpNodes), func(name env.Endpoint) bool { return len(c.Nodes[name].Partitions()) == 0 })
	c.Hosts[holders[0]].Kill()
	c.Hosts[holders[1]].Kill()
	c.Start(holders[1], func(*broker.Config) {})
	if took := c.awaitCatchUp(holders[1], 100*env.Millisecond); took < 10*env.Second || took > 20*env.Second {
		t.Errorf("the node is ready after %d ms", took/env.Millisecond)
	}
}

func TestNodeWaitsForAReplicaThatAdvances(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.restartBehind(200, 1<<10)
	took := c.awaitCatchUp("n3:1", env.Second)
	if end := c.Nodes["n3:1"].Partitions()[0].LogEnd; end < 200 || took < 310*env.Second {
		t.Errorf("the node is ready after %d ms, with %d of 200 records", took/env.Millisecond, end)
	}
}

// A replica that makes no progress delays the node by maxCatchUp, and the log says so.
func TestWaitForReplicasIsBounded(t *testing.T) {
	c := newCatchUpCluster(t, 3)
	c.restartBehind(300, 1)
	took := c.awaitCatchUp("n3:1", env.Second)
	if took < 300*env.Second || !slices.ContainsFunc(c.Told["n3:1"], func(e trace.Event) bool { return strings.Contains(e.Detail, "yet to catch up, among them t/0") }) {
		t.Errorf("the node is ready after %d ms, and has logged %v", took/env.Millisecond, c.Told["n3:1"])
	}
}

// Two followers need different old segments. Neither may wait for the other, or for a heartbeat.
func TestFollowersCatchUpTogether(t *testing.T) {
	c, nodes := growing(t, 1, 5, 5)
	data := records(t, batch.NoProducer, strings.Repeat("x", 50_000))
	for _, name := range nodes[3:] {
		c.Hosts[name].Kill()
		for range 100 {
			c.mustSucceed(func() *api.Request { return produce("t", 0, slices.Clone(data)) })
		}
	}
	c.Run(60 * env.Second)
	for _, name := range nodes[3:] {
		c.Start(name, unchanged)
	}
	c.Run(2 * env.Second)
	for _, name := range nodes[3:] {
		if end := c.Nodes[name].Partitions()[0].LogEnd; end != 201 {
			t.Errorf("%s has %d of 201 records", name, end)
		}
	}
}
