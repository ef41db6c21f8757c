package broker_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

// traffic counts the messages between a cluster's nodes, and the syncs and writes of their disks.
type traffic struct{ messages, sentBytes, syncs, writtenBytes float64 }

// trafficOf runs work(), and returns the traffic that it caused, divided by units.
func (c *cluster) trafficOf(units int, work func()) (t traffic) {
	each := 1 / float64(units)
	c.sent = func(_, _ env.Endpoint, m *api.Message) {
		if m.GetPeer() != nil {
			t.messages += each
			t.sentBytes += each * float64(api.FrameSize(m))
		}
	}
	c.called = func(op disk.Operation) {
		t.writtenBytes += each * float64(len(op.Data))
		if op.Kind == disk.Sync {
			t.syncs += each
		}
	}
	work()
	c.sent, c.called = nil, nil
	return t
}

// growth is the cost of a cluster of some size.
type growth struct {
	// record is the traffic of one produce of 1 KiB, and idle that of one node in a second without
	// clients.
	record, idle traffic
}

// measureGrowth starts a cluster in which each node leads 32 partitions of three replicas. Then one
// caller produces to each partition in turn, several times.
func measureGrowth(t testing.TB, size int) growth {
	const ledByEach, inARow, idleSeconds = 32, 20, 15
	var nodes []env.Endpoint
	for n := range size {
		nodes = append(nodes, env.Endpoint(fmt.Sprintf("n%d:1", n+1)))
	}
	c := newCluster(t, 1, nodes...)
	c.waitFor("all nodes", func() bool { return len(c.metadata(nodes...).GetNodes()) == size })
	for _, node := range nodes { // with the sizes of real files, which the test would never fill
		c.Hosts[node].Kill()
		c.Start(node, func(cfg *broker.Config) { cfg.JournalFileBytes, cfg.CheckpointBytes = 4<<20, 16<<20 })
	}
	c.Run(5 * env.Second)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: int32(ledByEach * size), SegmentBytes: 64 << 20})
	}, nodes...)
	c.Run(15 * env.Second)

	var g growth
	g.idle = c.trafficOf(size*idleSeconds, func() { c.Run(idleSeconds * env.Second) })
	metadata, data := c.metadata(nodes...), records(t, batch.NoProducer, strings.Repeat("x", 1<<10))
	addresses := make(map[uint64]env.Endpoint)
	for _, node := range metadata.GetNodes() {
		addresses[node.GetId()] = env.Endpoint(node.GetAddress())
	}
	partitions := metadata.GetTopics()[0].GetPartitions()[:ledByEach]
	begun := c.World.Agenda.Now()
	g.record = c.trafficOf(len(partitions)*inARow, func() {
		for number, p := range partitions {
			for range inARow {
				c.ok(func() *api.Request { return produce("t", int32(number), data) }, addresses[p.GetLeader()])
			}
		}
	})
	// Subtract the idle traffic that all nodes sent during the produces.
	share := float64(size) * float64(c.World.Agenda.Now()-begun) / float64(env.Second) / (ledByEach * inARow)
	g.record.messages -= share * g.idle.messages
	g.record.sentBytes -= share * g.idle.sentBytes
	c.expectFine()
	return g
}

// A produce concerns three nodes, however many there are. Only the traffic of an idle node grows,
// with the number of nodes that it shares partitions with.
func TestProduceCostsTheSameInALargerCluster(t *testing.T) {
	small, large := measureGrowth(t, 3), measureGrowth(t, 9)
	const slack = 1.15
	s, l := small.record, large.record
	if l.messages > slack*s.messages || l.sentBytes > slack*s.sentBytes || l.syncs > slack*s.syncs || l.writtenBytes > slack*s.writtenBytes {
		t.Errorf("a produce costs %+v with 3 nodes, and %+v with 9", s, l)
	}
	if large.idle.syncs > 0 || large.idle.messages > small.idle.messages*(9-1)/(3-1) {
		t.Errorf("an idle node costs %+v with 3 nodes, and %+v with 9", small.idle, large.idle)
	}
}

// BenchmarkGrowth reports counts, not times. They are the same on every machine.
func BenchmarkGrowth(b *testing.B) {
	for _, size := range []int{3, 5, 7, 9, 30} {
		b.Run(fmt.Sprint("nodes=", size), func(b *testing.B) {
			var g growth
			for b.Loop() {
				g = measureGrowth(b, size)
			}
			b.ReportMetric(g.record.messages, "messages/record")
			b.ReportMetric(g.record.sentBytes, "sent-B/record")
			b.ReportMetric(g.record.syncs, "syncs/record")
			b.ReportMetric(g.record.writtenBytes, "written-B/record")
			b.ReportMetric(g.idle.messages, "idle-messages/node/s")
			b.ReportMetric(g.idle.sentBytes, "idle-B/node/s")
		})
	}
}
