package nodetest

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/world"
)

// 32 partitions together get ten times MemoryBytes of records, but none reaches CheckpointBytes.
// The entries in memory must still stay within MemoryBytes, and every record must be readable after
// a restart.
func TestPartitionsShareTheNodesMemory(t *testing.T) {
	const memory, partitions, rounds = 128 << 10, 32, 10
	c := newCluster(t, 1, lone)
	c.ok(func() *api.Request { return createTopic("t", partitions) }, lone)
	restart := func() {
		c.Hosts[lone].Kill()
		c.Start(lone, func(cfg *broker.Config) {
			cfg.MemoryBytes, cfg.CheckpointBytes, cfg.JournalFileBytes = memory, 1<<20, 4<<20
		})
	}
	restart()
	data := records(t, batch.NoProducer, strings.Repeat("x", 4<<10))
	for i := range int32(partitions * rounds) {
		c.ok(func() *api.Request { return produce("t", i%partitions, data) }, lone)
		if held := c.Nodes[lone].Memory().EntryBytes; held > memory {
			t.Fatalf("after %d batches the node holds %d bytes of entries", i+1, held)
		}
	}
	restart()
	for i := range partitions * rounds {
		q := fetch("t", int64(i/partitions))
		q.Partition = int32(i % partitions)
		if got := c.ok(func() *api.Request { return fetching(q) }, lone).GetFetch(); len(got.GetBatches()) < len(data) {
			t.Fatalf("%v is answered with %d bytes", q, len(got.GetBatches()))
		}
	}
}

// slowSegments is a disk whose syncs of segments wait for the test.
type slowSegments struct {
	env.Disk
	holds bool
	held  []func()
}

func (d *slowSegments) Sync(ticket env.Ticket, name string) {
	if d.holds && strings.HasSuffix(name, ".seg") {
		d.held = append(d.held, func() { d.Disk.Sync(ticket, name) })
		return
	}
	d.Disk.Sync(ticket, name)
}

func newNodeWithSlowSegments(t *testing.T, memory int, partitions int32) (*cluster, *slowSegments) {
	c, disk := newCluster(t, 1, lone), &slowSegments{}
	c.ok(func() *api.Request { return createTopic("t", partitions) }, lone)
	c.Hosts[lone].Kill()
	c.Hosts[lone].Start(func(p world.Place) env.Process {
		cfg := broker.DefaultConfig()
		disk.Disk, cfg.Address, cfg.MemoryBytes = p.Disk, lone, memory
		c.Nodes[lone] = broker.New(cfg, broker.World{Clock: p.Clock, Disk: disk, Network: p.Network, Random: p.Random, Trace: trace.Discard})
		return c.Nodes[lone]
	})
	c.Run(3 * env.Second)
	return c, disk
}

// The journal syncs at once, but no checkpoint ends. Writes must wait, whether or not their partitions
// count as quiet.
func TestSlowCheckpointsHoldBackWrites(t *testing.T) {
	const memory, partitions = 1 << 20, 16
	for _, size := range []int{12 << 10, 64 << 10} {
		c, disk := newNodeWithSlowSegments(t, memory, partitions)
		disk.holds = true
		data, first := records(t, batch.NoProducer, strings.Repeat("x", size)), c.client.last+1
		for i := range int32(8 * memory / size) {
			c.client.last++
			q := produce("t", i%partitions, data)
			q.Id = c.client.last
			c.client.network.Send(lone, &api.Message{Body: &api.Message_Request{Request: q}})
			c.Run(env.Millisecond)
		}
		if held := c.Nodes[lone].Memory().EntryBytes; held > 4*memory {
			t.Errorf("batches of %d bytes: the node holds %d bytes of entries", size, held)
		}
		disk.holds = false
		for _, sync := range disk.held {
			sync()
		}
		c.Run(2 * env.Second)
		for id := first; id <= c.client.last; id++ {
			if r := c.client.answers[id]; r.GetProduce() == nil {
				t.Fatalf("batches of %d bytes: write %d is answered with %v", size, id-first, r)
			}
		}
	}
}

func TestRetryOfAStoredBatchNeedsNoRoom(t *testing.T) {
	const memory, partitions, size = 1 << 20, 16, 64 << 10
	c, disk := newNodeWithSlowSegments(t, memory, partitions)
	numbered := func(sequence api.Sequence) []byte {
		return records(t, batch.Producer{ID: 7, Sequence: sequence}, strings.Repeat("x", size))
	}
	c.ok(func() *api.Request { return produce("t", 0, numbered(0)) }, lone)
	disk.holds = true
	for i := range int32(8 * memory / size) {
		c.post(lone, produce("t", 1+i%(partitions-1), records(t, batch.NoProducer, strings.Repeat("x", size))))
		c.Run(env.Millisecond)
	}
	retry, damaged, next := produce("t", 0, numbered(0)), produce("t", 0, numbered(0)), produce("t", 0, numbered(1))
	damaged.GetProduce().Batch[size/2]++
	for _, q := range []*api.Request{retry, damaged, next} {
		c.post(lone, q)
	}
	c.Run(100 * env.Millisecond)
	if r := c.client.answers[retry.Id]; r.GetProduce() == nil || r.GetProduce().GetBaseOffset() != 0 {
		t.Errorf("the retry is answered with %v, want offset 0", r)
	}
	if r := c.client.answers[damaged.Id]; r.GetError().GetCode() != api.Code_CORRUPT_BATCH {
		t.Errorf("a damaged retry is answered with %v", r)
	}
	if r := c.client.answers[next.Id]; r != nil {
		t.Errorf("a new batch is answered with %v, although the node has no room", r)
	}
}

// The leader and the other follower go on, for several times the silence after which a link forgets its window.
func TestFollowerWhoseDiskHangsTakesNoMoreEntries(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.prepareTopic(three...)
	stalled := three[2]
	if c.partition(three...).GetLeader() == c.nodeAt(stalled, three[0]) {
		stalled = three[1]
	}
	data := records(t, batch.NoProducer, strings.Repeat("x", 16<<10)) // several fit into the least window
	held := func(batches int) int {
		for range batches {
			c.ok(func() *api.Request { return produce("t", 0, data) }, three...)
		}
		c.Run(11 * env.Second)
		return c.Nodes[stalled].Memory().EntryBytes
	}
	c.Hosts[stalled].Disk.Stall(c.World.Agenda.Now() + 120*env.Second)
	first := held(128)
	for range 3 {
		if later := held(4); later > first {
			t.Fatalf("the follower held %d bytes of entries when its windows were full, and holds %d now", first, later)
		}
	}
}
