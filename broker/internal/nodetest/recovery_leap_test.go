package nodetest

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// lastLeap returns the latest leap of t/0.
func (c *cluster) lastLeap() *api.OffsetLeap {
	c.t.Helper()
	leaps := c.ok(func() *api.Request {
		return api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), WithBounds: true})
	}, three...).GetListOffsets().GetBounds().GetLeaps()
	if len(leaps) == 0 {
		c.t.Fatal("the log has no leap")
	}
	return leaps[len(leaps)-1]
}

// Each survivor has missed the last records, and the second has also missed the leap of the first recovery.
func TestRecoveriesGiveOutNoOffsetTwice(t *testing.T) {
	c := newFilledCluster(t, 3)
	write := func(value string, nodes ...env.Endpoint) api.Offset {
		data := records(t, batch.NoProducer, value)
		return api.Offset(c.ok(func() *api.Request { return produce("t", 0, data) }, nodes...).GetProduce().GetBaseOffset())
	}
	for range 2 {
		c.Run(5 * env.Second)
		c.Hosts[survivor].Kill()
		passed := write("lost", three[0], three[2]) + 1
		c.recoverFrom(survivor)
		c.expectRegrown(0, 3)
		if early := c.valuesByOffset(passed); len(early) > 0 {
			t.Fatalf("a reader at offset %d gets %v", passed, early)
		}
	}

	passed := write("new", three...) + 1
	c.Run(5 * env.Second)
	c.recoverFrom(survivor)
	last := write("last", three...)
	if got := c.valuesByOffset(4); len(got) != 2 || got[passed-1] != "new" || got[last] != "last" || last < passed {
		t.Errorf("after the offsets %d and %d, a reader at a lost offset gets %v", passed-1, last, got)
	}
}

// A damaged log is rebuilt with its leap, and leaps again.
func TestRecoveryRebuildsALogWithALeap(t *testing.T) {
	c := newFilledCluster(t, 20)
	c.recoverFrom(survivor)
	c.expectRegrown(0, 20)
	c.fill(30, three...)
	c.Run(5 * env.Second)
	first := c.lastLeap()
	c.killThree()
	c.Hosts[survivor].Disk.Flip(c.syncedSegments(survivor, "1")[0], 2000, 0)
	if part := c.recoverFrom(survivor).Partitions[0]; len(part.Lost) != 1 || part.Lost[0].To-part.Lost[0].From != 1 {
		t.Errorf("the plan loses %v", part.Lost)
	}

	c.fill(1, three...)
	if got, second := c.valuesByOffset(0), c.lastLeap(); len(got) != 50 || second.From != first.To+30 {
		t.Errorf("after the leaps %v and %v, the log has %d records", first, second, len(got))
	}
}

func TestMinimumHoldsBelowTheClusterSize(t *testing.T) {
	c := newCluster(t, 1)
	c.Start(three[0], func(cfg *broker.Config) { cfg.Init, cfg.ClusterSize = true, 3 })
	for replicas, name := range []string{"t", "single"} { // 0 is the default
		c.ok(func() *api.Request {
			return api.NewRequest(&api.CreateTopicRequest{
				Name: name, Partitions: 1, ReplicationFactor: int32(replicas),
				Configs: []*api.TopicConfig{{Name: "min.insync.replicas", Value: "2"}},
			})
		}, three[0])
	}
	data := records(t, batch.NoProducer, "v")
	c.ok(func() *api.Request { return produce("single", 0, data) }, three[0])
	if e := c.ask(three[0], produce("t", 0, data)).GetError(); e.GetCode() != api.Code_NOT_ENOUGH_REPLICAS {
		t.Errorf("with one of three nodes, a produce gets %v", e)
	}

	c.ok(func() *api.Request {
		q := produce("t", 0, data)
		q.GetProduce().Unacknowledged = true
		return q
	}, three[0])
	c.join(three[1], unchanged)
	c.fill(1, three[:2]...)
}

// The partition is recovered on one node. Then the cluster is recovered from another, which knows nothing of that.
func TestLaterRecoveryHasHigherOffsets(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.StopOracle(twoClusters)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, Assignments: []*api.Assignment{{Nodes: []uint64{1, 2}}}})
	}, three...)
	write := func(nodes ...env.Endpoint) int64 {
		data := records(t, batch.NoProducer, "value")
		return c.ok(func() *api.Request { return produce("t", 0, data) }, nodes...).GetProduce().GetBaseOffset()
	}
	write(three...)
	c.Run(5 * env.Second)

	c.Hosts[three[0]].Kill()
	c.Run(5 * env.Second)
	c.takeOver(three[1:]...)
	c.Run(15 * env.Second)
	first := write(three[1:]...)

	c.recoverFrom(three[0])
	if second := write(three...); second <= first {
		t.Errorf("the first recovery has led to offset %d, and the second to %d", first, second)
	}
}
