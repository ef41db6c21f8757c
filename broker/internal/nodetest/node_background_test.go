package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
)

const (
	// A volume is a tenth as fast as a cloud's, so that little data keeps it busy.
	volumeRate = 12 << 20
	// oldPartitions each have oldBatches batches of oldBatchBytes.
	oldPartitions, oldBatches, oldBatchBytes = 24, 3, 500 << 10
)

// busyNode is a cluster whose first node has a topic "old" for background work, and a topic "t" to produce to.
type busyNode struct {
	*cluster
	disk *disk.Disk
	// readers has the batches that each partition of "old" has given to its reader.
	readers [oldPartitions]int
}

func realSizes(cfg *broker.Config) {
	cfg.JournalFileBytes = 4 << 20
	cfg.SegmentBytes = 4 << 20
	cfg.CheckpointBytes = 1 << 20
}

func newBusyNode(t *testing.T, change func(*broker.Config)) *busyNode {
	c := newCluster(t, 1)
	c.StopOracle("it would read every byte again and again")
	c.Start(lone, func(cfg *broker.Config) {
		realSizes(cfg)
		cfg.Init = true
		change(cfg)
	})
	c.ok(func() *api.Request { return createTopic("t", 1) }, lone)
	c.ok(func() *api.Request { return createTopic("old", oldPartitions) }, lone)
	n := &busyNode{cluster: c, disk: c.Hosts[lone].Disk}
	for p := range int32(oldPartitions) {
		n.store("old", p, oldBatches)
	}
	return n
}

func asItIs(*broker.Config) {}

// store appends large batches of one record, each with a key of its own.
func (n *busyNode) store(name string, partition int32, batches int) {
	for i := range batches {
		record := batch.Record{Key: fmt.Append(nil, i), Value: make([]byte, oldBatchBytes)}
		data, err := batch.Encode([]batch.Record{record}, batch.NoProducer, batch.Plain{})
		if err != nil {
			n.t.Fatal(err)
		}
		n.ok(func() *api.Request { return produce(name, partition, data) }, lone)
	}
}

// repeat sends a request to the first node again and again, each time after the last answer.
func (n *busyNode) repeat(request func() *api.Request, answered func(*api.Response)) {
	q := request()
	n.post(lone, q)
	began := n.World.Agenda.Now()
	var await func()
	await = func() {
		r := n.client.answers[q.Id]
		if r == nil {
			n.World.Agenda.After(env.Millisecond+(n.World.Agenda.Now()-began)/50, await)
			return
		}
		delete(n.client.answers, q.Id)
		answered(r)
		n.repeat(request, answered)
	}
	await()
}

// fetchOld asks for the first batch of a partition of "old", which is not among the newest in memory.
func fetchOld(partition int) *api.Request {
	q := fetch("old", 0)
	q.Partition = int32(partition)
	q.MaxBytes = oldBatchBytes + 1<<10
	return fetching(q)
}

// startReaders starts one reader for each of the first partitions of "old".
func (n *busyNode) startReaders(partitions int) {
	for p := range partitions {
		n.repeat(func() *api.Request { return fetchOld(p) }, func(r *api.Response) {
			if len(r.GetFetch().GetBatches()) < oldBatchBytes {
				n.t.Errorf("a fetch of old/%d is answered with %v", p, r.GetError())
			}
			n.readers[p]++
		})
	}
}

// startFlood keeps so many large batches under way to "t" that the disk is never idle.
func (n *busyNode) startFlood() {
	data := records(n.t, batch.NoProducer, strings.Repeat("x", 200<<10))
	for range 16 {
		n.repeat(func() *api.Request { return produce("t", 0, data) }, func(*api.Response) {})
	}
}

// readRate lets some time pass, and returns the bytes per second that the readers have got meanwhile.
func (n *busyNode) readRate(span env.Time) int64 {
	clear(n.readers[:])
	n.Run(span)
	var bytes int64
	for _, batches := range n.readers {
		bytes += int64(batches) * oldBatchBytes
	}
	return bytes * int64(env.Second) / int64(span)
}

// timeOf returns how long a node takes to answer a request.
func (n *busyNode) timeOf(node env.Endpoint, q *api.Request) env.Time {
	began := n.World.Agenda.Now()
	if r := n.ask(node, q); r == nil || r.GetError() != nil {
		n.t.Fatalf("a request is answered with %v", r)
	}
	return n.World.Agenda.Now() - began
}

// expectQuickProduces sends single records for some seconds, with pauses in which the journal is idle.
func (n *busyNode) expectQuickProduces(node env.Endpoint, name string) {
	n.t.Helper()
	var times []env.Time
	for range 20 {
		n.Run(97 * env.Millisecond)
		times = append(times, n.timeOf(node, produce(name, 0, records(n.t, batch.NoProducer, "x"))))
	}
	slices.Sort(times)
	median := times[len(times)/2] / env.Millisecond
	slowest := times[len(times)-1] / env.Millisecond
	n.t.Logf("the median produce takes %d ms, and the slowest %d ms", median, slowest)
	if median > 25 || slowest > 100 {
		n.t.Error("want at most 25 ms and 100 ms")
	}
	for _, e := range n.Told[node] {
		if strings.Contains(e.Name, " stalled") || strings.Contains(e.Name, "slow") {
			n.t.Errorf("the node says: %s", e.Name)
		}
	}
}

func (n *busyNode) expectRate(what string, got, least int64) {
	n.t.Helper()
	n.t.Logf("%s: %d KiB/s", what, got>>10)
	if got < least {
		n.t.Errorf("want at least %d KiB/s", least>>10)
	}
}

func TestProducesPassColdReaders(t *testing.T) {
	for _, rate := range []int64{volumeRate, 10 * volumeRate} {
		n := newBusyNode(t, asItIs)
		n.disk.LimitRate(rate)
		n.startReaders(oldPartitions)
		n.expectQuickProduces(lone, "t")
		n.expectRate("the readers", n.readRate(env.Time(4*volumeRate)*env.Second/env.Time(rate)), rate*3/4)
	}
}

func TestProducesPassTheScrubAndCompaction(t *testing.T) {
	n := newBusyNode(t, func(cfg *broker.Config) { cfg.ScrubBytes = 4 << 20 })
	n.disk.LimitRate(volumeRate)
	n.compactOld()
	n.expectQuickProduces(lone, "t")
}

// compactOld has all records of "old" compacted.
func (n *busyNode) compactOld() {
	set := []*api.TopicConfig{{Name: "cleanup.policy", Value: "compact"}}
	n.ok(func() *api.Request { return api.NewRequest(&api.AlterTopicRequest{Topic: topic("old"), Set: set}) }, lone)
}

// startCopy lets a second node join, and moves a long log there. The node leads a topic "near" of its own.
func (n *busyNode) startCopy(batches int, rate int64) (copied func() bool) {
	n.ok(func() *api.Request { return createTopic("long", 1) }, lone)
	n.store("long", 0, batches+10)
	n.ok(func() *api.Request { return trim("long", 10) }, lone) // so that appends cannot bring the log
	n.Start(second, func(cfg *broker.Config) {
		realSizes(cfg)
		cfg.Join = []env.Endpoint{lone}
	})
	n.waitFor("two nodes", func() bool { return len(n.metadata(lone).GetNodes()) == 2 })
	near := &api.CreateTopicRequest{Name: "near", Partitions: 1, Assignments: []*api.Assignment{{Nodes: []uint64{2}}}}
	n.ok(func() *api.Request { return api.NewRequest(near) }, lone, second)
	n.ok(func() *api.Request { return produce("near", 0, records(n.t, batch.NoProducer, "x")) }, second)
	n.Run(env.Second)

	n.Hosts[second].Disk.LimitRate(rate)
	move := &api.MoveReplicaRequest{Topic: topic("long"), From: 1, To: 2}
	n.ok(func() *api.Request { return api.NewRequest(move) }, lone, second)
	return func() bool {
		return slices.ContainsFunc(n.Told[second], func(e trace.Event) bool {
			return e.Name == "snapshot installed" && e.Group != api.MetaGroup
		})
	}
}

const second env.Endpoint = "n2:1"

func TestProducesPassACopyAtItsTarget(t *testing.T) {
	n := newBusyNode(t, asItIs)
	copied := n.startCopy(40, volumeRate)
	n.expectQuickProduces(second, "near")
	if copied() {
		t.Error("the copy was over before the produces")
	}
	n.waitFor("end of the copy", copied)
}

// A source's disk has more to do than it can: produces, readers, a copy, compaction and the scrub.
func TestNoBackgroundWorkStarves(t *testing.T) {
	n := newBusyNode(t, asItIs)
	copied := n.startCopy(8, 0)
	n.disk.LimitRate(volumeRate)
	n.startFlood()
	n.startReaders(oldPartitions)
	n.compactOld()

	n.expectRate("the readers", n.readRate(20*env.Second), volumeRate/20)
	if slices.Contains(n.readers[:], 0) {
		t.Errorf("the readers have got %v batches", n.readers)
	}
	if !copied() {
		t.Error("the copy has not ended")
	}
	for _, e := range n.Told[lone] {
		if strings.Contains(e.Name, " stalled") {
			t.Errorf("the node says: %s", e.Name)
		}
	}
}

func TestColdReadersFillADiskWithLongDelays(t *testing.T) {
	for _, delay := range []env.Time{20 * env.Millisecond, 200 * env.Millisecond, 2 * env.Second} {
		// The memory of fetches holds too few batches at a time to use more.
		rate := min(4*volumeRate, oldPartitions/2*oldBatchBytes*int64(env.Second)/int64(delay))
		n := newBusyNode(t, asItIs)
		n.disk.LimitRate(rate)
		n.disk.Delay(disk.Lag{Reads: delay, Syncs: delay, Until: disk.Forever})
		n.startReaders(oldPartitions)
		n.Run(20 * delay)
		n.expectRate(fmt.Sprintf("reads of %d ms at %d KiB/s", delay/env.Millisecond, rate>>10), n.readRate(50*delay), rate*3/5)
	}
}

func TestCachedReadsPassColdReaders(t *testing.T) {
	const last = oldPartitions - 1
	n := newBusyNode(t, asItIs)
	groups := n.Nodes[lone].Replicas()
	folder := fmt.Sprintf("groups/%d/", groups[len(groups)-1].Group)
	n.disk.Cache(func(name string) bool { return strings.HasPrefix(name, folder) })
	n.disk.LimitRate(volumeRate)
	n.startReaders(oldPartitions / 2) // more would take all the memory of fetches
	n.Run(env.Second)
	if took := n.timeOf(lone, fetchOld(last)); took > 10*env.Millisecond {
		t.Errorf("a fetch from the page cache takes %d ms", took/env.Millisecond)
	}
}

func TestReadsOfAClientThatHasLeftAreDropped(t *testing.T) {
	n := newBusyNode(t, func(cfg *broker.Config) { cfg.ScrubBytes = 0 })
	n.disk.LimitRate(volumeRate)
	var client env.Endpoint
	n.sent = func(_, to env.Endpoint, _ *api.Message) { client = to }
	n.metadata(lone)
	n.sent = nil
	before := n.disk.LoadedBytes()
	for p := range oldPartitions {
		n.post(lone, fetchOld(p))
	}
	n.Run(10 * env.Millisecond)
	n.Hosts[lone].Do(func(p env.Process) { p.Lost(client) })
	n.Run(2 * env.Second)

	if loaded := n.disk.LoadedBytes() - before; loaded > oldPartitions*oldBatchBytes/4 {
		t.Errorf("%d bytes were read for nobody", loaded)
	}
	if memory := n.Nodes[lone].Memory(); memory.FetchBytes != 0 {
		t.Errorf("%d bytes are still reserved", memory.FetchBytes)
	}
	n.timeOf(lone, fetchOld(0)) // a dropped read is no damage
	for _, e := range n.Told[lone] {
		if e.Level >= trace.Warn {
			t.Errorf("the node says: %s", e.Name)
		}
	}
}
