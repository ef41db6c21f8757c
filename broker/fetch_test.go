package broker_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

const lone env.Endpoint = "n1:1"

// newColdCluster returns a cluster of one node. The node has restarted after it took the records,
// so most of them are on its disk but not in its memory. The topic "t" has 80 batches of 60 kB, in
// segments of 2 MiB. The last record of the first segment has the time stamp 1000.
func newColdCluster(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request {
		q := createTopic("t", 1)
		q.GetCreateTopic().SegmentBytes = 2 << 20
		return q
	}, lone)
	const late = 33
	for i := range 80 {
		r := batch.Record{Value: []byte(strings.Repeat("x", 60_000))}
		if i == late {
			r.Timestamp = 1000
		}
		data, err := batch.Encode([]batch.Record{r}, batch.NoProducer, batch.Plain{})
		if err != nil {
			t.Fatal(err)
		}
		c.ok(func() *api.Request { return produce("t", 0, data) }, lone)
	}
	c.Hosts[lone].Kill()
	c.Start(lone, func(*broker.Config) {})
	c.ok(func() *api.Request { return fetching(fetch("t", 79)) }, lone)
	return c
}

// send sends a request to the node, and returns the request's id.
func (c *cluster) send(q *api.Request) uint64 {
	c.client.last++
	q.Id = c.client.last
	c.client.network.Send(lone, &api.Message{Body: &api.Message_Request{Request: q}})
	return q.Id
}

// A topic is deleted while a fetch reads its file piece by piece. The missing file does not count
// as damage of the disk.
func TestReadOfDeletedTopic(t *testing.T) {
	old := fetch("t", 33)
	old.MaxBytes = 1
	for name, read := range map[string]*api.Request{
		"fetch": fetching(old),
		"list offsets": {Body: &api.Request_ListOffsets{ListOffsets: &api.ListOffsetsRequest{
			Topic: topic("t"), Spec: api.OffsetSpec_AT_TIME, Time: 1000,
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newColdCluster(t)
			c.send(api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}))
			id := c.send(read)
			c.Run(env.Second)
			if code := c.client.answers[id].GetError().GetCode(); code != api.Code_NOT_LEADER || c.Failed[lone] != nil {
				t.Errorf("it is answered %v; the node failed: %v", c.client.answers[id], c.Failed[lone])
			}
		})
	}
}

// A fetch's MaxWaitMs expires during its disk read, and DeleteRecords removes the records at the
// same time. The fetch must get exactly one answer, OFFSET_OUT_OF_RANGE. (The test's client panics
// on a second answer.)
func TestFetchIsAnsweredOnce(t *testing.T) {
	c := newColdCluster(t)
	c.send(trim("t", 79))
	q := fetch("t", 33)
	q.MaxBytes, q.MinBytes, q.MaxWaitMs = 2, 2, 1
	id := c.send(fetching(q))
	c.Run(env.Second)
	if code := c.client.answers[id].GetError().GetCode(); code != api.Code_OFFSET_OUT_OF_RANGE || c.Failed[lone] != nil {
		t.Errorf("it is answered %.200v; the node failed: %v", c.client.answers[id], c.Failed[lone])
	}
}

// A fetch is answered immediately if the log has MinBytes from the requested offset on. The answer
// may still be smaller than that, because the segment ends or the next batch does not fit into
// MaxBytes.
func TestLeastBytesAreThere(t *testing.T) {
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, lone)
	c.fill(1500, lone)
	for offset := range int64(16) { // offsets up to the end of the first segment
		for _, limit := range []int32{0, 8000} {
			q := fetch("t", offset)
			q.MinBytes, q.MaxBytes, q.MaxWaitMs = 8000, limit, 5000
			begun := c.World.Agenda.Now()
			r := c.ask(lone, fetching(q))
			if took := c.World.Agenda.Now() - begun; len(r.GetFetch().GetBatches()) == 0 || took > env.Second {
				t.Errorf("from %d, %d bytes at most: %d bytes after %d ms", offset, limit, len(r.GetFetch().GetBatches()), took/env.Millisecond)
			}
		}
	}
}

// A fetch with a large MinBytes is answered once that many bytes are produced. While it waits, it
// must not reread the log after every produce; the test would see that as allocated memory.
func TestLeastBytesAreWaitedFor(t *testing.T) {
	const least = 400_000
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, lone)
	c.fill(1, lone)
	q := fetch("t", 0)
	q.MinBytes, q.MaxWaitMs = least, 30_000
	id := c.send(fetching(q))
	c.Run(env.Millisecond)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	c.fill(360, lone)
	runtime.ReadMemStats(&after)
	if r := c.client.answers[id]; r != nil {
		t.Fatalf("it is answered with %d bytes", len(r.GetFetch().GetBatches()))
	}
	if used := after.TotalAlloc - before.TotalAlloc; used > 30<<20 {
		t.Errorf("%d MiB are allocated while %d bytes are produced", used>>20, least)
	}
	c.fill(20, lone)
	if got := len(c.client.answers[id].GetFetch().GetBatches()); got < least {
		t.Errorf("it is answered with %d bytes, and waits for %d", got, least)
	}
}

// Of 80 concurrent fetches from the disk, many must queue, so that the node stays within its memory
// limit. Each still gets its records. A fetch of the newest record bypasses the queue.
func TestFetchesOfOldRecordsTakeTurns(t *testing.T) {
	c := newColdCluster(t)
	ok := func(id uint64) bool { return len(c.client.answers[id].GetFetch().GetBatches()) > 0 }
	var old []uint64
	for i := range 80 {
		old = append(old, c.send(fetching(fetch("t", int64(i%30)))))
	}
	newest := fetch("t", 80)
	newest.MaxWaitMs = 10_000
	last := c.send(fetching(newest))
	c.send(produce("t", 0, records(t, batch.NoProducer, "x")))
	most, mostWaiting := 0, 0
	c.World.Run(c.World.Agenda.Now()+10*env.Second, func() bool {
		bytes, waiting := c.Nodes[lone].Readings()
		most, mostWaiting = max(most, bytes), max(mostWaiting, waiting)
		return ok(last)
	})
	if _, waiting := c.Nodes[lone].Readings(); !ok(last) || waiting == 0 {
		t.Errorf("the newest record is answered (%v) when %d wait", ok(last), waiting)
	}
	c.Run(10 * env.Second)
	if most > broker.MaxReadingBytes || mostWaiting < 40 {
		t.Errorf("%d bytes are read at a time, and %d wait at most", most, mostWaiting)
	}
	for i, id := range old {
		if !ok(id) {
			t.Errorf("fetch %d is answered %v", i, c.client.answers[id])
		}
	}
}

// The node does not read records for the fetches of a client that is gone.
func TestFetchesOfWhoIsGone(t *testing.T) {
	c := newColdCluster(t)
	for range 80 {
		c.send(fetching(fetch("t", 0)))
	}
	c.World.Run(c.World.Agenda.Now()+env.Second, func() bool {
		_, waiting := c.Nodes[lone].Readings()
		return waiting >= 40
	})
	c.home.Kill()
	c.Run(env.Millisecond)
	if _, waiting := c.Nodes[lone].Readings(); waiting != 0 {
		t.Errorf("%d wait", waiting)
	}
	c.Run(10 * env.Second)
	if bytes, _ := c.Nodes[lone].Readings(); bytes != 0 {
		t.Errorf("%d bytes are taken for ever", bytes)
	}
}

// An idle log drops its records from memory, and fetches read them from the disk. These reads keep
// to the node's limit of memory, too.
func TestFetchesOfAnIdleLogTakeTurns(t *testing.T) {
	c := newCluster(t, 62, lone)
	c.prepareTopic(lone)
	c.fill(250, lone)
	c.Run(130 * env.Second)
	var ids []uint64
	for range 200 {
		ids = append(ids, c.send(fetching(fetch("t", 0))))
	}
	most := 0
	c.World.Run(c.World.Agenda.Now()+10*env.Second, func() bool {
		bytes, _ := c.Nodes[lone].Readings()
		most = max(most, bytes)
		return false
	})
	for _, id := range ids {
		if len(c.client.answers[id].GetFetch().GetBatches()) == 0 {
			t.Fatal("unanswered")
		}
	}
	if most > broker.MaxReadingBytes {
		t.Errorf("%d MiB are read at a time", most>>20)
	}
}

// Large batches are not kept in memory, so even consumers at the end of the log read them from the
// disk. 200 fetches of one new 7 MiB batch must all succeed within the node's memory limit.
func TestReadersOfLargeBatchesTakeTurns(t *testing.T) {
	c := newCluster(t, 1, lone)
	c.askUntilFinal(func() *api.Request {
		q := createTopic("t", 1)
		q.GetCreateTopic().Configs = []*api.TopicConfig{{Name: "max.message.bytes", Value: "8388608"}}
		return q
	}, lone)
	c.fill(1, lone)
	var ids []uint64
	for range 200 {
		q := fetch("t", 1)
		q.MaxWaitMs = 20_000
		ids = append(ids, c.send(fetching(q)))
	}
	c.Run(100 * env.Millisecond)
	c.send(produce("t", 0, records(t, batch.NoProducer, strings.Repeat("x", 7<<20))))
	most, mostWaiting := 0, 0
	c.World.Run(c.World.Agenda.Now()+5*env.Second, func() bool {
		bytes, waiting := c.Nodes[lone].Readings()
		most, mostWaiting = max(most, bytes), max(mostWaiting, waiting)
		return false
	})
	answered := 0
	for _, id := range ids {
		if len(c.client.answers[id].GetFetch().GetBatches()) > 0 {
			answered++
		}
	}
	if answered != len(ids) {
		t.Errorf("%d of %d are answered", answered, len(ids))
	}
	if most > broker.MaxReadingBytes {
		t.Errorf("%d MiB are read at a time, and %d wait at most", most>>20, mostWaiting)
	}
}
